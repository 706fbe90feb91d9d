"""The README, as printed, on hosts with little more than systemd."""

import re
import subprocess
from hashlib import sha256

import pytest

from scripts.lab.rack import cgroup2_root
from tests.lab.debian import (
    can_install_packages,
)
from tests.lab.minimal_hosts import (
    TUTORIAL,
    boot,
    cut_power,
    follow_readme,
    rack_with,
    readme_steps,
    shell,
    with_dependencies,
)
from tests.lab.tutorial import blocks, split_prompt
from tests.source_tree import copy_source

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(
        not can_install_packages() or cgroup2_root() is None,
        reason="needs Debian, systemd and cgroup v2",
    ),
]


def test_readme_has_the_steps_of_the_tutorial_with_options_for_its_answers():
    typed = (e.lines[0] for e in blocks(TUTORIAL) if e.kind == "console")
    tutorial = list(map(split_prompt, typed))
    readme = [
        (name, re.sub(r" --cluster web$| --yes$", "", command))
        for name, command in readme_steps()[1:]
    ]

    assert readme == tutorial[:6]
    assert readme[-1] == ("n1", "clusterctl status")


@pytest.mark.long
def test_readme_survives_a_power_cut_with_the_package_of_each_release(tmp_path_factory):
    new, repositories = tmp_path_factory.mktemp, {}
    for release in ("12", "13"):
        deb = [copy_source(new("source")) / "scripts/deb", "--release", release]
        subprocess.run([*deb, "--output", found := new("debian")], check=True)
        repositories[release] = with_dependencies(found, release, "haproxy")
    _, installation = readme_steps()[0]

    with rack_with(new("rack"), repositories) as rack:
        for host, release in zip(rack.hosts, ("12", "13", "12"), strict=True):
            boot(rack, host, release)
            shell(host, installation)
        follow_readme(rack)
        cut_power(rack)


@pytest.mark.long
@pytest.mark.parametrize("script", ["deb", "package"])
def test_two_builds_of_one_commit_are_identical(tmp_path, script):
    first = copy_source(tmp_path / "first")
    second = tmp_path / "in another place"
    subprocess.run(["git", "clone", "-q", first, second], check=True, umask=0o077)
    digests = []
    for source in (first, second):
        subprocess.run([source / "scripts" / script], check=True)
        built = (source / "dist").iterdir()
        digests.append({e.name: sha256(e.read_bytes()).hexdigest() for e in built})

    assert digests[0] == digests[1] != {}
