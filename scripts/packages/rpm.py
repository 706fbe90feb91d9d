"""Write a payload as an RPM package."""

import shutil
from collections.abc import Iterator
from pathlib import Path

from scripts.packages.payload import (
    PACKAGING,
    Payload,
    call,
    set_times_and_modes,
    stage_files,
    write_maintainer_scripts,
)


def write_rpm(payload: Payload, output: Path) -> Path:
    """Write the package into the directory `output`, and return its path."""
    top = payload.directory.with_name("rpm")
    stage_files(payload, stage := top / "stage", "RPM")
    set_times_and_modes(stage, payload.epoch)
    (top / "files").write_text("".join(_file_list(stage, stage)))
    write_maintainer_scripts(top / "scripts")
    values = {
        "_topdir": top,
        "clusterd_version": payload.package_version,
        "clusterd_scripts": top / "scripts",
    }
    call(
        *("rpmbuild", "-bb", "--quiet", PACKAGING / "rpm/clusterd.spec"),
        *(f"--define={name} {value}" for name, value in values.items()),
        epoch=payload.epoch,
    )
    (built,) = top.glob("RPMS/*/*.rpm")
    return Path(shutil.copyfile(built, output / built.name))


def _file_list(stage: Path, directory: Path) -> Iterator[str]:
    """Yield the lines of `%files`, which owns only directories named `clusterd`."""
    for path in sorted(directory.iterdir()):
        name = f"/{path.relative_to(stage)}"
        if path.is_dir() and not path.is_symlink() and path.name != "clusterd":
            yield from _file_list(stage, path)
        else:
            yield f"{'%config(noreplace) ' if name.startswith('/etc/') else ''}{name}\n"
