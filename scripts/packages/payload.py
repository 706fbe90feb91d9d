"""Stage the files of a package: /usr/lib/clusterd, and those that the system reads.

The result depends only on the sources, the lock files and the interpreter.
"""

import calendar
import gzip
import json
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from scripts.packages.sbom import Component, wheel_component, write_sbom
from scripts.prepare import ROOT, lock_file

PACKAGING = ROOT / "packaging"
PREFIX = Path("usr/lib/clusterd")
_SBOM = PREFIX / "share/clusterd/sbom.cdx.json"
_BUILD_TOOLS = ("pip==", "setuptools==")
_MANUAL = (
    *("[A-Z]*.md", "LICENSE", "docs/**/*.md", "docs/images/*", "docs/reference/*.json"),
    *("resource_agents/README.md", "clusterd/ocf/README.md"),
    *("clusterd/builtin_agents/README.md", "packaging/ansible/README.md"),
)
_WRITE_SYSTEM_FILES = """
import sys
from clusterd.host.package_data import PACKAGE_DATA
from clusterd.installer import system_files as system
from clusterd.installer.manifest import write_entry
layout, commands = getattr(system, sys.argv[2]), system.PACKAGE_PREFIX / "bin"
for name, entry in system.system_files(PACKAGE_DATA, layout, commands).items():
    write_entry(sys.argv[1] / name, entry)
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Payload:
    """A directory that becomes /usr/lib/clusterd, and the version of its wheel."""

    directory: Path
    version: str

    @property
    def epoch(self) -> int:
        """The time in the version, which all files get."""
        if (found := re.search(r"\.post(\d{14})", self.version)) is None:
            raise OSError(f"version {self.version} lacks the time that setup.py adds")
        return calendar.timegm(time.strptime(found[1], "%Y%m%d%H%M%S"))

    @property
    def package_version(self) -> str:
        """The version for dpkg and RPM."""
        return package_version(self.version)


def package_version(version: str) -> str:
    """Translate a PEP 440 version, so that pre-releases sort as they do for pip."""
    public, plus, local = version.partition("+")
    public = re.sub(r"(?<=\d)(a|b|rc)(?=\d)", r"~\1", public).replace(".dev", "~~dev")
    return f"{public}{plus}{local}"


def build_payload(
    scratch: Path,
    wheel: Path | None,
    create_python: Callable[[Path], list[Component]],
    platforms: Sequence[str] = (),
) -> Payload:
    """Install a wheel, or else the source tree, with the locked libraries.

    `create_python` puts `bin/python` into a directory, and returns what it has bundled.
    The libraries are for the wheel `platforms`, or else for this machine.
    """
    os.umask(0o022)
    os.environ.pop("PYTHONPATH", None)  # pip would take the checkout for installed.
    os.environ.update(PYTHONDONTWRITEBYTECODE="1", PIP_ROOT_USER_ACTION="ignore")
    call(sys.executable, "-m", "venv", scratch / "tools")
    pip = (str(scratch / "tools/bin/pip"), "--quiet", "--disable-pip-version-check")
    locked = ("install", "--no-compile", "--only-binary=:all:", "--require-hashes")
    tools, libraries = _split_lock(scratch)
    call(*pip, *locked, "-r", tools)
    if wheel is None:
        # A build would include stale files from an earlier one.
        shutil.rmtree(ROOT / "build", ignore_errors=True)
        call(*pip, "wheel", "--no-deps", "--no-build-isolation", "-w", scratch, ROOT)
        shutil.rmtree(ROOT / "build", ignore_errors=True)
        (wheel,) = scratch.glob("*.whl")
    prefix, report = scratch / "payload", scratch / "report.json"
    components = create_python(prefix)
    (site,) = prefix.glob("lib/python3.*/site-packages")
    into_payload = (*pip, f"--python={prefix / 'bin/python'}")
    call(
        *(*into_payload, *locked, f"--requirement={libraries}", f"--target={site}"),
        *(f"--report={report}", *(f"--platform={each}" for each in platforms)),
    )
    shutil.rmtree(site / "bin", ignore_errors=True)
    call(*into_payload, "install", "--no-compile", "--no-index", f"{wheel}[web]")
    components += map(wheel_component, json.loads(report.read_text())["install"])
    payload = Payload(directory=prefix, version=wheel.name.split("-")[1])
    sbom = prefix / _SBOM.relative_to(PREFIX)
    write_sbom(sbom, payload.version, payload.epoch, components)
    _relocate(prefix, site)
    set_times_and_modes(prefix, payload.epoch)  # Byte code records its source's time.
    call(
        *(prefix / "bin/python", "-IB", "-m", "compileall", "-qq", "-f", "-j0"),
        *("--invalidation-mode=timestamp", "-s", prefix, "-p", f"/{PREFIX}"),
        site.parent,
    )
    return payload


def stage_files(payload: Payload, stage: Path, layout: str) -> None:
    """Fill a package's root directory; `layout` is a name in `system_files`."""
    prefix = stage / PREFIX
    shutil.copytree(payload.directory, prefix, symlinks=True, copy_function=os.link)
    call(prefix / "bin/python", "-IB", "-c", _WRITE_SYSTEM_FILES, stage, layout)
    _add_documentation(stage)


