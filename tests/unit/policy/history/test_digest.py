"""Operation digests match those that Pacemaker records (HIS-104, HIS-105)."""

from hashlib import md5

import pytest

from clusterd.model.cib import HistoryOp
from clusterd.policy.history.digest import (
    DigestMatch,
    compare_digests,
    device_digests,
    digests,
)
from clusterd.policy.world.world import World
from tests.unit.policy.history.builders import (
    configured,
    dashed,
    node,
    primitive,
    state,
)

PARAMS = {"b": 'say "<&>"', "a": "1"}


def world(**params: str) -> World:
    """Return a world with `rsc`, monitored every 10 s."""
    monitor = {"name": "monitor", "interval": "10s", "timeout": "7s"}
    rsc = primitive("rsc", params=params, ops=[monitor])
    return configured([rsc], [state("one")])


def recorded(**digests_: str) -> HistoryOp:
    """Return a history entry with these digests."""
    return HistoryOp(attributes=dashed(digests_))


def hashed(text: str) -> str:
    """Return the digest of a text."""
    return md5(text.encode(), usedforsecurity=False).hexdigest()


def test_empty_parameters_give_known_digest() -> None:
    """HIS-105."""
    w = world()

    found = digests(w, w.by_id["rsc"], node(w, "one"), "start", 0, None)

    assert found.main == "f2317cad3d54cec5d7d7aa7d0bf35cf8"


def test_names_are_sorted_and_values_escaped() -> None:
    """HIS-105: the text is one XML element with a leading space and a newline."""
    w = world(**PARAMS)

    found = digests(w, w.by_id["rsc"], node(w, "one"), "start", 0, None)

    assert found.main == hashed(
        ' <parameters a="1" b="say &quot;&lt;&amp;&gt;&quot;"/>\n'
    )


def test_only_recurring_operations_add_their_timeout() -> None:
    """HIS-105."""
    w = world(a="1")

    found = digests(w, w.by_id["rsc"], node(w, "one"), "monitor", 10_000, None)

    assert found.main == hashed(' <parameters CRM_meta_timeout="7000" a="1"/>\n')


@pytest.mark.parametrize(
    ("entry", "expected"),
    [
        (recorded(op_digest=hashed(' <parameters a="1"/>\n')), DigestMatch.MATCH),
        (recorded(op_digest="other"), DigestMatch.MISMATCH),
        (recorded(), DigestMatch.UNKNOWN),
        (
            recorded(
                op_digest=hashed(' <parameters a="1"/>\n'), op_restart_digest="other"
            ),
            DigestMatch.RESTART,
        ),
        (
            recorded(
                op_digest="other",
                op_restart_digest=hashed(" <parameters/>\n"),
                op_force_restart=" state ",
            ),
            DigestMatch.MISMATCH,
        ),
    ],
)
def test_restart_digest_is_compared_before_main_digest(
    entry: HistoryOp, expected: DigestMatch
) -> None:
    """HIS-104."""
    w = world(a="1")

    found = compare_digests(w, w.by_id["rsc"], node(w, "one"), entry, "start", 0)

    assert found is expected


def test_secure_device_digest_omits_password() -> None:
    """ACT-84."""
    w = world(a="1", passwd="secret")  # noqa: S106  # It is no password of anything.

    everything, secure = device_digests(w, w.by_id["rsc"], node(w, "one"))

    assert everything == hashed(' <parameters a="1" passwd="secret"/>\n')
    assert secure == hashed(' <parameters a="1"/>\n')
