"""List the files that integrate clusterd with a system: units, manuals, completion."""

import hashlib
import sysconfig
from dataclasses import dataclass, replace
from importlib import metadata
from pathlib import Path

from clusterd.cli.commands.help import completion_script
from clusterd.host.package_data import PackageData
from clusterd.installer.errors import InstallerError

COMMANDS = Path("usr/bin")
"""Where the units expect the commands. Paths here are relative to the root."""
PACKAGE_PREFIX = Path("/usr/lib/clusterd")
"""Where the .deb and the .rpm install the program."""
NEEDRESTART = Path("etc/needrestart/conf.d/clusterd.conf")
_NEEDRESTART_EXCEPTION = b"""\
# A restart of clusterd makes this node's resources fail over. To load updated
# libraries without that, run `clusterctl node reload`.
$nrconf{override_rc}{qr(^clusterd\\.service$)} = 0;
"""
UFW_PROFILE = Path("etc/ufw/applications.d/clusterd")
_UFW_PROFILE = b"""\
[clusterd]
title=clusterd
description=Traffic between the nodes of a cluster, and joining
ports=7447,7448/tcp|7447/udp
"""
FIREWALLD_SERVICE = b"""\
<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>clusterd</short>
  <description>Traffic between the nodes of a cluster, and joining</description>
  <port protocol="tcp" port="7447"/>
  <port protocol="udp" port="7447"/>
  <port protocol="tcp" port="7448"/>
</service>
"""


@dataclass(frozen=True, slots=True)
class File:
    """A regular file with mode 0644."""

    content: bytes

    @property
    def fingerprint(self) -> str:
        """The SHA-256 digest of the content."""
        return hashlib.sha256(self.content).hexdigest()


@dataclass(frozen=True, slots=True)
class Link:
    """A symbolic link."""

    target: Path

    @property
    def fingerprint(self) -> str:
        """The target, marked so that it cannot equal a digest."""
        return f"-> {self.target}"


Entry = File | Link


@dataclass(frozen=True, slots=True, kw_only=True)
class Layout:
    """The destination directories, which differ between pip and a system package."""

    units: Path
    share: Path
    zsh: str
    firewalld: Path

    @property
    def firewalld_service(self) -> Path:
        """The file that defines clusterd's ports for firewalld."""
        return self.firewalld / "services/clusterd.xml"


LOCAL = Layout(
    units=Path("etc/systemd/system"),
    share=Path("usr/local/share"),
    zsh="site-functions",
    firewalld=Path("etc/firewalld"),
)
DEBIAN = Layout(
    units=Path("lib/systemd/system"),
    share=Path("usr/share"),
    zsh="vendor-completions",
    firewalld=Path("usr/lib/firewalld"),
)
RPM = replace(DEBIAN, units=Path("usr/lib/systemd/system"), zsh="site-functions")


def unit_files(data: PackageData, layout: Layout) -> dict[Path, Entry]:
    """Return every unit and drop-in that is shipped. Raises InstallerError."""
    if not (data.units / "clusterd.service").is_file():
        raise InstallerError(
            f"this installation is incomplete: {data.units} has no clusterd.service",
            "install the package again",
        )
    return {
        layout.units / file.relative_to(data.units): File(file.read_bytes())
        for file in sorted(data.units.rglob("*"))
        if file.is_file()
    }


def system_files(data: PackageData, layout: Layout, scripts: Path) -> dict[Path, Entry]:
    """Return all files by destination; the commands link to those in `scripts`."""
    files = unit_files(data, layout) | {NEEDRESTART: File(_NEEDRESTART_EXCEPTION)}
    files[UFW_PROFILE] = File(_UFW_PROFILE)
    files[layout.firewalld_service] = File(FIREWALLD_SERVICE)
    if scripts != "/" / COMMANDS:
        files |= {COMMANDS / name: Link(scripts / name) for name in command_names()}
    manuals = layout.share / "man/man1"
    if data.man_pages != "/" / manuals:  # Otherwise pip has installed them already.
        for page in sorted(data.man_pages.glob("cluster*.1")):
            files[manuals / page.name] = File(page.read_bytes())
    for shell, name in (
        ("bash", "bash-completion/completions/clusterctl"),
        ("fish", "fish/vendor_completions.d/clusterctl.fish"),
        ("zsh", f"zsh/{layout.zsh}/_clusterctl"),
    ):
        files[layout.share / name] = File(f"{completion_script(shell)}\n".encode())
    return files


def command_names() -> list[str]:
    """Return the commands that the distribution declares."""
    declared = metadata.distribution("clusterd").entry_points
    return sorted(declared.select(group="console_scripts").names)


def scripts_directory(data: PackageData) -> Path:
    """Return the directory with this installation's commands. Raises InstallerError."""
    candidates = (data.prefix / "bin", Path(sysconfig.get_path("scripts")))
    for directory in candidates:
        if (directory / "clusterctl").is_file():
            return directory
    raise InstallerError(
        f"this installation is incomplete: {candidates[0]} has no clusterctl",
        "install the package with pip or pipx",
    )
