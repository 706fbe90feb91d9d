"""`clusterd install` and `uninstall` below a staging root."""

import dataclasses
import shutil
import subprocess
import tomllib
from pathlib import Path

import pytest

from clusterd.host.package_data import PACKAGE_DATA, PackageData, find_package_data
from clusterd.installer.errors import InstallerError
from clusterd.installer.install import install
from clusterd.installer.manifest import MANIFEST
from clusterd.installer.system_files import PACKAGE_PREFIX
from clusterd.installer.uninstall import uninstall
from scripts.packages.payload import package_version
from tests.compat.release import RELEASES

ROOT = Path(__file__).resolve().parents[3]
UNITS = "etc/systemd/system"
UNIT = f"{UNITS}/clusterd.service"

pytestmark = pytest.mark.skipif(not shutil.which("systemctl"), reason="needs systemctl")


class Machine:
    """A staging root, and an installation whose units a test can change."""

    def __init__(self, directory: Path) -> None:
        self.root = directory / "system"
        self.root.mkdir()
        units = shutil.copytree(PACKAGE_DATA.units, directory / "units")
        self.data = dataclasses.replace(PACKAGE_DATA, units=units)
        self.shipped = units / "clusterd.service"
        self.unit = self.root / UNIT

    def install(self, **options: bool) -> str:
        lines: list[str] = []
        install(self.data, self.root, lines.append, **options)
        return "\n".join(lines)

    def uninstall(self) -> str:
        lines: list[str] = []
        uninstall(self.data, self.root, lines.append)
        return "\n".join(lines)

    def files(self) -> dict[str, int]:
        """Return the inode of each file and link."""
        return {
            str(each.relative_to(self.root)): each.lstat().st_ino
            for each in self.root.rglob("*")
            if each.is_symlink() or each.is_file()
        }


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path)


def append(file: Path, line: str) -> str:
    file.write_text(text := f"{file.read_text()}{line}\n")
    return text


def test_install_writes_and_enables_everything_once(machine: Machine) -> None:
    machine.install()
    first = machine.files()

    assert "nothing to change" in machine.install()

    assert {**machine.files(), str(MANIFEST): 0} == {**first, str(MANIFEST): 0}
    assert first.keys() >= {
        UNIT,
        f"{UNITS}/clusterd-boot-block.service",
        f"{UNITS}/libpod-.scope.d/clusterd.conf",
        f"{UNITS}/multi-user.target.wants/clusterd.service",
        f"{UNITS}/multi-user.target.wants/clusterd-drain.service",
        "usr/local/share/man/man1/clusterctl-move.1",
        "usr/local/share/man/man1/clusterd.1",
        "usr/local/share/man/man1/clusterd-web.1",
        "usr/local/share/bash-completion/completions/clusterctl",
        "usr/local/share/zsh/site-functions/_clusterctl",
    }
    assert f"{UNITS}/multi-user.target.wants/clusterd-web.service" not in first
    assert (machine.root / "usr/bin/clusterctl").resolve().is_file()


def test_upgrade_replaces_unedited_units_and_removes_obsolete_ones(
    machine: Machine,
) -> None:
    obsolete = machine.shipped.with_name("clusterd-obsolete.service")
    obsolete.write_text("[Unit]\n")
    machine.install()
    obsolete.unlink()
    newer = append(machine.shipped, "# Newer.")

    assert "edited" not in machine.install()

    assert machine.unit.read_text() == newer
    assert not machine.unit.with_name(obsolete.name).exists()


def test_edited_unit_is_kept_until_forced_and_then_saved(machine: Machine) -> None:
    machine.install()
    edited = append(machine.unit, "# Edited.")
    newer = append(machine.shipped, "# Newer.")

    for _ in range(2):
        assert f"kept {machine.unit}: it was edited" in machine.install()
        assert machine.unit.read_text() == edited
        assert Path(f"{machine.unit}.new").read_text() == newer

    assert f"saved as {machine.unit}.old" in machine.install(force=True)
    assert machine.unit.read_text() == newer
    assert not Path(f"{machine.unit}.new").exists()
    append(machine.unit, "# Edited again.")
    machine.install(force=True)
    assert Path(f"{machine.unit}.old").read_text() == edited


def install_by_hand(machine: Machine) -> None:
    """Follow the instructions of version 0.1.0."""
    shutil.copytree(RELEASES[0].fixtures / "systemd", machine.root / UNITS)
    (machine.root / "usr/bin").mkdir(parents=True)
    (machine.root / "usr/bin/clusterd").symlink_to("/opt/clusterd/bin/clusterd")


def test_install_takes_over_a_manual_installation(machine: Machine) -> None:
    install_by_hand(machine)

    assert "edited" not in machine.install()

    assert machine.unit.read_text() == machine.shipped.read_text()
    assert (machine.root / "usr/bin/clusterd").resolve().is_file()


