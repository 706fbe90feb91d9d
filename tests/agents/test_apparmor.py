"""The shipped agents name the rule that an AppArmor profile lacks.

No profile is loaded. The agents see a fake securityfs in a mount namespace, and a
wrapper gives the real program the effect of a denial.
"""

import os
import re
from dataclasses import replace
from pathlib import Path

import pytest

from clusterd.model.load_balancer import Listener, Pool
from tests.agents.declared_proxy import HAPROXY, needs_haproxy, new_proxy
from tests.agents.runner import AGENTS, Resource
from tests.lab.howto.page import section

_HIDDEN = ("/sys/kernel/security", "/etc/apparmor.d")
pytestmark = [
    pytest.mark.lab,
    pytest.mark.variation,
    pytest.mark.skipif(
        os.geteuid() != 0 or not all(Path(each).is_dir() for each in _HIDDEN),
        reason=f"needs root, and the mount points {_HIDDEN}",
    ),
]

_MOUNTS = """mount --bind "$0/security" /sys/kernel/security
mount --bind "$0/apparmor.d" /etc/apparmor.d
exec "$@"
"""
WITHOUT_FILES = f'exec setpriv --reuid=65534 {HAPROXY} "$@"'


def confined(resource, name, script):
    """Return the resource, and a program that runs `script` under profile `name`."""
    home = resource.directory.parent
    for each in ("security/apparmor", "apparmor.d/local"):
        (home / each).mkdir(parents=True)
    program = home / name
    program.write_text(f"#!/bin/sh\n{script}\n")
    program.chmod(0o755)
    (home / "security/apparmor/profiles").write_text(f"{name} (enforce)\n")
    profile = f"profile {name} {program} {{\n  include if exists <local/{name}>\n}}\n"
    (home / "apparmor.d" / name).write_text(profile)
    inside = ("unshare", "--mount", "sh", "-ec", _MOUNTS, str(home))
    return replace(resource, inside=inside), str(program)


def documented_remedy(name, resource):
    """Return the rule and the file of the manual, as an error has them."""
    row = rf"^\| `{name}` \| (`.*`) \| `(.*)` \|"
    rule, file = re.search(row, section("install.md", "AppArmor"), re.M).groups()
    rule = rule.replace("/run/resource-agents", str(resource.directory))
    return f"add {rule} to {file}, and run `apparmor_parser -r /etc/apparmor.d/{name}`"


@needs_haproxy
def test_load_balancer_reports_the_rule_in_its_check_and_at_its_start():
    with new_proxy() as proxy:
        resource, program = confined(proxy.resource, "haproxy", WITHOUT_FILES)
        resource = resource.having(binary=program)
        listener = Listener(name="a", port=8000, pool="a")
        proxy.write(proxy.spec([listener], [Pool(name="a")]))

        checked, started = resource.run("check"), resource.run("start")

    for text in (checked.stdout, started.reason):
        assert "Permission denied" in text
        assert text.count("AppArmor's profile `haproxy`") == 1
        assert documented_remedy("haproxy", resource) in text


@needs_haproxy
def test_validation_of_a_written_configuration_uses_the_state_directory():
    with new_proxy() as proxy:
        config = proxy.directory / "haproxy.cfg"
        config.write_text("defaults\n")
        resource, program = confined(proxy.resource, "haproxy", WITHOUT_FILES)
        parameters = {"binary": program, "config": str(config)}

        outcome = replace(resource, parameters=parameters).run("validate-all", level=10)

        assert documented_remedy("haproxy", resource) in outcome.reason
        assert list(resource.directory.iterdir()) == []


def test_process_that_fails_with_an_empty_log_is_not_blamed_on_apparmor(tmp_path):
    resource = Resource(
        agent=AGENTS / "Process", directory=tmp_path / "run", parameters={}
    )
    resource, program = confined(resource, "shop", "exit 1")
    resource = resource.having(command=program)

    try:
        assert resource.run("start").reason.endswith("exited with status 1")
    finally:
        resource.run("stop")


def test_script_that_is_denied_a_file_names_it(tmp_path):
    resource = Resource(
        agent=AGENTS / "Script", directory=tmp_path / "run", parameters={}
    )
    script = "echo '/srv/shop.db: Permission denied'; exit 1"
    resource, program = confined(resource, "shop", script)
    commands = {"stop_command": "true", "monitor_command": "false"}

    reason = resource.having(start_command=program, **commands).run("start").reason

    assert "AppArmor's profile `shop`" in reason
    assert "add `/srv/shop.db r,`" in reason
