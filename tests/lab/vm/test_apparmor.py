"""Under enforcing AppArmor profiles, the errors name rules that are sufficient.

The profiles are this test's own. Like those of distributions, they lack the agents'
state directory and /srv.
"""

import json
import re
import shlex

import pytest

from scripts.lab.waiting import wait_until
from tests.lab.debian import clusterd_package
from tests.lab.howto.page import section
from tests.lab.vm.machines import MARKS, virtual_machines

pytestmark = MARKS

PACKAGES = ("apparmor", "curl", "haproxy", "mariadb-server", "openssl")
ADDRESS = "203.0.113.10"
PROFILE = """\
include <tunables/global>
profile {name} /usr/sbin/{name} {{
  include <abstractions/base>
  include <abstractions/nameservice>
  include <abstractions/openssl>
  include <abstractions/ssl_certs>
  network,
  {rules}
  include if exists <local/{name}>
}}
"""
RULES = {
    "haproxy": """/usr/sbin/haproxy mrix,
  capability chown fowner fsetid kill net_admin net_bind_service,
  capability setgid setuid sys_resource,""",
    "mariadbd": """/{dev,etc,proc,sys,tmp,usr,var}/{,**} mrwlkix,
  /run/mysqld/{,**} rwk,
  capability,""",
}
PREPARE = """
systemctl disable --now haproxy mariadb.socket mariadb
printf '[mariadbd]\\nbinlog_format=ROW\\ninnodb_buffer_pool_size=16M\\n' \\
    >/etc/mysql/mariadb.conf.d/90-lab.cnf
systemd-run python3 -m http.server --bind 203.0.113.101 --directory /var/lib/misc 8080
clusterctl cluster init --cluster=confined --timing=slow --address=203.0.113.101
"""
NEW_CERTIFICATE = """
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 \\
    -subj /CN={name} -keyout /srv/key -out /srv/crt
cat /srv/crt /srv/key | clusterctl secret set pem --timeout 120s
"""
EMULATED = {"operation-defaults": {"meta": {"timeout": "300s"}}}
LISTENER = {"port": 443, "tls": "secret:pem", "members": ["203.0.113.101:8080"]}
BALANCER = {
    "load-balancers": {"web": {"address": ADDRESS, "listeners": {"https": LISTENER}}}
}
APPLY = "clusterctl config apply /srv/site.yaml --yes --wait --timeout 500s"
_REMEDY = re.compile(r"add `([^`]+)` to (\S+), and run `([^`]+)`")


@pytest.fixture(scope="module")
def host(tmp_path_factory):
    package = clusterd_package(tmp_path_factory.mktemp("package"))
    directory = tmp_path_factory.mktemp("vm")
    with virtual_machines(directory, package, [1], PACKAGES) as hypervisor:
        machine = hypervisor.machines["n1"]
        machine.run(PREPARE)
        for name, rules in RULES.items():
            file = f"/etc/apparmor.d/{name}"
            write(machine, file, PROFILE.format(name=name, rules=rules))
            machine.run(f"apparmor_parser -r {file}")
        yield machine


def write(host, file, text):
    host.run(f"printf '%s\\n' {shlex.quote(text)} >{file}")


def configure(host, configuration):
    write(host, "/srv/site.yaml", json.dumps({**EMULATED, **configuration}))
    # Under emulation, the first call of the agents' `meta-data` can time out.
    host.run("clusterctl config validate /srv/site.yaml --timeout 120s || true")


def follow_the_error(host, name, command):
    """Run a command that must fail, and carry out the remedy in its error."""
    error = " ".join(host.run(f"! {command} 2>&1").split())
    print(error)  # noqa: T201
    assert f"AppArmor's profile `{name}`" in error
    rule, file, reload = _REMEDY.search(error).groups()
    assert f"| `{name}` | `{rule}` | `{file}` |" in section("install.md", "AppArmor")
    write(host, file, rule)
    host.run(f"{reload}; dmesg --clear")


def assert_confined_without_denials(host, name):
    script = f"for pid in $(pgrep -x {name}); do cat /proc/$pid/attr/current; done"
    assert set(host.run(script).splitlines()) == {f"{name} (enforce)"}
    denials = [e for e in host.run("dmesg").splitlines() if 'apparmor="DENIED"' in e]
    print(*denials, sep="\n")  # noqa: T201
    assert [each for each in denials if "resource-agents" in each] == []


def await_certificate(host, name):
    def is_served():
        output = host.run(f"curl -ksv -m 30 https://{ADDRESS}/ 2>&1 || true")
        return f"CN={name}" in output and " 200 OK" in output

    wait_until(f"the certificate {name}", is_served, timeout=300.0, interval=3.0)


def test_load_balancer_serves_tls_and_reloads_with_the_named_rule(host):
    host.run(NEW_CERTIFICATE.format(name="first"))
    configure(host, BALANCER)

    follow_the_error(host, "haproxy", APPLY)

    host.run(APPLY)
    await_certificate(host, "first")
    master = host.run("cat /run/resource-agents/web-haproxy*.pid")
    host.run(NEW_CERTIFICATE.format(name="second"))
    await_certificate(host, "second")
    assert host.run("cat /run/resource-agents/web-haproxy*.pid") == master
    assert_confined_without_denials(host, "haproxy")


def galera(**params):
    server = {"agent": "clusterd:Galera", "params": {"members": "n1", **params}}
    clone = {"resource": "mariadb", "promotable": True}
    return {"resources": {"mariadb": server}, "clones": {"db": clone}}


def test_galera_needs_a_rule_only_for_a_data_directory_of_its_own(host):
    log = "cat /run/resource-agents/mariadb*.log"
    host.run("dmesg --clear")
    configure(host, galera())
    host.run(APPLY)
    assert "ready for connections" in host.run(log)
    assert_confined_without_denials(host, "mariadbd")

    configure(host, {})
    host.run(APPLY)
    host.run("cp -a /var/lib/mysql /srv/mysql")
    configure(host, galera(datadir="/srv/mysql"))
    follow_the_error(host, "mariadbd", f"{{ {APPLY}; clusterctl status --problems; }}")

    host.run("clusterctl cleanup db --yes --wait --timeout 500s")
    assert "--datadir=/srv/mysql" in host.run("pgrep -ax mariadbd")
    assert_confined_without_denials(host, "mariadbd")
