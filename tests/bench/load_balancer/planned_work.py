"""Count the requests that planned work loses, and find the longest delay."""

import time
from collections import Counter
from collections.abc import Iterator
from itertools import groupby

from tests.lab.balanced_cluster import SCENARIOS, balanced_cluster

SLOW_REQUEST = 2.0
"""Seconds that the backend takes for a slow request; they do not count as delay."""


def measure(names: list[str], times: int) -> Iterator[str]:
    """Yield a table row for each scenario, and a line for each kind of failure."""
    yield f"{'':22} times  requests  per second  failed  longest delay  work took"
    for frontend, group in groupby(names, lambda name: SCENARIOS[name][0]):
        with balanced_cluster(frontend) as balanced:
            for name in group:
                working = 0.0
                with balanced.traffic(slow=SLOW_REQUEST) as results:
                    for number in range(times):
                        # Begin at another point of the slow request each time.
                        time.sleep(SLOW_REQUEST * number / times)
                        began = time.monotonic()
                        SCENARIOS[name][1](balanced)
                        working += time.monotonic() - began
                        balanced.await_requests()
                starts = [each.start for each in results]
                rate = len(results) / (max(starts) - min(starts))
                failed = Counter((e.host, e.kind, e.error) for e in results if e.error)
                yield (
                    f"{name:22} {times:5} {len(results):9} {rate:11.0f}"
                    f" {failed.total():7} {max(e.delay for e in results):12.2f} s"
                    f" {working / times:8.2f} s"
                )
                for (host, kind, error), count in failed.most_common():
                    yield f"  {count} of the {kind} client on {host}: {error}"
