"""Fencing of hung nodes through the real `fence_ipmilan` and simulated BMCs.

The observer is one file. The resource appends its host's name to it, and the BMCs
append each change of power, so the order of its lines is the order of the events.
"""

import shutil
import signal
from collections.abc import Iterator
from functools import partial
from itertools import groupby

import pytest
import yaml

from scripts.lab.bmc import SIMULATOR, Bmc
from scripts.lab.cluster import DAEMON, Cluster
from scripts.lab.topology import lab

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(
        not SIMULATOR.exists()
        or not shutil.which("ipmitool")
        or not shutil.which("fence_ipmilan", path="/usr/sbin"),
        reason="needs the Debian packages openipmi, ipmitool and fence-agents",
    ),
]

TIMEOUT = 90.0
SLOW = 5.0
"""Seconds; longer than a failover takes after an agent has reported success."""
WRITER = '#!/bin/sh\nhost=$(uname -n)\nwhile echo "$host" >>{}; do sleep 0.1; done\n'


class Site:
    """Three nodes with BMCs, and a resource that only fencing releases."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.journal = cluster.lab.directory / "journal"
        self.journal.touch()
        self.bmcs = {
            each.name: Bmc(cluster, each, partial(self._append, each.name))
            for each in cluster.lab.nodes
        }

    def _append(self, node: str, state: str) -> None:
        with self.journal.open("a") as journal:
            journal.write(f"{node} {state}\n")

    def configure(self) -> None:
        writer = self.cluster.lab.directory / "writer"
        writer.write_text(WRITER.format(self.journal))
        writer.chmod(0o755)
        resources = {
            "ipmi1": self.bmcs["n1"].device(pcmk_on_timeout="8s"),
            "ipmi2": self.bmcs["n2"].device(method="cycle"),
            "ipmi3": self.bmcs["n3"].device(),
            "writer": {
                "agent": "clusterd:Process",
                "params": {"command": str(writer)},
                "meta": {"release": "fence"},
            },
        }
        cluster = {"properties": {"fencing-timeout": "20s"}}
        file = self.cluster.lab.directory / "ipmi.yaml"
        file.write_text(yaml.safe_dump({"cluster": cluster, "resources": resources}))
        self.cluster.apply(file)

    def hang(self, name: str) -> None:
        """Move the writer to a node, and freeze clusterd there; the writer goes on."""
        cluster, node = self.cluster, self.cluster.lab.node(name)
        if cluster.holder(cluster.status(), "writer") is not node:
            cluster.ctl(node, "move", "writer", name, "--yes", "--no-wait")
        self.wait(
            f"the writer on {name}",
            lambda: (
                cluster.holder(status := cluster.status(), "writer") is node
                and cluster.is_converged(status)
            ),
        )
        self.journal.write_text("")
        self.wait("a line of the writer", lambda: self.events() == [name])
        node.send_signal(signal.SIGSTOP, rf"{DAEMON}|clusterd\.(guard|runner)")

    def events(self) -> list[str]:
        """Return the journal without repetitions."""
        return [line for line, _ in groupby(self.journal.read_text().splitlines())]

    def await_failover(self, name: str) -> None:
        """Check that one other node writes, and only since `name` is off."""
        others = self.bmcs.keys() - {name}
        self.wait("another writer", lambda: not others.isdisjoint(self.events()))
        first, second, *later = self.events()
        assert (first, second) == (name, f"{name} off")
        assert len(set(later) - {f"{name} on"}) == 1
        assert name not in later

    def await_return(self, name: str) -> None:
        self.wait(f"power on {name}", lambda: f"{name} on" in self.events())
        self.wait_until_healthy()
        switched = [each for each in self.events() if " " in each]
        assert switched == [f"{name} off", f"{name} on"]

    def await_problem(self, kind: str, name: str) -> None:
        def is_reported() -> bool:
            status = self.cluster.status(avoid=self.cluster.lab.node(name))
            found = status["problems"] if status else []
            return (kind, f"node {name}") in {(e["kind"], e["what"]) for e in found}

        self.wait(f"the problem {kind}", is_reported)

    def wait_until_healthy(self) -> None:
        cluster = self.cluster
        self.wait("a healthy cluster", lambda: cluster.is_healthy(cluster.status()))

    def wait(self, what: str, condition) -> None:
        self.cluster.wait(what, condition, TIMEOUT)


@pytest.fixture(scope="module")
def running() -> Iterator[Site]:
    with lab(nodes=3) as hosts:
        cluster = Cluster(hosts)
        cluster.start_all()
        cluster.form()
        site = Site(cluster)
        try:
            site.configure()
            yield site
        finally:
            for each in site.bmcs.values():
                each.stop()


@pytest.fixture
def site(running: Site) -> Site:
    for each in running.bmcs.values():
        each.off_delay, each.can_power_on = 0.0, True
    running.wait_until_healthy()
    return running


@pytest.mark.long
def test_hung_node_is_switched_off_before_failover_and_then_on(site: Site) -> None:
    site.hang("n1")

    site.await_failover("n1")
    site.await_return("n1")


@pytest.mark.parametrize(
    "name", ["n3", pytest.param("n2", marks=pytest.mark.long)], ids=["onoff", "cycle"]
)
def test_failover_waits_until_a_slow_bmc_has_cut_the_power(
    site: Site, name: str
) -> None:
    site.bmcs[name].off_delay = SLOW

    site.hang(name)

    site.await_failover(name)
    site.await_return(name)


@pytest.mark.variation
def test_node_that_cannot_power_on_is_fenced_and_reported(site: Site) -> None:
    site.bmcs["n1"].can_power_on = False

    site.hang("n1")

    site.await_failover("n1")
    site.await_problem("power-on-failed", "n1")
    assert "n1 on" not in site.events()
    site.bmcs["n1"].power_on()
    site.await_return("n1")


@pytest.mark.long
def test_wrong_password_is_named_as_a_cause(site: Site) -> None:
    def set_password(value: str) -> None:
        words = ("resource", "update", "ipmi3", f"password={value}", "--yes")
        site.cluster.ctl(site.cluster.lab.node("n1"), *words)

    def is_named() -> bool:
        problems = site.cluster.status_of(site.cluster.lab.node("n1"))["problems"]
        return any("check `username` and `password`" in e["cause"] for e in problems)

    right = site.bmcs["n3"].device()["params"]["password"]
    set_password("wrong")
    try:
        site.wait("the cause", is_named)
    finally:
        set_password(right)


@pytest.mark.variation
def test_unreachable_bmc_holds_the_failover_until_it_responds(site: Site) -> None:
    site.bmcs["n3"].set_reachable(is_reachable=False)

    site.hang("n3")

    site.await_problem("fencing-failed", "n3")
    assert site.events() == ["n3"]
    site.bmcs["n3"].set_reachable(is_reachable=True)
    hung = site.cluster.lab.node("n3")
    site.cluster.request("fence", {"node": "n3"}, avoid=hung)  # Skips the backoff.
    site.await_failover("n3")
