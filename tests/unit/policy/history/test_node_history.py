"""The fast path for negative probes equals the full replay (HIS-51, HIS-58)."""

import pytest

from clusterd.model.cib import HistoryOp
from clusterd.policy.history.node_history import is_only_negative_probe
from clusterd.policy.world.enums import Role
from clusterd.policy.world.resource import Resource
from tests.unit.policy.history.builders import after, did, history

PROBE = did("monitor", 7)
SPELLED = did("monitor", 7, rc_code="07")
"""The same exit code, spelled so that it misses the fast path."""
RSC = after(PROBE)[1]


@pytest.mark.parametrize(
    "meta", [{}, {"target_role": "Stopped"}, {"failure_timeout": "60s"}]
)
def test_fast_and_full_path_give_same_state(meta: dict[str, str]) -> None:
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
def test_other_operations_miss_the_fast_path(operation: HistoryOp) -> None:
    """HIS-40 to HIS-59."""
    assert not is_only_negative_probe(RSC, history("rsc", operation))


def test_fast_path_needs_exactly_one_operation() -> None:
    assert is_only_negative_probe(RSC, history("rsc", PROBE))
    assert not is_only_negative_probe(RSC, history("rsc", PROBE, did("start", call=2)))


def _left(resource: Resource) -> tuple[object, ...]:
    probed = {each.name for each in resource.probed}
    return resource.role, resource.next_role, probed, resource.failed
