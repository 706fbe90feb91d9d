"""Subprocesses of the `policy` benchmark.

`make NODES RESOURCES SCENARIO FILE` writes a CIB. `decide FILE` reads it and prints the
CPU seconds of a full decision (the minimum of several) and of an incremental one after
one resource has changed (the mean).
"""

import sys
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from clusterd.model.cib import Cib, CibPrimitive
from clusterd.policy.decide import decide
from clusterd.policy.incremental.cache import DecisionCache
from clusterd.policy.incremental.decide import decide_incrementally
from tests.bench.loads import Scenario, load
from tests.cibs import read_cib

NOW = 1_700_000_100.0
ROUNDS = 3
INCREMENTAL_ROUNDS = 20


def main(arguments: list[str]) -> None:
    """Run `make` or `decide`."""
    match arguments:
        case ["make", nodes, resources, scenario, path]:
            text = load(int(nodes), int(resources), Scenario[scenario])
            Path(path).write_bytes(text)
        case ["decide", path]:
            cib = read_cib(Path(path).read_bytes())
            whole = min(_timed(lambda: decide(cib, NOW)) for _ in range(ROUNDS))
            changed = _changed(cib)
            cache = decide_incrementally(cib, NOW, None).cache
            part = (
                _timed(lambda: _decide_repeatedly(changed, cache)) / INCREMENTAL_ROUNDS
            )
            sys.stdout.write(f"{whole:.4f} {part:.4f}\n")
        case _:
            sys.exit(__doc__)


def _decide_repeatedly(changed: Cib, cache: DecisionCache | None) -> None:
    """Decide often enough for a clock that ticks in hundredths of a second."""
    for _ in range(INCREMENTAL_ROUNDS):
        decide_incrementally(changed, NOW, cache)


def _timed(work: Callable[[], object]) -> float:
    began = time.process_time()
    work()
    return time.process_time() - began


def _changed(cib: Cib) -> Cib:
    """Return the CIB after the timeout of the last resource's monitor was changed."""
    *others, last = cib.resources
    assert isinstance(last, CibPrimitive)
    operations = tuple(
        replace(each, attributes={**each.attributes, "timeout": "7s"})
        for each in last.operations
    )
    return replace(cib, resources=(*others, replace(last, operations=operations)))


if __name__ == "__main__":
    main(sys.argv[1:])
