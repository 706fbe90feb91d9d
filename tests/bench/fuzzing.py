"""The seed loop and the token mutations that the fuzzers share."""

import argparse
import random
import re
import sys
import time
import traceback
from collections.abc import Callable, Sequence
from itertools import count

Check = Callable[[random.Random], None]

TOKENS = (
    *" \t\n\r\0:;,.=-+_/\\@[](){}<>&'\"%#*TZPW\u0663\xb2\u212a\ud7ff\udcff",
    *("", "0", "-1", "00", "0000", "0001", "24", "60", "366", "999", "9999", "65536"),
    *("1e9", "1e999", "nan", "inf", "9" * 30, "9" * 400, "9" * 5000, "[" * 2000),
    *("true", "null", "INFINITY", "-INFINITY", "ms", "a" * 3000),
)
"""Separators, digits that only Unicode knows, and numbers at and past common limits."""


def mutate_tokens(text: str, rng: random.Random) -> str:
    """Return `text` with up to three words or separators changed."""
    parts = re.findall(r"[0-9]+|[A-Za-z]+|.", text, re.DOTALL) or [""]
    for _ in range(rng.randint(0, 3)):
        at = rng.randrange(len(parts))
        new = rng.choice(parts if rng.random() < 0.2 else TOKENS)
        parts[at] = rng.choice((new, new, parts[at] + new, ""))
    return "".join(parts)


def run_checks(checks: Sequence[Check], description: str | None) -> int:
    """Run seeds until the time is up; print the first failure at each code position."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--seconds", type=float, default=120)
    parser.add_argument("--first-seed", type=int, default=0)
    options = parser.parse_args()
    deadline, failures = time.perf_counter() + options.seconds, set()
    for seed in count(options.first_seed):
        if time.perf_counter() > deadline:
            break
        for check in checks:
            try:
                check(random.Random(seed))  # noqa: S311  # Seeded test input.
            except Exception as error:  # noqa: BLE001  # Any exception is a finding.
                frames = traceback.extract_tb(error.__traceback__)
                place = tuple((each.filename, each.lineno) for each in frames[-2:])
                if place not in failures:
                    failures.add(place)
                    trail = traceback.format_exc(limit=-4)
                    sys.stdout.write(f"{check.__name__} {seed}: {trail[:3000]!s}\n")
                    sys.stdout.flush()
    seeds = seed - options.first_seed
    sys.stdout.write(
        f"{seeds} seeds, {seeds * len(checks)} inputs,"
        f" {len(failures)} distinct failures\n"
    )
    return bool(failures)
