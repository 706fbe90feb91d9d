"""Two nodes that have both continued alone report it, and become one cluster again."""

import json

import pytest

from scripts.lab.cluster import Cluster
from scripts.lab.host import Host
from scripts.lab.topology import lab

pytestmark = pytest.mark.lab

IP = "203.0.113.20"
TIMEOUT = 30.0
ADDRESS = f"""\
cluster: {{name: demo, properties: {{fencing: false}}}}
resources:
  vip: {{agent: "clusterd:VIP", params: {{ip: {IP}/24}}}}
"""
DATA = """\
  data:
    agent: clusterd:Filesystem
    params: {device: tmpfs, directory: /srv/data, fstype: tmpfs}
"""


def _held(node: Host) -> list[bool]:
    """Ask the kernel whether the node has the address and the mount."""
    return [
        f" {IP}/" in node.run(["ip", "-o", "address"]).stdout,
        " /srv/data " in node.run(["cat", "/proc/self/mounts"]).stdout,
    ]


def _kinds(cluster: Cluster, node: Host) -> list[str]:
    return [each["kind"] for each in cluster.status_of(node)["problems"]]


def _force(cluster: Cluster, node: Host, *words: str) -> None:
    def is_accepted() -> bool:
        return not cluster.ctl(node, *words, "--yes", check=False).returncode

    cluster.wait("no quorum", lambda: "no-quorum" in _kinds(cluster, node), TIMEOUT)
    cluster.wait(" ".join(words), is_accepted, TIMEOUT)


@pytest.mark.parametrize(
    "recovers",
    [False, pytest.param(True, marks=pytest.mark.long)],
    ids=["confirm-off", "recover"],
)
def test_split_brain_is_reported_and_ends_when_one_side_leaves(recovers) -> None:
    with lab(2) as built:
        cluster, (kept, other) = Cluster(built), built.nodes
        for node in built.nodes:
            (node.disk / "srv/data").mkdir()
        cluster.start_all()
        cluster.form()
        file = built.directory / "pair.yaml"
        file.write_text(ADDRESS + DATA)
        cluster.ctl(kept, "config", "apply", str(file), "--yes")
        other.cut_off()
        confirm = ("node", "confirm-off")
        forced = ("cluster", "recover") if recovers else (*confirm, other.name)
        _force(cluster, kept, *forced)
        _force(cluster, other, *confirm, kept.name)
        cluster.wait("two holders", lambda: all(_held(kept) + _held(other)), TIMEOUT)

        other.reconnect()

        cluster.wait(
            "both to report it",
            lambda: all("split-brain" in _kinds(cluster, e) for e in built.nodes),
            TIMEOUT,
        )
        file.write_text(ADDRESS)
        for node in built.nodes:
            check = cluster.ctl(node, "status", "--check", check=False)
            assert (check.returncode, "split brain" in check.stdout) == (2, True)
            assert "split brain" in cluster.log_of(node).read_text()
            applied = cluster.ctl(
                node, "config", "apply", str(file), "--yes", check=False
            )
            assert applied.returncode
            assert "split brain" in applied.stderr
            assert all(_held(node))
        health = cluster.ctl(other, "cluster", "health", "-o", "json", check=False)
        errors = [
            e for e in json.loads(health.stdout)["checks"] if e["verdict"] == "error"
        ]
        assert any("leave --override quorum" in each["next"] for each in errors)
        assert "TCP ports" not in health.stdout
        refused = cluster.ctl(other, "cluster", "leave", "--yes", check=False)
        assert "split brain" in refused.stderr

        cluster.ctl(other, "cluster", "leave", "--override", "quorum", "--yes")
        assert not any(_held(other))
        if not recovers:
            cluster.ctl(kept, "node", "remove", other.name, "--yes")
        cluster.wait(
            "the end of the report",
            lambda: "split-brain" not in _kinds(cluster, kept),
            TIMEOUT,
        )
        assert all(_held(kept))
        # Without a fence device, the file system would leave a warning.
        cluster.ctl(kept, "config", "apply", str(file), "--yes")
        cluster.ctl(other, "cluster", "join", cluster.token())

        def is_one_cluster() -> bool:
            found = [cluster.status_of(each) for each in built.nodes]
            return all(cluster.is_converged(e) and e["health"] == "OK" for e in found)

        cluster.wait("one healthy cluster", is_one_cluster, TIMEOUT)
        assert (_held(kept), _held(other)) == ([True, False], [False, False])
