"""The quick way for probes that found nothing is only quick (HIS-51, HIS-58)."""

import pytest

from clusterd.model.cib import HistoryOp
from clusterd.policy.history.node_history import is_only_negative_probe
from clusterd.policy.world.enums import Role
from clusterd.policy.world.resource import Resource
from tests.unit.policy.history.builders import after, did, history

PROBE = did("monitor", 7)
SPELLED = did("monitor", 7, rc_code="07")
"""The same number in a spelling that goes the long way."""
RSC = after(PROBE)[1]


@pytest.mark.parametrize(
    "meta", [{}, {"target_role": "Stopped"}, {"failure_timeout": "60s"}]
)
def test_a_probe_means_the_same_on_both_ways(meta: dict[str, str]) -> None:
    """What is left of the resource does not depend on how its texts are spelled."""
    _, quick, _ = after(PROBE, **meta)
    _, long, _ = after(SPELLED, **meta)

    assert _left(quick) == _left(long)
    assert quick.role is Role.STOPPED


@pytest.mark.parametrize(
    "operation",
    [
        SPELLED,
        did("monitor", 0),
        did("monitor", 7, interval=5),
        did("stop", 7),
        did("monitor", 7, id="rsc_last_failure_0"),
        did("monitor", 7, id=""),
        did("monitor", 7, op_status="-1"),
    ],
)
def test_anything_else_goes_the_long_way(operation: HistoryOp) -> None:
    """HIS-40 to HIS-59 have more to say about these."""
    assert not is_only_negative_probe(RSC, history("rsc", operation))


def test_one_operation_is_all_that_an_absence_has() -> None:
    """A probe says nothing after a start."""
    assert is_only_negative_probe(RSC, history("rsc", PROBE))
    assert not is_only_negative_probe(RSC, history("rsc", PROBE, did("start", call=2)))


def _left(resource: Resource) -> tuple[object, ...]:
    probed = {each.name for each in resource.probed}
    return resource.role, resource.next_role, probed, resource.failed
