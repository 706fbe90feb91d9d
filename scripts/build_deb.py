"""Build a Debian package that contains clusterd and its Python dependencies.

The package is a virtual environment of the Python that runs this script. Building it
needs a package index and python3-venv; installing it needs neither.
"""

import argparse
import gzip
import hashlib
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import venv
from pathlib import Path
from typing import NoReturn

from scripts.debian_root import RELEASES, ROOT, command_on

TEMPLATES = ROOT / "packaging/debian"
PREFIX = Path("usr/lib/clusterd")
PYTHON = f"python3.{sys.version_info.minor}"
_WRITE_SYSTEM_FILES = """
import sys
from pathlib import Path
from clusterd.host.package_data import PACKAGE_DATA
from clusterd.installer.manifest import write_entry
from clusterd.installer.system_files import DEBIAN, DEBIAN_PREFIX, system_files
for name, entry in system_files(PACKAGE_DATA, DEBIAN, DEBIAN_PREFIX / "bin").items():
    write_entry(sys.argv[1] / name, entry)
"""


def main() -> None:
    """Build the package and print its path."""
    parser = argparse.ArgumentParser(prog="scripts/deb", description=__doc__)
    parser.add_argument(
        "--wheel", type=Path, help="package this wheel instead of the source tree"
    )
    parser.add_argument(
        "--output",
        type=Path,
        default=ROOT / "dist",
        metavar="DIR",
        help="directory for the package (default: dist)",
    )
    parser.add_argument(
        "--release",
        choices=RELEASES,
        help="Debian release to build for (default: this machine's); needs root and a"
        " Debian mirror",
    )
    options = parser.parse_args()
    if options.release and os.geteuid():
        parser.error("--release needs root")
    if options.wheel and not options.wheel.is_file():
        parser.error(f"--wheel: {options.wheel} is not a file")
    os.umask(0o022)
    os.environ.pop("PYTHONPATH", None)  # pip would take the checkout for installed.
    try:
        if options.release:
            _build_on(options.release, options.wheel, options.output.resolve())
        with tempfile.TemporaryDirectory(prefix="clusterd-deb-") as scratch:
            package = _build(Path(scratch), options.wheel, options.output)
    except (subprocess.CalledProcessError, OSError) as error:
        sys.exit(f"cannot build the package: {error}")
    sys.stdout.write(f"{package}\n")


def debian_version(version: str) -> str:
    """Translate a PEP 440 version, so that dpkg sorts pre-releases as pip does."""
    public, plus, local = version.partition("+")
    public = re.sub(r"(?<=\d)(a|b|rc)(?=\d)", r"~\1", public).replace(".dev", "~~dev")
    return f"{public}{plus}{local}"


def _build_on(release: str, wheel: Path | None, output: Path) -> NoReturn:
    """Become this script in a root directory of that release."""
    output.mkdir(parents=True, exist_ok=True)
    words, shared = ["scripts/deb", f"--output={output}"], [output]
    if wheel:
        words.append(f"--wheel={wheel.resolve()}")
        shared.append(wheel.resolve().parent)
    command = command_on(release, words, *shared)
    os.execvp(command[0], command)  # noqa: S606


def _build(scratch: Path, wheel: Path | None, output: Path) -> Path:
    _call(sys.executable, "-m", "venv", scratch / "tools")
    pip = (scratch / "tools/bin/pip", "--quiet", "--disable-pip-version-check")
    if wheel is None:
        # A build would include stale files from an earlier one.
        shutil.rmtree(ROOT / "build", ignore_errors=True)
        _call(*pip, "wheel", "--no-deps", "--wheel-dir", scratch, ROOT)
        shutil.rmtree(ROOT / "build", ignore_errors=True)
        (wheel,) = scratch.glob("*.whl")
    stage = scratch / "stage"
    prefix = stage / PREFIX
    python = prefix / "bin/python"
    venv.create(prefix, symlinks=True)
    _call(
        *(*pip, "--python", python, "install", "--no-compile", "--only-binary=:all:"),
        f"{wheel.resolve()}[web]",
    )
    _call(python, "-IB", "-c", _WRITE_SYSTEM_FILES, stage)
    _call(
        *(python, "-IB", "-m", "compileall", "-qq", "-j0", "-s", stage, "-p", "/"),
        prefix / "lib" / PYTHON,
    )
    _relocate(stage)
    _link_for_octavia(stage)
    _add_documentation(stage)
    # The revision lets APT replace the package in an upgrade to the next release.
    system = platform.freedesktop_os_release()
    revision = f"0+{system['ID']}{system.get('VERSION_ID', '')}"
    version = f"{debian_version(wheel.name.split('-')[1])}-{revision}"
    command = ["dpkg", "--print-architecture"]
    architecture = subprocess.check_output(command, text=True).strip()  # noqa: S603
    _write_control(stage, version, architecture)
    output.mkdir(parents=True, exist_ok=True)
    package = output / f"clusterd_{version}_{architecture}.deb"
    _call("dpkg-deb", "--root-owner-group", "-Zzstd", "-z9", "--build", stage, package)
    return package


