"""Locate the files that ship beside the Python package: agents, units, manual pages.

An installer puts them under its prefix, which is not always `sys.prefix`: compare
`pip install --user` or `--target`. An editable installation copies none of them, so
they are read from the source tree.
"""

import sys
from dataclasses import dataclass
from pathlib import Path

_AGENTS = "lib/ocf/resource.d"


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageData:
    """The directories of one installation.

    `prefix` contains `bin`, and `agents` contains the provider directory `clusterd`.
    """

    prefix: Path
    agents: Path
    units: Path
    man_pages: Path
    examples: Path

    @classmethod
    def under(cls, prefix: Path) -> "PackageData":
        """Return the layout that `data-files` in pyproject.toml declares."""
        return cls(
            prefix=prefix,
            agents=prefix / _AGENTS,
            units=prefix / "share/clusterd/systemd",
            man_pages=prefix / "share/man/man1",
            examples=prefix / "share/clusterd/examples",
        )


def find_package_data(package: Path) -> PackageData:
    """Return the directories that belong to the `clusterd` package at this path."""
    tree = package.parent
    if (tree / "packaging/ocf/clusterd").is_dir():
        return PackageData(
            prefix=Path(sys.prefix),
            agents=tree / "packaging/ocf",
            units=tree / "packaging/systemd",
            man_pages=tree / "docs/man",
            examples=tree / "examples",
        )
    # At most PREFIX/lib/pythonX.Y/site-packages: higher up is another installation.
    for prefix in package.parents[:4]:
        if (prefix / _AGENTS / "clusterd").is_dir():
            return PackageData.under(prefix)
    return PackageData.under(Path(sys.prefix))


PACKAGE_DATA = find_package_data(Path(__file__).absolute().parents[1])
"""The directories of the running installation."""
