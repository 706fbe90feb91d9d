"""The failover delay that `simulate` and `explain` assume for a lost node."""

import json
from dataclasses import replace

import pytest

from clusterd.analysis.scenario import lease_waits
from clusterd.model.fencing import FenceAction, Fencing, FencingState
from clusterd.model.names import NodeName
from clusterd.state.replicated import Replicated
from tests.fakes.backend import CONFIGURATION, FakeBackend
from tests.fakes.console import console

FENCED = CONFIGURATION.replace(
    "resources:\n", "resources:\n  ipmi: {agent: 'fence:ipmilan'}\n"
)


def _wait(state: Replicated) -> float | None:
    (wait,) = (
        v for (_, name), v in lease_waits(state, "fast").items() if name == "vip"
    )
    return wait


def _after_fencing(seconds: float, text: str = FENCED) -> Replicated:
    """Return a state in which each node was fenced once, taking `seconds`."""
    state = FakeBackend.with_nodes("n1", "n2", text=text).replicated
    fencings = tuple(
        Fencing(
            number=number,
            target=NodeName(f"n{number}"),
            action=FenceAction.OFF,
            reason="silent",
            state=FencingState.SUCCEEDED,
            began_wall=50.0,
            ended_wall=50.0 + seconds,
        )
        for number in (1, 2)
    )
    return replace(state, fencings=fencings)


def test_wait_is_shorter_of_lease_and_last_fencing() -> None:
    by_lease = _wait(_after_fencing(9.0))

    assert by_lease is not None
    assert _wait(_after_fencing(0.2)) == pytest.approx(1.2)
    assert _wait(_after_fencing(0.2, CONFIGURATION)) == by_lease


def test_wait_is_unknown_for_fence_release_that_was_never_timed() -> None:
    text = FENCED.replace("release: kernel", "release: fence")

    assert _wait(FakeBackend.with_nodes("n1", "n2", text=text).replicated) is None
    assert _wait(_after_fencing(9.0, text)) == pytest.approx(10.0)


SITE = """
nodes: {n1: {}, n2: {}, n3: {}}
groups: {service: {members: [first, disk, last]}}
clones: {db: {resource: server, promotable: true}}
constraints:
  location: [{resource: service, prefers: n2}, {resource: alone, prefers: n2}]
resources:
  first: {agent: clusterd:Dummy, meta: {release: process}}
  disk: {agent: clusterd:Dummy, meta: {release: fence}}
  last: {agent: clusterd:Dummy, meta: {release: process}}
  alone: {agent: clusterd:Dummy, meta: {release: process}}
  server: {agent: clusterd:Stateful, meta: {release: fence}}
"""
DEVICE = "  power: {agent: 'fence:fence_ipmilan', params: {pcmk_host_list: %s}}\n"
FREEZE = "cluster: {properties: {no-quorum-policy: freeze}}\n"
NEED_FENCING = {"first", "disk", "last", "db"}


@pytest.mark.parametrize(
    ("more", "watchdog", "manual"),
    [
        ("", 0.0, NEED_FENCING),
        ("", 5.0, set()),
        (DEVICE % "n2", 0.0, set()),
        (DEVICE % "n1", 0.0, NEED_FENCING),
        (FREEZE, 5.0, {*NEED_FENCING, "alone"}),
    ],
)
def test_simulate_names_what_waits_for_an_operator(
    server, tmp_path, more, watchdog, manual
):
    site = FakeBackend.with_nodes("n1", "n2", "n3", text=SITE + more)
    site.rate("server", n1=1, n2=5, n3=1)
    members = tuple(replace(e, watchdog=watchdog) for e in site.replicated.members)
    server.backend.replicated = replace(site.replicated, members=members)
    server.backend.live = lambda: replace(site.live(), timing="default")
    command = "simulate --node-fail n2"

    text, data = console(server.path, tmp_path, command, f"{command} -o json")

    found = json.loads(data.stdout)["items"][0]["interruptions"]
    assert {e["resource"] for e in found} > NEED_FENCING
    assert {e["resource"] for e in found if e.get("confirm_off") == ["n2"]} == manual
    assert text.stdout.count("until `clusterctl node confirm-off n2`") == len(manual)
    assert ("to end, and for `clusterctl" in text.stdout) == bool(manual)
