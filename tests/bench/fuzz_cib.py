"""Fuzz the CIB reader and the scheduler with mutated CIBs.

`python -m tests.bench.fuzz_cib --dir DIR --seeds N [--read-only | --convert]`

Each seed mutates one file in DIR. A failure is an exception other than `CibError`, a
crash, or a run of more than ten seconds. Each kind of failure is reported once, with
its seed and the smallest CIB found that reproduces it.
"""

import argparse
import os
import resource
import select
import signal
import sys
import time
import traceback
from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path
from random import Random

from clusterd.config.cib.convert import import_cib
from clusterd.config.cib.errors import CibError
from clusterd.policy.decide import decide
from tests.bench.cib_mutations import mutated
from tests.bench.differential.shrink import shrink
from tests.cibs import read_cib

SECONDS_MAX = 10.0
MEMORY_MAX = 3 << 30
"""Address space limit of one attempt, in bytes."""

SHRINK_TRIES = 300
NOW_WALL = 1_600_000_000.0


def main(arguments: Sequence[str]) -> int:
    """Fuzz, print what failed, return 1 if anything did."""
    options = _parse_arguments(arguments)
    files = sorted(options.dir.glob("*.xml"))
    if not files:
        sys.stderr.write(f"no `*.xml` in `{options.dir}`\n")
        return 2
    attempt = _read_only if options.read_only else _decide
    if options.convert:
        attempt = _convert
    found: Counter[str] = Counter()
    deadline, seeds = time.perf_counter() + options.seconds, 0
    while seeds < options.seeds and time.perf_counter() < deadline:
        seed, seeds = options.first + seeds, seeds + 1
        random = Random(seed)  # noqa: S311  # Must be reproducible.
        file = random.choice(files)
        text = mutated(file.read_bytes(), random)
        failure = run_isolated(attempt, text)
        if failure:
            kind = failure.splitlines()[0]
            found[kind] += 1
            if found[kind] == 1:
                _report(seed, file, failure, _smallest(attempt, text, kind))
    _print_summary(seeds, found)
    return 1 if found else 0


def run_isolated(attempt: Callable[[bytes], None], text: bytes) -> str:
    """Run `attempt` in a child process; return a failure description or ""."""
    reader, writer = os.pipe()
    child = os.fork()
    if child == 0:
        os.close(reader)
        resource.setrlimit(resource.RLIMIT_AS, (MEMORY_MAX, MEMORY_MAX))
        os.write(writer, _failure(attempt, text).encode()[:60_000])
        os._exit(0)
    os.close(writer)
    try:
        ready, _, _ = select.select([reader], [], [], SECONDS_MAX)
        if not ready:
            os.kill(child, signal.SIGKILL)
        output = os.read(reader, 60_000).decode(errors="replace")
        _, status = os.waitpid(child, 0)
    finally:
        os.close(reader)
    if not ready:
        return f"timeout after {SECONDS_MAX:g} s"
    return output if status == 0 else f"the process died: status {status}"


def _failure(attempt: Callable[[bytes], None], text: bytes) -> str:
    try:
        attempt(text)
    except CibError:
        return ""
    except BaseException as error:  # noqa: BLE001  # Any error is a finding.
        frames = traceback.extract_tb(error.__traceback__)
        place = f"{Path(frames[-1].filename).name}:{frames[-1].lineno}"
        trail = "".join(traceback.format_exception(error, limit=-12))
        return f"{type(error).__name__} at {place}\n{trail}"
    return ""


def _read_only(text: bytes) -> None:
    read_cib(text)


def _convert(text: bytes) -> None:
    import_cib(text)


def _decide(text: bytes) -> None:
    decide(read_cib(text), NOW_WALL, scores=True)


def _smallest(attempt: Callable[[bytes], None], text: bytes, kind: str) -> bytes:
    if kind.startswith("timeout"):
        return text
    return shrink(
        text, lambda each: run_isolated(attempt, each).startswith(kind), SHRINK_TRIES
    )


def _report(seed: int, file: Path, failure: str, smallest: bytes) -> None:
    shown = smallest.decode(errors="replace")
    sys.stdout.write(f"=== seed {seed}, from {file.name}: {failure}\n{shown}\n")
    sys.stdout.flush()


def _print_summary(seeds: int, found: Counter[str]) -> None:
    lines = [f"{seeds} seeds, {sum(found.values())} failures of {len(found)} kinds"]
    lines += [f"{count:6} {kind}" for kind, count in found.most_common()]
    sys.stdout.write("\n".join(lines) + "\n")


def _parse_arguments(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--dir", type=Path, required=True, help="directory of CIBs")
    parser.add_argument("--seeds", type=int, default=1000, help="number of seeds")
    parser.add_argument("--seconds", type=float, default=3600, help="time limit")
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    parser.add_argument(
        "--read-only", action="store_true", help="parse only; do not run the scheduler"
    )
    parser.add_argument(
        "--convert", action="store_true", help="run `config import`, not the scheduler"
    )
    return parser.parse_args(arguments)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
