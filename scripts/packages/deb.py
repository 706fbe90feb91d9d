"""Write a payload as a Debian package."""

import hashlib
from pathlib import Path

from scripts.packages.payload import (
    PACKAGING,
    PREFIX,
    Payload,
    call,
    set_times_and_modes,
    stage_files,
    write_maintainer_scripts,
)


def write_deb(
    payload: Payload,
    output: Path,
    *,
    revision: str,
    architecture: str,
    depends: str,
    compression: tuple[str, int],
) -> Path:
    """Write the package into the directory `output`, and return its path."""
    stage = payload.directory.with_name("deb")
    stage_files(payload, stage, "DEBIAN")
    _link_for_octavia(stage)
    version = f"{payload.package_version}-{revision}"
    _write_control(stage, version=version, architecture=architecture, depends=depends)
    set_times_and_modes(stage, payload.epoch)
    package = output / f"clusterd_{version}_{architecture}.deb"
    call(
        *("dpkg-deb", "--root-owner-group", f"-Z{compression[0]}"),
        *(f"-z{compression[1]}", "--build", stage, package),
        epoch=payload.epoch,
    )
    return package


def _link_for_octavia(stage: Path) -> None:
    """Let Debian's Octavia, which runs in the system's Python, find the provider."""
    target = stage / "usr/lib/python3/dist-packages"
    target.mkdir(parents=True)
    for each in (stage / PREFIX).glob("lib/*/site-packages/clusterd*"):
        (target / each.name).symlink_to(f"/{each.relative_to(stage)}")


def _write_control(stage: Path, **fields: str) -> None:
    files = [e for e in sorted(stage.rglob("*")) if e.is_file() and not e.is_symlink()]
    control = stage / "DEBIAN"
    control.mkdir()
    size = sum(each.stat().st_size for each in files) // 1024
    template = (PACKAGING / "debian/control").read_text()
    (control / "control").write_text(template.format(size=size, **fields))
    (control / "conffiles").write_text(
        "".join(
            f"/{e.relative_to(stage)}\n" for e in files if stage / "etc" in e.parents
        )
    )
    (control / "md5sums").write_text(
        "".join(f"{_md5(each)}  {each.relative_to(stage)}\n" for each in files)
    )
    write_maintainer_scripts(control)


def _md5(file: Path) -> str:
    return hashlib.md5(file.read_bytes(), usedforsecurity=False).hexdigest()
