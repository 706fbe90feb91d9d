"""Fencing previews, configuration errors and warnings."""

from clusterd.fencing.device import HostCheck
from clusterd.fencing.settings import Settings
from clusterd.fencing.topology import Level
from clusterd.fencing.views import (
    configuration_errors,
    configuration_warnings,
    preview_all_targets,
    preview_target,
)
from clusterd.model.fencing import FenceAction
from tests.unit.fencing.site import Site, level, node, switch


def _pair() -> tuple[Level, ...]:
    return level(1, "ipmi"), level(2, "pdu")


def test_preview_calls_no_agent() -> None:
    device = switch("vms", actions=("off", "list"), check=HostCheck.DYNAMIC_LIST)
    site = Site((device,))

    view = preview_target(site.fencer.registry, node(1), FenceAction.OFF)

    assert view.problem is None
    assert [each.device for each in view.chain.links] == ["vms", "vms"]
    assert site.calls == []


def test_node_without_a_device_is_reported() -> None:
    device = switch(
        "ipmi", check=HostCheck.STATIC_LIST, hosts=frozenset({"node1", "nod2"})
    )
    site = Site((device,))

    targets = preview_all_targets(site.fencer.registry, FenceAction.REBOOT)

    problems = {each.target: each.problem for each in targets}
    assert problems[node(1)] is None
    assert "`reboot` on node2; check pcmk_host_list and pcmk_host_map of ipmi" in (
        problems[node(2)] or ""
    )
    assert configuration_warnings(site.fencer.registry) == (
        "fence device ipmi lists `nod2` in pcmk_host_list or pcmk_host_map, but there"
        " is no such cluster node",
    )


def test_preview_can_be_limited_to_one_device() -> None:
    site = Site((switch("ipmi"), switch("pdu")), _pair())

    view = preview_target(site.fencer.registry, node(1), FenceAction.OFF, only="pdu")

    assert {each.device for each in view.chain.links} == {"pdu"}


def test_overrun_and_unknown_device_are_errors() -> None:
    site = Site(
        (switch("ipmi", timeouts={FenceAction.REBOOT: 100.0}),),
        (level(1, "ipmi"), level(2, "pud")),
    )

    found = configuration_errors(site.configuration(), FenceAction.REBOOT)

    assert found[0] == "fencing level 2 names `pud`, which is not a fence device"
    assert found[1].startswith("fencing level 1 needs up to 100 s to fence node1")
    assert found[2].endswith("(2 more nodes affected)")
    assert len(found) == 3


def test_two_nodes_without_a_delay_get_a_warning() -> None:
    site = Site((switch("ipmi"),))
    pair = frozenset({node(1), node(2)})
    site.settings = Settings(is_pair=True)
    site.feed(site.configuration(nodes=pair))

    bare = configuration_warnings(site.fencer.registry)
    site.settings = Settings(is_pair=True, priority_delay=10.0)
    site.feed(site.configuration(nodes=pair))
    delayed = configuration_warnings(site.fencer.registry)

    assert "fence each other at the same time" in bare[0]
    assert delayed == ()
