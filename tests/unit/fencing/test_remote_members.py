"""The fencing of many remote members must not delay that of a full member."""

from clusterd.fencing.call_queue import REMOTE_CALLS_MAX
from clusterd.fencing.inputs import Peers
from tests.unit.fencing.site import NODES, Site, level, node, request, switch

REMOTES = range(10, 40)


def _fence_remotes(site: Site) -> None:
    remotes = frozenset(map(node, REMOTES))
    site.feed(site.configuration(NODES | remotes))
    site.feed(Peers(alive=frozenset({node(2)}), remotes=remotes))
    for number in REMOTES:
        site.submit(request(f"r{number}", target=number))


def test_full_member_is_next_on_a_shared_device() -> None:
    site = Site(devices=(switch("pdu"),))
    _fence_remotes(site)

    site.submit(request(target=1))
    site.run()

    assert [each.target for each in site.calls[:2]] == [node(10), node(1)]
    assert len(site.finished) == len(REMOTES) + 1


def test_concurrent_calls_are_limited_only_for_remotes() -> None:
    numbers = (1, *REMOTES)
    site = Site(
        devices=tuple(switch(f"ipmi{each}") for each in numbers),
        levels=tuple(level(1, f"ipmi{each}", of=each) for each in numbers),
    )
    _fence_remotes(site)

    site.submit(request(target=1))

    assert len(site.calls) == REMOTE_CALLS_MAX + 1
    assert site.calls[-1].target == node(1)
    site.run()
    assert {each.target for each in site.calls} == set(map(node, numbers))