def _relocate(stage: Path) -> None:
    """Replace the paths of the build with those of the installed package."""
    prefix = stage / PREFIX
    for file in (prefix / "bin").iterdir():
        if (stage / "usr/bin" / file.name).is_symlink():
            # With a long path, pip writes a shell prologue instead of one `#!` line.
            script = file.read_text()
            body = re.sub(r"(?s)\A.*?\n(?=import |from )", "", script)
            file.write_text(f"#!/{PREFIX}/bin/python\n{body}")
        else:
            file.unlink()
    (prefix / "bin/python").symlink_to(f"/usr/bin/{PYTHON}")
    settings = "home = /usr/bin\ninclude-system-site-packages = false\n"
    (prefix / "pyvenv.cfg").write_text(settings)
    for file in prefix.glob("lib/*/site-packages/*.dist-info/direct_url.json"):
        file.unlink()


def _link_for_octavia(stage: Path) -> None:
    """Let Debian's Octavia, which runs in the system's Python, find the provider."""
    target = stage / "usr/lib/python3/dist-packages"
    target.mkdir(parents=True)
    for each in (stage / PREFIX / "lib" / PYTHON / "site-packages").glob("clusterd*"):
        (target / each.name).symlink_to(f"/{each.relative_to(stage)}")


def _add_documentation(stage: Path) -> None:
    shutil.rmtree(stage / PREFIX / "share/man")
    for page in stage.glob("usr/share/man/*/*"):
        Path(f"{page}.gz").write_bytes(gzip.compress(page.read_bytes(), mtime=0))
        page.unlink()
    documents = stage / "usr/share/doc/clusterd"
    documents.mkdir(parents=True)
    shutil.copyfile(TEMPLATES / "copyright", documents / "copyright")
    # Hints name these pages by their path in the checkout.
    pages = [*ROOT.glob("docs/**/*.md"), *ROOT.glob("docs/images/*")]
    for page in (ROOT / "README.md", ROOT / "CHANGELOG.md", *pages):
        target = documents / page.relative_to(ROOT)
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(page, target)
    (documents / "examples").symlink_to(f"/{PREFIX}/share/clusterd/examples")
    shared = stage / "usr/share/clusterd"
    shared.mkdir()
    (shared / "prometheus").symlink_to(f"/{PREFIX}/share/clusterd/prometheus")
    namespace = stage / "usr/share/ansible/collections/ansible_collections/clusterd"
    namespace.mkdir(parents=True)
    (stage / PREFIX / "share/clusterd/ansible").rename(namespace / "ha")


def _write_control(stage: Path, version: str, architecture: str) -> None:
    files = [e for e in sorted(stage.rglob("*")) if e.is_file() and not e.is_symlink()]
    control = stage / "DEBIAN"
    control.mkdir()
    fields = (TEMPLATES / "control").read_text()
    (control / "control").write_text(
        fields.format(
            version=version,
            architecture=architecture,
            size=sum(each.stat().st_size for each in files) // 1024,
            python=PYTHON,
            libc=platform.libc_ver()[1],
        )
    )
    (control / "conffiles").write_text(
        "".join(
            f"/{e.relative_to(stage)}\n" for e in files if stage / "etc" in e.parents
        )
    )
    (control / "md5sums").write_text(
        "".join(f"{_md5(each)}  {each.relative_to(stage)}\n" for each in files)
    )
    for name in ("postinst", "prerm", "postrm"):
        shutil.copyfile(TEMPLATES / name, control / name)
        (control / name).chmod(0o755)


def _md5(file: Path) -> str:
    return hashlib.md5(file.read_bytes(), usedforsecurity=False).hexdigest()


def _call(*words: str | Path) -> None:
    subprocess.run(words, stdout=sys.stderr, check=True)  # noqa: S603  # Fixed arguments.


if __name__ == "__main__":
    main()
