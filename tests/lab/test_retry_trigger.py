"""A failed start is retried before its pause ends when its cause goes away."""

from collections.abc import Iterator

import pytest

from scripts.lab.cluster import ROOT, Cluster
from scripts.lab.topology import lab

pytestmark = [pytest.mark.lab, pytest.mark.long]

TEXT = """\
resources:
  pub: {agent: "clusterd:VIP", params: {ip: 10.78.0.50, prefix: 24, nic: pub0}}
  job: {agent: "late:Dummy"}
"""
LONG_PAUSE = 15.0


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    """Form a cluster whose nodes lack the interface `pub0`."""
    with lab() as built:
        made = Cluster(built)
        made.start_all()
        made.form(timing="default")
        yield made


def counts(cluster: Cluster, name: str) -> list[dict[str, object]]:
    """Return the stored fail counts of a resource on n2."""
    state = cluster.request("state")
    assert isinstance(state, dict)
    status = state.get("status", {})  # Omitted until the first probe.
    assert isinstance(status, dict)
    found = status.get("fail_counts", [])
    assert isinstance(found, list)
    rows = [dict[str, object](each) for each in found if isinstance(each, dict)]
    return [e for e in rows if (e["node"], e["instance"]) == ("n2", name)]


def wait_for_long_pause(cluster: Cluster, name: str) -> None:
    """Wait until a pause of at least `LONG_PAUSE` begins on n2."""

    def has_begun() -> bool:
        pauses = (float(str(e.get("pause", 0))) for e in counts(cluster, name))
        return any(each >= LONG_PAUSE for each in pauses)

    cluster.wait(f"a long pause of {name}", has_begun, 60.0)


def triggers(cluster: Cluster) -> list[str]:
    """Return the log lines in which n2 ended a pause."""
    lines = cluster.log_of(cluster.lab.node("n2")).read_text().splitlines()
    return [each for each in lines if "retrying the failed start" in each]


def test_new_link_and_new_agent_end_the_pauses(cluster: Cluster) -> None:
    n2, agent = cluster.lab.node("n2"), cluster.agents / "late/Dummy"
    agent.parent.mkdir()
    agent.symlink_to(ROOT / "resource_agents/Dummy")
    file = cluster.lab.directory / "site.yaml"
    file.write_text(TEXT)
    n2.run(["mount", "-t", "tmpfs", "tmpfs", str(agent.parent)])
    n1 = cluster.lab.node("n1")
    cluster.ctl(n1, "config", "apply", str(file), "--yes", "--no-wait")

    wait_for_long_pause(cluster, "pub")
    assert triggers(cluster) == []
    n2.run(["ip", "link", "add", "pub0", "up", "link", "eth0", "type", "macvlan"])
    cluster.wait("pub", lambda: cluster.holder(cluster.status(), "pub") is n2, 10.0)
    assert "link pub0 appeared" in triggers(cluster)[0]

    wait_for_long_pause(cluster, "job")
    n2.run(["ln", "-s", str(ROOT / "resource_agents/Dummy"), str(agent)])
    cluster.wait("a probe of job", lambda: not counts(cluster, "job"), 10.0)
    assert "agent ocf:late:Dummy" in triggers(cluster)[-1]
