"""Compare the run time of `clusterctl status` with `crm status` and `pcs status`.

Both clusters run on the same three hosts with the same number of resources. The tools
alternate, and each whole process is timed.
"""

import sys
import time
from pathlib import Path
from statistics import median

from scripts.lab.cluster import Cluster
from scripts.lab.host import LabError
from scripts.lab.topology import lab
from tests.bench.pacemaker import PROGRAMS, is_installed, start_pacemaker

RESOURCES = 6
ROUNDS = 20


def main() -> None:
    """Measure in turn and print the figures. Raises LabError."""
    if not is_installed():
        packages = "apt-get install --no-install-recommends pacemaker crmsh pcs"
        raise LabError(f"needs {', '.join(PROGRAMS)}; try: {packages}")
    with lab() as built:
        cluster = Cluster(built)
        cluster.start_all()
        cluster.form()
        cluster.apply(_configuration(built.directory))
        start_pacemaker(built, RESOURCES)
        tools = {
            "clusterctl status": [str(cluster.programs / "clusterctl"), "status"],
            "crm status": ["crm", "status"],
            "pcs status": ["pcs", "status"],
        }
        times: dict[str, list[float]] = {name: [] for name in tools}
        for _ in range(ROUNDS):
            for name, command in tools.items():
                began = time.perf_counter()
                built.nodes[0].run(command)
                times[name].append(time.perf_counter() - began)
    ours = median(times["clusterctl status"])
    for name, found in times.items():
        sys.stdout.write(
            f"{name:18} median {median(found) * 1000:5.0f} ms"
            f"  slowest {max(found) * 1000:5.0f} ms  {median(found) / ours:5.1f} x\n"
        )


def _configuration(directory: Path) -> Path:
    agents = [f"  r{n}: {{agent: clusterd:Dummy}}" for n in range(RESOURCES)]
    file = directory / "dummies.yaml"
    file.write_text("\n".join(["cluster: {name: demo}", "resources:", *agents, ""]))
    return file
