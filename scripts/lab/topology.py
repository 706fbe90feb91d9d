"""The lab network: nodes and a client on a bridge in its own namespace."""

import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from scripts.lab.host import BOOT_SECONDS, Host, LabError
from scripts.lab.switch import Switch

NETWORK = "203.0.113"
SECOND_NETWORK = "198.51.100"
"""The subnet of the second link, which only nodes have."""
VIP = f"{NETWORK}.10"


class Lab:
    """The bridge, the nodes `n1`.., and the client `c`."""

    def __init__(self, directory: Path, nodes: int, *, has_two_links: bool) -> None:
        """Keep the hosts' disks and logs in `directory`."""
        self._has_two_links = has_two_links
        self.directory = directory
        self._switch: subprocess.Popen[bytes] | None = None
        self._count = nodes
        self.nodes: list[Host] = []
        self.client: Host | None = None
        self._others: list[Host] = []
        self._processes: list[subprocess.Popen[bytes]] = []

    def start(self) -> None:
        """Build the switch and boot every host."""
        self._switch = subprocess.Popen(
            ["unshare", "--net", "--", "sh", "-c", "exec sleep 100000"],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        self._wait_for_switch()
        self.switch = Switch(self._switch.pid)
        for words in (
            "ip link add br0 type bridge stp_state 0 forward_delay 0",
            "ip link set br0 up",
            "ip link add br1 type bridge stp_state 0 forward_delay 0",
            "ip link set br1 up",
        ):
            command = ["nsenter", "-t", str(self._switch.pid), "-n", *words.split()]
            subprocess.run(command, check=True, capture_output=True)
        for number in range(1, self._count + 1):
            host = self._host(f"n{number}", number)
            self.nodes.append(host)
            host.power_on()
        self.client = self._host("c", 100)
        self.client.power_on()

    def add_host(self, name: str) -> Host:
        """Boot a further host that is not one of `nodes`, such as a remote member."""
        host = self._host(name, self._count + len(self._others) + 1)
        self._others.append(host)
        host.power_on()
        return host

    def plug_in(self, port: str, pid: int) -> None:
        """Connect the network namespace of an external process as `eth0`."""
        assert self._switch is not None, "the switch has power"
        inside = ["nsenter", "-t", str(self._switch.pid), "-n", "ip", "link"]
        peer = ["type", "veth", "peer", "name", "eth0", "netns", str(pid)]
        subprocess.run([*inside, "add", port, *peer], check=True)
        subprocess.run([*inside, "set", port, "master", "br0", "up"], check=True)

    def spawn(self, command: list[str], log: Path) -> subprocess.Popen[bytes]:
        """Start a process outside all hosts, which ends with the lab."""
        with log.open("ab") as out:
            process = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=out,
                start_new_session=True,
            )
        self._processes.append(process)
        return process

    def destroy(self) -> None:
        """Kill all hosts, the switch and the spawned processes."""
        for process in self._processes:
            process.kill()
            process.wait()
        hosts = [*self.nodes, *self._others, *([self.client] if self.client else [])]
        for host in hosts:
            host.kill()
        if self._switch is not None:
            os.kill(self._switch.pid, signal.SIGKILL)
            self._switch.wait()
            self._switch = None

    def cleanup_command(self) -> str:
        """Return the shell command that destroys a lab that was kept."""
        hosts = [*self.nodes, *self._others, *([self.client] if self.client else [])]
        pids = [host.outer_pid for host in hosts if host.outer_pid is not None]
        pids += [each.pid for each in self._processes if each.poll() is None]
        if self._switch is not None:
            pids.append(self._switch.pid)
        return f"kill -9 {' '.join(map(str, pids))}; rm -r {self.directory}"

    def node(self, name: str) -> Host:
        """Return the node of that name."""
        return next(each for each in self.nodes if each.name == name)

    def alive(self) -> list[Host]:
        """Return the nodes that have power."""
        return [each for each in self.nodes if each.is_up]

    def _host(self, name: str, number: int) -> Host:
        assert self._switch is not None
        return Host(
            name=name,
            address=f"{NETWORK}.{100 + number}",
            disk=self.directory / name,
            switch_pid=self._switch.pid,
            number=number,
            second_address=(
                f"{SECOND_NETWORK}.{100 + number}"
                if self._has_two_links and number < 100
                else ""
            ),
        )

    def _wait_for_switch(self) -> None:
        assert self._switch is not None
        own = Path("/proc/self/ns/net").readlink()
        theirs = Path(f"/proc/{self._switch.pid}/ns/net")
        deadline = time.monotonic() + BOOT_SECONDS
        while time.monotonic() < deadline:
            if self._switch.poll() is not None:
                break
            with contextlib.suppress(OSError):
                if theirs.readlink() != own:
                    return
            time.sleep(0.002)  # There is no notification for this.
        raise LabError("no network namespace: root or a user namespace is needed")


@contextlib.contextmanager
def lab(
    nodes: int = 3, *, keep: bool = False, has_two_links: bool = False
) -> Iterator[Lab]:
    """Yield a running lab, and destroy it on exit unless `keep` is set."""
    directory = Path(tempfile.mkdtemp(prefix="clusterd-lab-"))
    built = Lab(directory, nodes, has_two_links=has_two_links)
    kept = False
    try:
        built.start()
        yield built
        kept = keep
    finally:
        if not kept:
            built.destroy()
            shutil.rmtree(directory, ignore_errors=True)
