"""`python -m scripts.native FOLDER`: make, or bring up to date, the compiled copy.

In FOLDER, `python -m clusterd.sim` then plays the same stories as here, but sooner.
"""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path

from scripts.native.plain import rewrite

ROOT = Path(__file__).parents[2]
SAMPLE = "0:6"
"""Seeds that are played both ways after each build."""
AS_THEY_ARE = ("__init__.py", "__main__.py", "wire/reflect.py")
"""What runs once; `reflect` has fields that are called like their types."""
INTERPRETED = ("clusterd/host/", "clusterd/runner/", "clusterd/guard/")
"""Packages with I/O. The simulator spends no time there, except in `DECISION_LOGIC`."""
DECISION_LOGIC = (
    "guard/switch.py",
    "guard/release.py",
    "guard/feeding.py",
    "guard/memory.py",
    "host/guard_protocol.py",
)
NO_MUTANTS = "from clusterd.sim.run import Product\nMUTANTS: dict[str, Product] = {}\n"
"""Deliberate bugs replace methods, which compiled classes do not let them."""
MYPY_INI = """\
[mypy]
[mypy-clusterd.host.guard_protocol]
disable_error_code = arg-type
"""
"""Rewriting a module drops its comments, and with them `type: ignore`."""
SETUP = """\
from mypyc.build import mypycify
from setuptools import setup
rooms = {rooms!r}
paths = [path for room, _ in rooms for path in room]
modules = mypycify(paths, separate=rooms)
for each in modules:
    each.extra_compile_args = ["-O1", "-g0", "-w", "-fno-semantic-interposition"]
    each.extra_compile_args += ["-Wno-misleading-indentation", "-ffp-contract=off"]
setup(name="native", packages=[], ext_modules=modules)
"""


def main(folder: Path) -> str | None:
    """Compile what has changed and try it; return what went wrong."""
    _copy(folder)
    sys.stderr.write(f"sim: compiling into {folder} (the first time takes minutes)\n")
    # mypyc trips over its own cache. C that comes out the same is not compiled again.
    shutil.rmtree(folder / ".mypy_cache", ignore_errors=True)
    jobs = f"-j{os.cpu_count()}"
    built = _python(folder, "setup.py", "--quiet", "build_ext", "--inplace", jobs)
    if built.returncode:
        return f"{built.stdout}{built.stderr}sim: the copy does not compile"
    told = _fingerprints(folder)
    if not told or told != _fingerprints(ROOT):
        return f"sim: compiled, the seeds {SAMPLE} are other stories than interpreted"
    return None


def _copy(folder: Path) -> None:
    rooms = {"records": ["clusterd/_records.py"]}
    for path in _needed():
        source = (ROOT / path).read_text(encoding="utf-8")
        is_io = path.startswith(INTERPRETED) and not path.endswith(DECISION_LOGIC)
        if not is_io and not path.endswith(AS_THEY_ARE):
            source = rewrite(source)
            rooms.setdefault(Path(path).parts[1], []).append(path)
        _write(folder / path, source)
    records = Path(__file__).with_name("records.py").read_text(encoding="utf-8")
    _write(folder / "clusterd/_records.py", records)
    _write(folder / "clusterd/sim/mutants.py", NO_MUTANTS)
    _write(folder / "mypy.ini", MYPY_INI)
    # A library a room: a change compiles only that one again.
    libraries = [(paths, room) for room, paths in rooms.items()]
    libraries.sort(key=lambda each: -len(each[0]))  # The longest job begins first.
    _write(folder / "setup.py", SETUP.format(rooms=libraries))


def _python(folder: Path, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(  # noqa: S603  # Our own words.
        [sys.executable, *words],
        cwd=folder,
        capture_output=True,
        text=True,
        check=False,
    )


def _fingerprints(folder: Path) -> list[str]:
    played = _python(folder, "-m", "clusterd.sim", "--seeds", SAMPLE, "--verbose")
    sys.stderr.write(played.stderr)
    return re.findall(r"^seed .* (\w+)\]$", played.stdout, re.MULTILINE)


def _needed() -> Iterator[str]:
    """Yield the files that the simulator imports, from the root of the project."""
    import_module("clusterd.sim.__main__")
    for name, module in sorted(sys.modules.items()):
        if name.startswith("clusterd") and not name.startswith("clusterd.sim.mutants"):
            yield str(Path(str(module.__file__)).relative_to(ROOT))


def _write(path: Path, text: str) -> None:
    """Leave alone what is the same: by its age the compiler knows what is done."""
    if not path.exists() or path.read_text(encoding="utf-8") != text:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
