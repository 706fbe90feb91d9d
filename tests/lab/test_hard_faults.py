"""Whatever stands still, is lost or killed: one address, one service, no write lost."""

import time
from collections.abc import Iterator

import pytest

from scripts.lab.storm.faults import BY_NAME, Fault
from tests.lab.scene import LIMIT, Scene, configure, scene_of

pytestmark = pytest.mark.lab

LASTS = 2.5
"""Seconds of what the cluster may well bear: some leases of the profile `fast`."""


@pytest.fixture(scope="module")
def scene() -> Iterator[Scene]:
    """Yield the cluster all faults of this module strike, one after the other."""
    with scene_of() as raised:
        yield raised


@pytest.fixture(autouse=True)
def healthy(scene: Scene) -> None:
    scene.cluster.wait("a healthy cluster before the test", scene.is_whole, LIMIT)


def _play(scene: Scene, blows: list[Fault], *, moves: bool) -> float:
    """Strike the address's node, and heal it; return when that began."""
    node, began = scene.holder(), time.monotonic()
    scene.cluster.wait("heard", lambda: bool(scene.arp.turns.since(began)), LIMIT)
    for blow in blows:
        blow.inject(scene, node)
    if moves:
        turns = scene.arp.turns
        scene.cluster.wait("moved", lambda: len(turns.since(began)) > 1, LIMIT)
    else:
        time.sleep(LASTS)  # It may go unnoticed.
    for blow in blows:
        blow.heal(scene, node)
    scene.cluster.wait("everything runs", scene.is_whole, LIMIT)
    return began


@pytest.mark.parametrize(
    "name",
    [
        "deaf",
        "mute",
        pytest.param("daemon-stopped", marks=pytest.mark.smoke),
        "guard-stopped",
        "disk-full",
    ],
)
def test_another_node_takes_over(scene: Scene, name: str) -> None:
    """The one that had it is silenced before, although nobody there can act."""
    began = _play(scene, [BY_NAME[name]], moves=True)

    assert not scene.arp.turns.returned(began), "two answered for one address"
    if name != "guard-stopped":  # Nobody kills: docs/explanation/leases.md.
        assert not scene.beacon.turns.returned(began), "a service ran twice"
    assert scene.ledger.audit() == []


@pytest.mark.parametrize(
    "names",
    [
        ["runner-stopped", "guard-killed"],
        ["daemon-killed", "runner-killed"],
        ["packets-lost", "cpu-starved"],
    ],
    ids=" ".join,
)
def test_what_may_be_borne_is_never_doubled(scene: Scene, names: list[str]) -> None:
    """Whether it stays or moves."""
    began = _play(scene, [BY_NAME[each] for each in names], moves=False)

    assert not scene.arp.turns.returned(began), "two answered for one address"
    assert not scene.beacon.turns.returned(began), "a service ran twice"
    assert scene.ledger.audit() == []


def test_frozen_nothing_is_interrupted(scene: Scene) -> None:
    """`no-quorum-policy: freeze`: a node that is cut off keeps what it has."""
    cluster, client = scene.cluster, scene.cluster.lab.client
    assert client is not None
    configure(cluster, client, policy="freeze")
    cluster.wait("everything runs", scene.is_whole, LIMIT)
    node, began = scene.holder(), time.monotonic()

    node.black_hole()
    time.sleep(LASTS)  # It would have lost everything by then.
    meanwhile = scene.holders.now
    node.end_black_hole()
    cluster.wait("everything runs", scene.is_whole, LIMIT)

    assert meanwhile == scene.holders.now == (node.name,)
    assert len(scene.beacon.turns.since(began)) == 1, "the same process all the time"
