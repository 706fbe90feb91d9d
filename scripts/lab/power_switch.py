"""A power switch for the lab's hosts, controlled by the `fence_lab` agent.

The agent writes a request to a FIFO, and the switch executes it outside all hosts. Each
fence device uses its own feed; a broken feed fails every request.
"""

import contextlib
import os
import threading
from collections.abc import Callable, Sequence
from pathlib import Path

from scripts.lab.cluster import Cluster
from scripts.lab.host import Host

AGENT = Path(__file__).with_name("fence_lab")
DONE, FAILED, OFF = 0, 1, 2
"""Exit codes of a fence agent; the last only of `status`."""


class FenceServer:
    """Passes the requests of `fence_lab` to a function that returns the exit code."""

    def __init__(self, directory: Path, switch: Callable[[str, str, str], int]) -> None:
        """Create `directory`, and call `switch` with feed, action and node."""
        self.directory = directory
        self._execute = switch
        self.lock = threading.Lock()
        """Hold this to delay all power requests."""
        directory.mkdir()
        requests = directory / "requests"
        os.mkfifo(requests)
        self._pipe = os.open(requests, os.O_RDWR)  # O_RDWR avoids EOF between writers.
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """Stop serving requests."""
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
                    code = self._execute(feed, action, plug)
                # A host may have the directory mounted at another path.
                reply = self.directory / Path(answer).name
                # Open read-write, so that a killed agent cannot block the switch.
                with contextlib.suppress(OSError), reply.open("r+b", 0) as pipe:
                    pipe.write(b"%d\n" % code)


class PowerSwitch(FenceServer):
    """Executes fence requests, except those from the feeds in `broken`."""

    def __init__(self, cluster: Cluster) -> None:
        """Install the fence agent on all nodes and start serving requests."""
        self._cluster = cluster
        own = cluster.agents / "fence"
        own.mkdir()
        (own / AGENT.name).symlink_to(AGENT)
        self.broken: set[str] = set()
        self.log: list[tuple[str, str, str]] = []
        """Feed, action and node of every power request."""
        self.on_cut: Callable[[str], None] = lambda _: None
        """Called with a node's name just before its power is cut."""
        super().__init__(cluster.lab.directory / "power", self._switch)

    def device(self, feed: str, targets: Sequence[str] = ()) -> dict[str, object]:
        """Return the configuration of a fence device, by default for all nodes."""
        nodes = " ".join(targets or (each.name for each in self._cluster.lab.nodes))
        params = {"switch": str(self.directory), "feed": feed, "pcmk_host_list": nodes}
        return {"agent": "fence:fence_lab", "params": params}

    def _switch(self, feed: str, action: str, plug: str) -> int:
        if action in ("off", "on", "reboot"):
            self.log.append((feed, action, plug))
        if feed in self.broken:
            return FAILED
        if action == "monitor":
            return DONE
        node = self._cluster.lab.node(plug)
        if action == "status":
            return DONE if node.is_up else OFF
        if action in ("off", "reboot"):
            self.on_cut(node.name)
            node.power_off()
        if action in ("on", "reboot"):
            self._boot(node)
        return DONE

    def _boot(self, node: Host) -> None:
        if not node.is_up:
            node.power_on()
            self._cluster.launch(node)
