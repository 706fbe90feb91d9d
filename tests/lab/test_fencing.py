"""Fencing of real nodes through a fence agent and a simulated power switch."""

from collections.abc import Iterator

import pytest
import yaml

from scripts.lab.cluster import Cluster
from scripts.lab.demo.faults import BY_NAME
from scripts.lab.demo.trial import run_trial
from scripts.lab.host import Host
from scripts.lab.power_switch import PowerSwitch
from scripts.lab.progress import Screen
from scripts.lab.testbed import (
    CONTROL_PLANE,
    LabTestbed,
    bootstrapped_cluster,
    observed,
)

pytestmark = [pytest.mark.lab, pytest.mark.smoke]

TIMEOUT = 30.0
FEEDS = ("first", "second")
GATE = "gate"
"""An unfencing device. It is in no fencing level, so it never fences."""
DATABASE = {
    "agent": "clusterd:Dummy",
    "params": {"fail_stop": 1},
    "meta": {"release": "fence"},
}
"""A resource whose stop always fails, so only fencing releases it."""


@pytest.fixture(scope="module")
def site() -> Iterator[tuple[LabTestbed, PowerSwitch]]:
    """Run the control plane, a database and two fencing levels."""
    screen = Screen((), on_stderr=True)
    with bootstrapped_cluster(screen, keep=False) as cluster:
        switch = PowerSwitch(cluster)
        _configure(cluster, switch)
        with observed(cluster, screen) as built:
            yield built, switch
        switch.stop()


@pytest.fixture(autouse=True)
def healthy(site: tuple[LabTestbed, PowerSwitch]) -> None:
    built, switch = site
    built.cluster.wait("a healthy cluster before the test", built.is_converged, TIMEOUT)
    switch.log.clear()


def _configure(cluster: Cluster, switch: PowerSwitch) -> None:
    document = yaml.safe_load(CONTROL_PLANE.read_text())
    document["cluster"]["properties"] = {"fencing-action": "off"}
    document["resources"]["database"] = DATABASE
    for feed in (*FEEDS, GATE):
        document["resources"][feed] = switch.device(feed)
    document["resources"][GATE]["meta"] = {"extra": {"provides": "unfencing"}}
    document["fencing-levels"] = [
        {"pattern": ".*", "level": level, "devices": [feed]}
        for level, feed in enumerate(FEEDS, start=1)
    ]
    file = cluster.lab.directory / "with-fencing.yaml"
    file.write_text(yaml.safe_dump(document, sort_keys=False))
    cluster.apply(file)


def _database(built: LabTestbed) -> Host | None:
    return built.cluster.holder(built.cluster.status(), "database")


def test_lost_node_is_fenced_and_unfenced_on_return(
    site: tuple[LabTestbed, PowerSwitch],
) -> None:
    built, switch = site

    trial = run_trial(built, BY_NAME["power-cut-vip"])

    assert trial.recovered, trial.error
    assert trial.two_holders_s == 0
    assert trial.outage_s > 0, "the client noticed the fault"
    assert switch.log == [("first", "off", trial.node), (GATE, "on", trial.node)]


def test_failed_stop_is_fenced_by_the_second_level_if_the_first_fails(
    site: tuple[LabTestbed, PowerSwitch],
) -> None:
    built, switch = site
    switch.broken.add("first")
    holder = _database(built)
    assert holder is not None
    built.holders.unwatch(holder.name)

    built.cluster.ctl(holder, "move", "database", "--yes", "--no-wait")
    built.cluster.wait(
        "the database elsewhere",
        lambda: _database(built) not in (None, holder),
        TIMEOUT,
    )

    assert not holder.is_up
    assert switch.log[0] == ("first", "off", holder.name)
    assert switch.log[-1] == ("second", "off", holder.name)
    history = built.cluster.ctl(built.lab.alive()[0], "fencing", "history", holder.name)
    assert "second" in history.stdout
    assert "database" in history.stdout
