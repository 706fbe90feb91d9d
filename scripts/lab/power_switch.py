"""A power switch for the lab's hosts, and the fence agent that reaches it.

The agent runs inside a host and writes a line into a pipe; the switch, outside of all
hosts, does what it says. It has several ways to be asked (`feed`), each of which can
be broken: then it refuses everything.
"""

import contextlib
import os
import threading
from collections.abc import Callable
from pathlib import Path

from scripts.lab.cluster import Cluster
from scripts.lab.host import Host

AGENT = Path(__file__).with_name("fence_lab")
_DONE, _FAILED, _OFF = 0, 1, 2
"""Exit codes of a fence agent; the last only of `status`."""


class PowerSwitch:
    """Switches the nodes of a cluster, unless the feed that asks is in `broken`."""

    def __init__(self, cluster: Cluster) -> None:
        """Install the agent on all nodes and wait for orders."""
        self._cluster = cluster
        self.directory = cluster.lab.directory / "power"
        self.directory.mkdir()
        own = cluster.agents / "fence"
        own.mkdir()
        (own / AGENT.name).symlink_to(AGENT)
        self.broken: set[str] = set()
        self.log: list[tuple[str, str, str]] = []
        """Feed, action and node of everything that was to be switched."""
        self.on_cut: Callable[[str], None] = lambda _: None
        """Hears the name of a node whose power is about to be cut."""
        self.lock = threading.Lock()
        """While somebody holds it, nothing is switched."""
        requests = self.directory / "requests"
        os.mkfifo(requests)
        self._pipe = os.open(requests, os.O_RDWR)  # So that it never ends.
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def device(self, feed: str) -> dict[str, object]:
        """Return the resource of a configuration that asks by this feed."""
        nodes = " ".join(each.name for each in self._cluster.lab.nodes)
        params = {"switch": str(self.directory), "feed": feed, "pcmk_host_list": nodes}
        return {"agent": "fence:fence_lab", "params": params}

    def stop(self) -> None:
        """Switch nothing any more."""
        os.write(self._pipe, b"- end - -\n")
        self._thread.join()
        os.close(self._pipe)

    def _serve(self) -> None:
        with os.fdopen(os.dup(self._pipe)) as orders:
            for line in orders:
                feed, action, plug, answer = line.split()
                if action == "end":
                    return
                with self.lock:
                    code = self._switch(feed, action, plug)
                # Opened for reading too: else an agent that was killed would block us.
                with contextlib.suppress(OSError), Path(answer).open("r+b", 0) as pipe:
                    pipe.write(b"%d\n" % code)

    def _switch(self, feed: str, action: str, plug: str) -> int:
        if action in ("off", "on", "reboot"):
            self.log.append((feed, action, plug))
        if feed in self.broken:
            return _FAILED
        if action == "monitor":
            return _DONE
        node = self._cluster.lab.node(plug)
        if action == "status":
            return _DONE if node.is_up else _OFF
        if action in ("off", "reboot"):
            self.on_cut(node.name)
            node.power_cut()
        if action in ("on", "reboot"):
            self._boot(node)
        return _DONE

    def _boot(self, node: Host) -> None:
        if not node.is_up:
            node.boot()
            self._cluster.launch(node)
