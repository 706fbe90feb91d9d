"""The packaged alert rules in Prometheus: with real daemons, and in `promtool`."""

import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

import pytest
import yaml

from tests.loopback import reserve_port
from tests.process.local_daemon import ROOT, machines
from tests.process.remote_cluster import request
from tests.process.small_disk import SmallDiskDaemon

pytestmark = [
    pytest.mark.process,
    pytest.mark.skipif(not shutil.which("promtool"), reason="needs Prometheus"),
]

RULES = ROOT / "packaging/prometheus/clusterd.rules.yaml"
BY_KIND = {e["alert"] for e in yaml.safe_load(RULES.read_text())["groups"][1]["rules"]}
JOB = "demo"
"""Not `clusterd...`, so that the rules must recognize the daemons by their metrics."""
CONFIGURATION = """\
cluster: {name: demo}
resources:
  db: {agent: "test:Unrated"}
clones:
  dbs: {resource: db, promotable: true, meta: {target-role: %s}}
"""
UNRATED = """\
case $1 in
meta-data) cat <<END
<resource-agent name="Unrated"><version>1.1</version><parameters/><actions>
$(printf '<action name="%s" timeout="10s"/>' start stop promote demote)
<action name="monitor" timeout="4s" interval="1s"/>
</actions></resource-agent>
END
;;
start) touch STATE ;;
stop) rm -f STATE ;;
monitor) test -e STATE || exit 7 ;;
esac
"""
"""An agent that never sets a promotion score."""


class ScrapedDaemon(SmallDiskDaemon):
    """A daemon with a metrics port."""

    def __init__(self, directory: Path, name: str) -> None:
        super().__init__(directory, name)
        self.metrics = f"127.0.0.1:{reserve_port()}"

    def launch(self, *more: str, run: str = "run") -> subprocess.Popen[bytes]:
        return super().launch("--metrics", self.metrics, *more, run=run)


class Prometheus:
    """A server that scrapes `nodes`. Every `for` of the rules is one second."""

    def __init__(self, directory: Path, nodes: list[ScrapedDaemon]) -> None:
        self.nodes = nodes
        self._address = f"127.0.0.1:{reserve_port()}"
        directory.mkdir()
        rules = re.sub(r"(?m)^( +for:) \w+$", r"\1 1s", RULES.read_text())
        rules = re.sub(r"(?m)^( +interval:) \w+$", r"\1 500ms", rules)
        (directory / "rules.yaml").write_text(rules)
        targets = [{"targets": [each.metrics for each in nodes]}]
        settings = {
            "global": {"scrape_interval": "1s"},
            "rule_files": ["rules.yaml"],
            "scrape_configs": [{"job_name": JOB, "static_configs": targets}],
        }
        (directory / "prometheus.yml").write_text(yaml.safe_dump(settings))
        options = ["--config.file=prometheus.yml", "--storage.tsdb.path=data"]
        with (directory / "log").open("wb") as log:
            self.process = subprocess.Popen(
                ["prometheus", *options, f"--web.listen-address={self._address}"],
                cwd=directory,
                stdout=log,
                stderr=log,
            )

    def _get(self, path: str):
        opener = build_opener(ProxyHandler({}))
        with opener.open(f"http://{self._address}/api/v1/{path}", timeout=10) as page:
            return json.load(page)["data"]

    def scraped(self) -> int:
        """Return the number of daemons that the rules know to be up."""
        try:
            found = self._get("query?query=clusterd:up")["result"]
        except OSError:  # It is still starting.
            return 0
        return sum(each["value"][1] == "1" for each in found)

    def firing(self) -> set[str]:
        """Return the firing alerts as `NAME KIND SUBJECT`."""
        keys = ("alertname", "kind", "subject")
        return {
            " ".join(each["labels"][key] for key in keys if key in each["labels"])
            for each in self._get("alerts")["alerts"]
            if each["state"] == "firing"
        }

    def wait_for(self, *alerts: str) -> None:
        """Wait until exactly these alerts of the first group are firing."""
        try:
            wanted = set(alerts)
            self.nodes[0].wait(f"{alerts}", lambda: self.firing() - BY_KIND == wanted)
        except Exception as error:
            error.add_note(f"firing: {self.firing()}")
            raise


@pytest.fixture(scope="module")
def server() -> Iterator[Prometheus]:
    with machines("n1", "n2", "n3", kind=ScrapedDaemon) as nodes:
        first, *others = nodes
        found = Prometheus(first.directory.parent / "prometheus", nodes)
        try:
            first.bootstrap()
            for each in others:
                assert each.join(first.token()).returncode == 0
            first.wait("three targets", lambda: found.scraped() == len(nodes))
            yield found
        finally:
            found.process.kill()
            found.process.wait()


@pytest.fixture
def prometheus(server: Prometheus) -> Prometheus:
    """Return the server once the cluster is healthy and no alert is firing."""
    first = server.nodes[0]
    first.wait("health", lambda: request(first, "status")["health"] == "OK")
    server.wait_for()
    return server


@pytest.mark.variation
@pytest.mark.untimed
def test_rules_pass_their_unit_tests():
    cases = Path(__file__).with_name("alert_rules.test.yaml")

    done = subprocess.run(
        ["promtool", "test", "rules", cases],
        capture_output=True,
        text=True,
        check=False,
    )

    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.variation
def test_full_disk_alerts_until_there_is_space(prometheus):
    node = prometheus.nodes[1]

    node.fill()
    prometheus.wait_for("ClusterError disk-full node n2")
    kinds = [[e["kind"] for e in n.status()["problems"]] for n in prometheus.nodes]
    node.free()

    assert kinds == [["disk-full"]] * 3


@pytest.mark.variation
def test_clone_without_a_promoted_instance_alerts(prometheus):
    first = prometheus.nodes[0]
    for each in prometheus.nodes:
        each.agent("Unrated", UNRATED.replace("STATE", str(each.directory / "db")))

    applied = first.apply(CONFIGURATION % "started")
    assert applied.returncode == 0, applied.stderr
    prometheus.wait_for("ClusterFailed", "ClusterError resource-not-promoted dbs")
    status = first.status()
    first.apply(CONFIGURATION % "stopped")

    assert (status["health"], status["resources"][0]["running"]) == ("FAILED", 3)


def test_lost_node_alerts_and_so_does_the_loss_of_all_nodes(prometheus):
    *rest, last = prometheus.nodes

    last.end()
    prometheus.wait_for("ClusterError node-down node n3", "ClusterDaemonUnreachable")
    rest[0].wait("its own alert", lambda: "ClusterNodeOffline" in prometheus.firing())
    for each in rest:
        each.end()
    prometheus.wait_for("ClusterUnreachable")

    assert prometheus.scraped() == 0
