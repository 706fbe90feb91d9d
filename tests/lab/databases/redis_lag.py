"""Stall the replicas of a Redis primary; its clients and the cluster keep working."""

import contextlib

from tests.lab.howto.page import shell

_STALL = """
table inet lag {{
    chain output {{
        type filter hook output priority 0;
        ip daddr {{ {} }} tcp sport 6379 drop
    }}
}}
"""


@contextlib.contextmanager
def stalled_replicas(site):
    """Provide the primary, once it has writes that no replica has."""
    primary = site.primary()
    rules = _STALL.format(", ".join(each.address for each in site.others(primary)))
    shell(primary, f"echo '{rules}' | nft -f -")
    site.await_service()
    yield primary
    shell(primary, "nft delete table inet lag")
