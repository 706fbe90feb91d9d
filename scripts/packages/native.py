"""Build a Debian package that contains clusterd and its Python dependencies.

The package is a virtual environment of the Python that runs this script. Building it
needs a package index and python3-venv; installing it needs neither.
"""

import os
import platform
import subprocess
import sys
import venv
from pathlib import Path
from typing import NoReturn

from scripts.debian_root import command_on
from scripts.packages.command import argument_parser, building
from scripts.packages.deb import write_deb
from scripts.packages.payload import build_payload
from scripts.packages.sbom import Component

PYTHON = f"python3.{sys.version_info.minor}"


def main() -> None:
    """Build the package and print its path."""
    parser = argument_parser("scripts/deb", __doc__)
    parser.add_argument(
        "--release",
        choices=("12", "13"),
        help="Debian release to build for (default: this machine's); needs root and a"
        " Debian mirror",
    )
    options = parser.parse_args()
    if options.release and os.geteuid():
        parser.error("--release needs root")
    with building(options.output) as scratch:
        if options.release:
            _build_on(options.release, options.wheel, options.output.resolve())
        system = platform.freedesktop_os_release()
        command = ["dpkg", "--print-architecture"]
        package = write_deb(
            build_payload(scratch, options.wheel, _link_python),
            options.output,
            # With this, APT replaces the package in an upgrade to the next release.
            revision=f"0+{system['ID']}{system.get('VERSION_ID', '')}",
            architecture=subprocess.check_output(command, text=True).strip(),  # noqa: S603
            depends=f"{PYTHON}, python3, libc6 (>= {platform.libc_ver()[1]})",
            compression=("zstd", 9),
        )
    sys.stdout.write(f"{package}\n")


def _build_on(release: str, wheel: Path | None, output: Path) -> NoReturn:
    """Run this script in a root directory of that release, and exit."""
    words, shared = ["scripts/deb", f"--output={output}"], [output]
    if wheel:
        words.append(f"--wheel={wheel}")
        shared.append(wheel.parent)
    sys.exit(subprocess.call(command_on(release, words, *shared)))  # noqa: S603  # No shell.


def _link_python(prefix: Path) -> list[Component]:
    venv.create(prefix, symlinks=True)
    for file in (prefix / "bin").iterdir():
        file.unlink()
    (prefix / "bin/python").symlink_to(f"/usr/bin/{PYTHON}")
    settings = "home = /usr/bin\ninclude-system-site-packages = false\n"
    (prefix / "pyvenv.cfg").write_text(settings)
    return []


if __name__ == "__main__":
    main()