def test_debian_package_removes_the_units_that_would_override_its_own(
    machine: Machine,
) -> None:
    install_by_hand(machine)
    shutil.copytree(machine.data.units, machine.root / "lib/systemd/system")
    machine.data = dataclasses.replace(machine.data, prefix=PACKAGE_PREFIX)

    machine.install()

    assert all(".wants/" in each for each in machine.files() if UNITS in each)
    assert "usr/bin/clusterd" in machine.files()


def test_uninstall_keeps_only_data_and_edited_files(machine: Machine) -> None:
    log = machine.root / "var/lib/clusterd/log.db"
    log.parent.mkdir(parents=True)
    log.touch()
    machine.install()
    append(machine.unit, "# Edited.")
    machine.install()

    assert f"kept {machine.unit}: it was edited" in machine.uninstall()

    assert machine.files().keys() == {UNIT, "var/lib/clusterd/log.db"}
    assert "removed 0 files" in machine.uninstall()


def test_uninstall_keeps_the_firewalld_service_that_a_zone_uses(machine):
    machine.install()
    service = machine.root / "etc/firewalld/services/clusterd.xml"
    definition = service.read_text()
    zone = machine.root / "etc/firewalld/zones/public.xml"
    zone.parent.mkdir()
    zone.write_text('<zone><service name="clusterd"/></zone>')

    assert "--remove-service=clusterd" in machine.uninstall()

    assert service.read_text() == definition
    assert "edited" not in machine.install()


@pytest.mark.parametrize("text", ["{", "[]", '{"../outside": ""}'])
def test_damaged_manifest_is_refused(machine: Machine, text: str) -> None:
    machine.install()
    (machine.root / MANIFEST).write_text(text)
    before = machine.files()

    with pytest.raises(InstallerError, match="is damaged"):
        machine.uninstall()

    assert machine.files() == before


def test_pip_installation_does_not_replace_the_debian_package(machine: Machine) -> None:
    packaged = machine.root / "usr/lib/clusterd/bin/clusterd"
    packaged.parent.mkdir(parents=True)
    packaged.touch()

    with pytest.raises(InstallerError, match="system package"):
        machine.install()


@pytest.mark.parametrize("site", ["lib/python3.11/site-packages", "."])
def test_data_is_found_under_any_prefix(tmp_path: Path, site: str) -> None:
    """As after `pip install --user`, `--prefix` or `--target`."""
    expected = PackageData.under(tmp_path)
    (expected.agents / "clusterd").mkdir(parents=True)

    assert find_package_data(tmp_path / site / "clusterd") == expected


def test_wheel_declares_every_unit_example_agent_and_manual_page() -> None:
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]
    declared = {
        Path(directory, file.name)
        for directory, patterns in settings["setuptools"]["data-files"].items()
        for pattern in patterns
        for file in ROOT.glob(pattern)
    }
    source, wheel = find_package_data(ROOT / "clusterd"), PackageData.under(Path())
    expected = {
        target / file.relative_to(directory)
        for directory, target in (
            (source.agents / "clusterd", wheel.agents / "clusterd"),
            (source.units, wheel.units),
            (source.man_pages, wheel.man_pages),
            (source.examples, wheel.examples),
        )
        for file in directory.rglob("*")
        if file.is_file() and file.suffix not in (".md", ".pyc")
    }

    assert expected <= declared


@pytest.mark.skipif(not shutil.which("dpkg"), reason="needs dpkg")
def test_dpkg_sorts_versions_as_pip_does() -> None:
    ascending = ["0.2.0.dev9+g1", "0.2.0.dev10", "0.2.0a1", "0.2.0rc1", "0.2.0"]
    versions = [package_version(e) for e in (*ascending, "0.2.0.post1", "0.2.1.dev1")]

    for older, newer in zip(versions, versions[1:], strict=False):  # noqa: RUF007
        subprocess.run(["dpkg", "--compare-versions", older, "lt", newer], check=True)


@pytest.mark.parametrize("force", [False, True])
def test_masked_unit_is_reported_and_stays_masked(machine: Machine, *, force: bool):
    machine.unit.parent.mkdir(parents=True)
    machine.unit.symlink_to("/dev/null")

    report = machine.install(force=force)

    assert "clusterd.service is masked" in report
    assert "enabled clusterd-drain.service;" in report
    assert "edited" not in report + machine.uninstall()
    assert machine.unit.readlink() == Path("/dev/null")


def test_uninstall_names_the_units_that_stay_blocked(machine: Machine) -> None:
    machine.install()
    drop_ins = machine.root / "run/systemd/system/nginx.service.d"
    drop_ins.mkdir(parents=True)
    (block := drop_ins / "clusterd-called-off-its-start").touch()

    last = machine.uninstall().splitlines()[-1]

    assert last.startswith("nginx.service stays blocked")
    assert last.endswith(f"rm {block}")
