"""`scripts/prepare` installs locked versions and leaves no new server enabled."""

import re
import shutil
import subprocess
import tomllib

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from scripts.prepare import LEVELS, ROOT, lock_file, new_services_disabled

UNIT = "[Service]\nExecStart=/bin/true\n[Install]\nWantedBy=multi-user.target\n"


def unlocked(requirements, *locks):
    """Return the requirements that these lock files lack or contradict."""
    text = "".join(lock_file(each).read_text() for each in locks)
    pins = re.findall(r"^([\w.-]+)==(\S+).*\n +--hash=", text, re.MULTILINE)

    def is_locked(wanted):
        versions = [v for name, v in pins if name == canonicalize_name(wanted.name)]
        return versions and all(each in wanted.specifier for each in versions)

    parsed = map(Requirement, requirements)
    return [each for each in parsed if each.name != "clusterd" and not is_locked(each)]


def test_lock_files_satisfy_pyproject():
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text())
    project, groups = settings["project"], settings["dependency-groups"]

    assert unlocked(groups.pop("openstack"), "openstack") == [], "run scripts/lock"
    for each in (
        settings["build-system"]["requires"],
        project["dependencies"],
        *project["optional-dependencies"].values(),
        *groups.values(),
    ):
        assert unlocked(each, *LEVELS) == [], "run scripts/lock"


@pytest.mark.parametrize("name", [*LEVELS, "openstack"])
def test_lock_file_names_no_index(name):
    assert "://" not in lock_file(name).read_text()


def systemctl(root, *words):
    command = ["systemctl", f"--root={root}", *words]
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout


@pytest.mark.skipif(not shutil.which("systemctl"), reason="needs systemctl")
def test_only_the_units_of_new_servers_are_disabled(tmp_path):
    (units := tmp_path / "lib/systemd/system").mkdir(parents=True)

    def install(name):
        (units / f"{name}.service").write_text(f"{UNIT}Alias={name}-alias.service\n")
        systemctl(tmp_path, "enable", name)

    names = ("upgraded", "systemd-pstore", "added")
    install("upgraded")

    with new_services_disabled(tmp_path):
        for each in names:
            install(each)

    states = systemctl(tmp_path, "is-enabled", *names).split()
    assert states == ["enabled", "enabled", "disabled"]


def test_new_init_script_is_disabled_also_if_the_installation_fails(tmp_path):
    (level := tmp_path / "etc/rc2.d").mkdir(parents=True)
    (tmp_path / "etc/init.d").mkdir()

    def install(name):
        (tmp_path / "etc/init.d" / name).touch()
        (level / f"S01{name}").symlink_to(f"../init.d/{name}")

    def install_and_fail():
        install("new")
        raise SystemExit(1)

    install("old")

    with pytest.raises(SystemExit), new_services_disabled(tmp_path):
        install_and_fail()

    assert {each.name for each in level.iterdir()} == {"S01old", "K01new"}
