"""Measure time and memory to load configurations of 1,000 and 10,000 resources.

Each figure is the median of three runs of `clusterctl config validate --offline`, as a
whole process. With includes, the resources are in ten files and use a variable.
"""

import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import median

SIZES = (1, 1_000, 10_000)
PARTS = 10
RUNS = 3

_PROGRAM = """
import re, sys, time
from clusterd.cli.main import run
assert run(sys.argv[1:]) == 0
status = open("/proc/self/status").read()
print(time.process_time(), re.search(r"VmHWM:\\s*([0-9]+)", status)[1])
"""
"""Reads VmHWM, because `ru_maxrss` starts at the parent's value."""


def main() -> None:
    """Print CPU time and peak memory for each size, with and without includes."""
    sys.stdout.write(f"{'resources':>9}  {'form':9} {'CPU':>8} {'peak RSS':>10}\n")
    with tempfile.TemporaryDirectory() as directory:
        for size in SIZES:
            for form, file in _write_files(Path(directory), size).items():
                runs = [_validate(file) for _ in range(RUNS)]
                cpu, memory = (median(each) for each in zip(*runs, strict=True))
                sys.stdout.write(f"{size:9}  {form:9} {cpu:6.2f} s {memory:6.0f} MiB\n")


def _write_files(directory: Path, size: int) -> dict[str, Path]:
    entries = [
        f"  r{n}:\n    agent: clusterd:Dummy\n    params: {{state: ${{run}}/r{n}}}\n"
        for n in range(size)
    ]
    plain, including = directory / "plain.yaml", directory / "including.yaml"
    plain.write_text("resources:\n" + "".join(entries).replace("${run}", "/run"))
    names = [f"part{n}.yaml" for n in range(PARTS)]
    for number, name in enumerate(names):
        (directory / name).write_text("resources:\n" + "".join(entries[number::PARTS]))
    including.write_text(f"include: [{', '.join(names)}]\nvariables: {{run: /run}}\n")
    return {"one file": plain, "includes": including}


def _validate(file: Path) -> tuple[float, float]:
    """Return the CPU seconds and peak MiB of one validation."""
    command = ["config", "validate", "--offline", str(file)]
    done = subprocess.run(
        [sys.executable, "-c", _PROGRAM, *command],
        capture_output=True,
        text=True,
        check=True,
    )
    seconds, kibibytes = done.stdout.split()[-2:]
    return float(seconds), int(kibibytes) / 1024
