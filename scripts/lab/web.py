"""Run `clusterd-web` for a lab node, where the machine's own browser reaches it."""

import json
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from clusterd.daemon.paths import Paths
from scripts.lab.cluster import Cluster
from scripts.lab.host import Host, LabError
from scripts.lab.waiting import wait_until


@dataclass(frozen=True, slots=True, kw_only=True)
class WebProcess:
    """A running web process; it is killed with the lab."""

    url: str
    process: subprocess.Popen[bytes]


def web_socket(node: Host) -> Path:
    """Return the path of a node's web socket from outside, until it reboots."""
    return Path(f"/proc/{node.pid}/root{Paths().web_socket}")


def start_web(cluster: Cluster, node: Host) -> WebProcess:
    """Serve `node` on a free port of the machine's loopback address."""
    log = cluster.lab.directory / f"{node.name}-web.log"
    log.write_text("")
    options = ["--listen", "127.0.0.1:0", "--socket", str(web_socket(node))]
    process = cluster.lab.spawn([sys.executable, "-m", "clusterd.web", *options], log)

    def urls() -> list[str]:
        if process.poll() is not None:
            raise LabError(f"clusterd-web does not start:\n{log.read_text()}")
        return re.findall(r"listening on (\S+)\n", log.read_text())

    wait_until("clusterd-web", lambda: bool(urls()), logs=[log], error=LabError)
    return WebProcess(url=urls()[0], process=process)


def login_link(cluster: Cluster, node: Host, url: str) -> str:
    """Return a link that logs one browser in within an hour."""
    done = cluster.ctl(node, "ui", "--url", url, "--valid-for", "1h", "-o", "json")
    return str(json.loads(done.stdout)["url"])
