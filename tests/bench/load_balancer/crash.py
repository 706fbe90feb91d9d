"""Compare the outage after a fault of the holder's HAProxy with that of a power cut."""

import shutil
from collections.abc import Iterator
from dataclasses import replace
from statistics import median

from scripts.lab.cluster import ROOT, Cluster
from scripts.lab.demo.faults import BY_NAME
from scripts.lab.demo.trial import run_trial
from scripts.lab.host import LabError
from scripts.lab.progress import Screen
from scripts.lab.testbed import BALANCER, CONTROL_PLANE, bootstrapped_cluster, observed
from scripts.lab.topology import VIP
from tests.lab.proxy_faults import suspend_proxy, suspend_worker

_KILLED, _POWER_CUT = BY_NAME["haproxy-killed"], "power cut"
FAULTS = {
    _POWER_CUT: BY_NAME["power-cut-vip"],
    "HAProxy killed": _KILLED,
    "HAProxy suspended": replace(
        _KILLED, title="HAProxy suspended", inject=lambda _, node: suspend_proxy(node)
    ),
    "worker suspended": replace(
        _KILLED, title="worker suspended", inject=lambda _, node: suspend_worker(node)
    ),
}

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
    """Yield the outages with a declared load balancer and a hand-written one."""
    yield f"Outage in seconds, median of {times} [min..max], and ratio to a power cut"
    screen = Screen((), on_stderr=True)
    for name, text in (
        ("declared", CONTROL_PLANE.read_text()),
        ("hand-written", HAND_WRITTEN),
    ):
        outages: dict[str, list[float]] = {title: [] for title in FAULTS}
        with bootstrapped_cluster(screen, keep=False, timing="default") as cluster:
            _configure(cluster, text)
            with observed(cluster, screen) as testbed:
                for title in [*FAULTS] * times:
                    trial = run_trial(testbed, FAULTS[title])
                    if trial.error:
                        raise LabError(trial.error)
                    outages[title].append(trial.outage_s)
        for title, all_ in outages.items():
            ratio = median(all_) / median(outages[_POWER_CUT])
            yield (
                f"  {name:13} {title:18} {median(all_):6.3f}"
                f" [{min(all_):.3f}..{max(all_):.3f}] {ratio:5.2f}"
            )


def _configure(cluster: Cluster, text: str) -> None:
    for node in cluster.lab.nodes:
        shutil.copy(ROOT / "examples/haproxy.cfg", node.disk / "etc/manual.cfg")
    file = cluster.lab.directory / "bench.yaml"
    file.write_text(text)
    cluster.apply(file)