def write_maintainer_scripts(directory: Path) -> None:
    """Write the scripts that dpkg and RPM run, which cannot source another file."""
    common = (PACKAGING / "scripts/common.sh").read_text()
    directory.mkdir(exist_ok=True)
    for name in ("preinst", "postinst", "prerm", "postrm"):
        text = (PACKAGING / "scripts" / name).read_text()
        (directory / name).write_text(text.replace(". ./common.sh\n", common))
        (directory / name).chmod(0o755)


def set_times_and_modes(tree: Path, epoch: int) -> None:
    """Remove the traces of when and under which umask the files were written."""
    for path in (tree, *tree.rglob("*")):
        if not path.is_symlink():
            path.chmod(0o755 if path.stat().st_mode & 0o100 else 0o644)
        os.utime(path, (epoch, epoch), follow_symlinks=False)


def call(*words: str | Path, epoch: int | None = None) -> None:
    """Run a build tool, which is to write the time `epoch` instead of the present."""
    environment = {**os.environ, "SOURCE_DATE_EPOCH": str(epoch)} if epoch else None
    subprocess.run(words, stdout=sys.stderr, env=environment, check=True)  # noqa: S603  # No shell.


def _split_lock(scratch: Path) -> tuple[Path, Path]:
    """Return requirement files for the build tools, and for the bundled libraries."""
    tools, libraries = scratch / "tools.txt", scratch / "libraries.txt"
    entries = re.split(r"(?m)^(?=\w)", lock_file("run").read_text())
    tools.write_text("".join(e for e in entries if e.startswith(_BUILD_TOOLS)))
    libraries.write_text("".join(e for e in entries if not e.startswith(_BUILD_TOOLS)))
    return tools, libraries


def _relocate(prefix: Path, site: Path) -> None:
    """Replace the paths of the build with those of the installed package."""
    for file in prefix.glob("bin/cluster*"):
        # With a long path, pip writes a shell prologue instead of one `#!` line.
        body = re.sub(r"(?s)\A.*?\n(?=import |from )", "", file.read_text())
        file.write_text(f"#!/{PREFIX}/bin/python\n{body}")
    # The host's Python may be too old for an agent that is run by hand. The runner
    # recognizes agents in Python by this name of the interpreter.
    (prefix / "bin/python3").symlink_to("python")
    for file in prefix.glob("lib/ocf/resource.d/clusterd/*"):
        body = file.read_text().removeprefix("#!/usr/bin/env python3\n")
        file.write_text(f"#!/{PREFIX}/bin/python3\n{body}")
    for file in site.glob("*.dist-info/direct_url.json"):
        file.unlink()
    for file in site.glob("*.dist-info/RECORD"):
        lines = file.read_text().splitlines(keepends=True)
        changed = re.compile(r"(\.\./)+(bin|ocf)/|.*/direct_url\.json,")
        file.write_text("".join(each for each in lines if not changed.match(each)))


def _add_documentation(stage: Path) -> None:
    shutil.rmtree(stage / PREFIX / "share/man")
    for page in list(stage.glob("usr/share/man/*/*")):
        Path(f"{page}.gz").write_bytes(gzip.compress(page.read_bytes(), mtime=0))
        page.unlink()
    documents = stage / "usr/share/doc/clusterd"
    documents.mkdir(parents=True)
    shutil.copyfile(PACKAGING / "copyright", documents / "copyright")
    # Hints name these pages by their path in the checkout.
    for page in (each for pattern in _MANUAL for each in ROOT.glob(pattern)):
        target = documents / page.relative_to(ROOT)
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(page, target)
    (documents / "examples").symlink_to(f"/{PREFIX}/share/clusterd/examples")
    shared = stage / "usr/share/clusterd"
    shared.mkdir()
    (shared / "prometheus").symlink_to(f"/{PREFIX}/share/clusterd/prometheus")
    (shared / _SBOM.name).symlink_to(f"/{_SBOM}")
    namespace = stage / "usr/share/ansible/collections/ansible_collections/clusterd"
    namespace.mkdir(parents=True)
    (stage / PREFIX / "share/clusterd/ansible").rename(namespace / "ha")
