"""Measure the client's outage when HAProxy is killed on the node with the address."""

import shutil
from collections.abc import Iterator
from statistics import median

from scripts.lab.cluster import ROOT, Cluster
from scripts.lab.demo.faults import BY_NAME
from scripts.lab.demo.trial import run_trial
from scripts.lab.host import LabError
from scripts.lab.progress import Screen
from scripts.lab.testbed import BALANCER, CONTROL_PLANE, bootstrapped_cluster, observed
from scripts.lab.topology import VIP

HAND_WRITTEN = f"""\
resources:
  {BALANCER}:
    agent: clusterd:VIP
    params: {{ip: {VIP}, prefix: 24, nic: eth0}}
  haproxy:
    agent: clusterd:HAProxy
    params: {{config: /etc/haproxy/manual.cfg}}
  api:
    agent: clusterd:ApiService
    params:
      command: python3 /srv/api/server.py --port 8080
      url: http://127.0.0.1:8080/health
clones:
  haproxy-clone: {{resource: haproxy}}
  api-clone: {{resource: api}}
constraints:
  colocation:
    - {{resource: {BALANCER}, with: haproxy-clone, score: mandatory}}
"""


def measure(times: int) -> Iterator[str]:
    """Yield the outage with a declared load balancer and a hand-written one."""
    yield f"HAProxy killed: outage in seconds, median of {times}"
    screen = Screen((), on_stderr=True)
    for name, text in (
        ("declared", CONTROL_PLANE.read_text()),
        ("hand-written", HAND_WRITTEN),
    ):
        with bootstrapped_cluster(screen, keep=False, timing="fast") as cluster:
            _configure(cluster, text)
            with observed(cluster, screen) as testbed:
                fault = BY_NAME["haproxy-killed"]
                trials = [run_trial(testbed, fault) for _ in range(times)]
        if errors := [each.error for each in trials if each.error]:
            raise LabError(errors[0])
        all_ = [each.outage_s for each in trials]
        yield f"  {name:13} {median(all_):5.3f} [{min(all_):.3f}..{max(all_):.3f}]"


def _configure(cluster: Cluster, text: str) -> None:
    for node in cluster.lab.nodes:
        shutil.copy(ROOT / "examples/haproxy.cfg", node.disk / "etc/manual.cfg")
    file = cluster.lab.directory / "bench.yaml"
    file.write_text(text)
    cluster.apply(file)
