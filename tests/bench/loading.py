"""Measure time and memory to load configurations of 1,000 and 10,000 resources.

Each figure is the median of three runs of `clusterctl config validate --offline`, as a
whole process. With includes, the resources are in ten files and use a variable.
"""

import os
import sys
import tempfile
from pathlib import Path
from statistics import median

SIZES = (1, 1_000, 10_000)
PARTS = 10
RUNS = 3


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
    program = str(Path(sys.executable).with_name("clusterctl"))
    quiet = [(os.POSIX_SPAWN_OPEN, fd, os.devnull, os.O_WRONLY, 0) for fd in (1, 2)]
    arguments = [program, "config", "validate", "--offline", str(file)]
    pid = os.posix_spawn(program, arguments, os.environ, file_actions=quiet)
    _, status, usage = os.wait4(pid, 0)
    if status:
        raise RuntimeError(f"{file.name} was rejected")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024
