"""Build a .deb and an .rpm with their own CPython, for x86-64 and glibc 2.28.

This needs micromamba, dpkg-deb, rpmbuild, Python's venv and a package index.
"""

import platform
import shutil
import sys

from scripts.packages.command import argument_parser, building
from scripts.packages.cpython import bundle_python
from scripts.packages.deb import write_deb
from scripts.packages.payload import build_payload
from scripts.packages.rpm import write_rpm

_GLIBC_MINOR = 28
_PLATFORMS = (
    *(f"manylinux_2_{each}_x86_64" for each in range(_GLIBC_MINOR, 16, -1)),
    "manylinux2014_x86_64",
)


def main() -> None:
    """Build the packages and print their paths."""
    parser = argument_parser("scripts/package", __doc__)
    options = parser.parse_args()
    if platform.machine() != "x86_64":
        parser.error(
            "the portable packages are only for x86-64; use scripts/deb or pip"
        )
    tools = ("micromamba", "dpkg-deb", "rpmbuild")
    if missing := [each for each in tools if shutil.which(each) is None]:
        parser.error(f"not installed: {', '.join(missing)}")
    with building(options.output) as scratch:
        payload = build_payload(scratch, options.wheel, bundle_python, _PLATFORMS)
        deb = write_deb(
            payload,
            options.output,
            revision="0+portable",
            architecture="amd64",
            depends=f"libc6 (>= 2.{_GLIBC_MINOR})",
            compression=("xz", 1),  # The dpkg of Debian 11 cannot read zstd.
        )
        rpm = write_rpm(payload, options.output)
    sys.stdout.write(f"{deb}\n{rpm}\n")


if __name__ == "__main__":
    main()
