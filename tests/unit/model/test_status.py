"""The per-node lookups of `Status` agree with a scan after any series of changes."""

from hypothesis import given
from hypothesis import strategies as st

from clusterd.model.identity_cache import RESULTS_KEPT, IdentityCache
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.status import NodeHistory, Status

NODES = [NodeName("n1"), NodeName("n2"), NodeName("n3")]
INSTANCES = st.sampled_from(["vip", "web:0", "web:1", "db"]).map(InstanceName)


@given(st.lists(st.tuples(st.sampled_from(NODES), INSTANCES | st.lists(INSTANCES))))
def test_histories_on_a_node_match_a_scan_in_every_earlier_status(
    changes: list[tuple[NodeName, InstanceName | list[InstanceName]]],
) -> None:
    seen = [Status()]
    for node, change in changes:
        if isinstance(change, list):
            new = [NodeHistory(node=node, instance=each) for each in change]
            seen.append(seen[-1].with_histories_on(node, new))
        else:
            seen.append(seen[-1].with_history(NodeHistory(node=node, instance=change)))
    for status in reversed(seen):
        for node in NODES:
            scanned = [each for each in status.history.values() if each.node == node]
            assert status.histories_on(node) == scanned


def test_identity_cache_computes_once_per_object_and_forgets_the_oldest() -> None:
    cache: IdentityCache[list[int], object] = IdentityCache(lambda _: object())
    source = [1]
    first = cache(source)
    assert cache(source) is first
    assert cache([1]) is not first
    for _ in range(RESULTS_KEPT):
        cache([2])
    assert cache(source) is not first
