"""A lab host: its own network, mount, PID, UTS and IPC namespaces, and a disk.

PID 1 is an idle shell. A power cut removes the switch port before it kills PID 1,
because killing alone would send TCP resets and shorten every outage. Only the `disk`
directory survives.
"""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Protocol

from scripts.lab.waiting import wait_until

BOOT_SECONDS = 5.0

_INIT = r"""
set -e
mount --make-rprivate /
mount -t tmpfs tmpfs /run -o mode=755,nodev,noexec,nosuid  # As on Debian.
mkdir -p /run/lock
mkdir -p "$DISK/lib" "$DISK/etc" "$DISK/srv"
if [ ! -d /var/lib/clusterd ]; then
    # The root file system is the machine's: nothing new may appear on it. What
    # is in /var/lib stays reachable, in case Python or this tree live there.
    mkdir /run/real-var-lib
    mount --rbind /var/lib /run/real-var-lib
    mount -t tmpfs tmpfs /var/lib
    ln -s /run/real-var-lib/* /var/lib/
fi
if [ -n "$KEEP_IN_SRV" ]; then
    # The disk is about to cover /srv, where this tree or its Python lives.
    mkdir /run/real-srv
    mount --rbind /srv /run/real-srv
    for name in $KEEP_IN_SRV; do ln -sfn "/run/real-srv/$name" "$DISK/srv/$name"; done
fi
for pair in lib:/var/lib/clusterd etc:/etc/haproxy srv:/srv; do
    target="${pair#*:}"
    [ -d "$target" ] || mkdir -p "$target"
    mount --bind "$DISK/${pair%%:*}" "$target"
done
hostname "$NAME"
ip link set lo up
echo 1 > /proc/sys/net/ipv4/ip_nonlocal_bind || true
echo ready > "$DISK/booted"
while :; do sleep 1000 & wait $! || true; done
"""


class LabError(Exception):
    """A lab operation failed or timed out."""


class Machine(Protocol):
    """What this module's hosts and those of `rack.py` have in common."""

    name: str
    address: str
    pid: int | None
    """Process 1 as seen from outside; None without power."""

    @property
    def is_up(self) -> bool:
        """Tell whether the host has power."""
        return self.pid is not None

    @property
    def port(self) -> str:
        """The name of its port on the switch."""

    def path(self, inside: str) -> Path:
        """Return the path by which a file of the running host is reached."""
        return Path(f"/proc/{self.pid}/root{inside}")

    def nsenter_command(self) -> list[str]:
        """Return the command prefix that enters the host."""

    def power_on(self) -> None:
        """Boot from the host's disk, and connect it to the switch."""

    def power_off(self) -> None:
        """Cut the power: no packet leaves the host, and only its disk survives."""

    def cut_off(self) -> None:
        """Drop all frames at the switch; the carrier stays up."""

    def reconnect(self) -> None:
        """End `cut_off`."""

    def pull_cable(self) -> None:
        """Take the link down; the host loses carrier immediately."""

    def plug_cable(self) -> None:
        """End `pull_cable`."""


@dataclass
class Host(Machine):
    """One host. `switch_pid` is a process in the bridge's network namespace."""

    name: str
    address: str
    disk: Path
    switch_pid: int
    number: int
    second_address: str = ""
    """The address of `eth1`, on a second switch; empty if there is none."""
    pid: int | None = None
    _outer: subprocess.Popen[bytes] | None = None
    _children: list[subprocess.Popen[bytes]] = field(default_factory=list)

    @property
    def outer_pid(self) -> int | None:
        """The PID, outside the host, whose exit kills the host."""
        return None if self._outer is None else self._outer.pid

    @property
    def port(self) -> str:
        """The name of its port on the switch."""
        return f"p{self.number}"

    @property
    def _second_port(self) -> str:
        return f"q{self.number}"

    def power_on(self) -> None:
        """Start the host and connect it to the switch."""
        self.disk.mkdir(parents=True, exist_ok=True)
        booted = self.disk / "booted"
        booted.unlink(missing_ok=True)
        self._outer = subprocess.Popen(
            [
                *("unshare", "--fork", "--kill-child=SIGKILL", "--pid", "--mount-proc"),
                *("--mount", "--net", "--uts", "--ipc"),
                *("sh", "-c", _INIT),
            ],
            env={
                **os.environ,
                "DISK": str(self.disk),
                "NAME": self.name,
                "KEEP_IN_SRV": " ".join(_needed_in_srv()),
            },
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        deadline = time.monotonic() + BOOT_SECONDS
        while not booted.exists():
            if self._outer.poll() is not None or time.monotonic() > deadline:
                raise LabError(f"{self.name} did not boot; are namespaces permitted?")
            time.sleep(0.005)  # There is no notification for this.
        self.pid = _first_child(self._outer.pid)
        self._wire()

    def _wire(self) -> None:
        # Create the veth pairs in the switch's namespace, not in the machine's.
        self._plug_in(self.port, "eth0", self.address, "br0")
        if self.second_address:
            self._plug_in(self._second_port, "eth1", self.second_address, "br1")

    def add_second_link(self, address: str) -> None:
        """Connect `eth1` of a running host; a cluster that exists does not use it."""
        self.second_address = address
        self._plug_in(self._second_port, "eth1", address, "br1")

    def _plug_in(self, port: str, nic: str, address: str, bridge: str) -> None:
        peer = ("peer", "name", nic, "netns", str(self.pid))
        self._on_switch("add", port, "type", "veth", *peer)
        inside = f"ip link set {nic} up && ip addr add {address}/24 dev {nic}"
        self.run(["sh", "-c", inside])
        self._on_switch("set", port, "master", bridge)
        self._on_switch("set", port, "up")

    def power_off(self) -> None:
        """Remove the switch ports, then kill all processes and wait for their exit."""
        if self.pid is None:
            return
        self._on_switch("del", self.port)
        if self.second_address:
            self._on_switch("del", self._second_port)
        try:
            # While it is open, no new namespace can get the same inode number.
            namespace = Path(f"/proc/{self.pid}/ns/pid").open("rb")  # noqa: SIM115  # Closed below.
        except FileNotFoundError:  # The host has shut itself down.
            self.pid = None
            self.kill()
            return
        with namespace:
            self.kill()
            # The kernel kills the other processes only when PID 1 exits.
            wait_until(
                f"the exit of all processes of {self.name}",
                lambda: not _has_processes(namespace.fileno()),
                error=LabError,
            )

    def kill(self) -> None:
        """Kill every process of the host and keep its disk."""
        if self.pid is not None:
            os.kill(self.pid, signal.SIGKILL)
            self.pid = None
        if self._outer is not None:
            self._outer.kill()  # unshare kills its child.
            self._outer.wait()
            self._outer = None
        for child in self._children:
            child.kill()  # A stopped child leaves its `nsenter` stopped too.
            child.wait()
        self._children.clear()

    def pull_cable(self, *, second: bool = False) -> None:
        """Take the link down; the host loses carrier immediately."""
        self._on_switch("set", self._second_port if second else self.port, "down")

    def plug_cable(self, *, second: bool = False) -> None:
        """Bring the link up again."""
        self._on_switch("set", self._second_port if second else self.port, "up")

    def cut_off(self, *, second: bool = False) -> None:
        """Drop all packets at the switch, without loss of carrier."""
        self._bridge_state("0", self._second_port if second else self.port)

    def reconnect(self, *, second: bool = False) -> None:
        """Let the switch forward again."""
        self._bridge_state("3", self._second_port if second else self.port)

    def run(
        self, command: Sequence[str], *, check: bool = True, timeout: float = 30.0
    ) -> subprocess.CompletedProcess[str]:
        """Run a command in the host and capture its output."""
        done = subprocess.run(
            [*self.nsenter_command(), *command],
            capture_output=True,
            text=True,
            timeout=timeout,
            stdin=subprocess.DEVNULL,
            check=False,
        )
        if check and done.returncode:
            words = " ".join(command)
            raise LabError(f"{self.name}: {words}: {done.stderr or done.stdout}")
        return done

    def spawn(self, command: Sequence[str], log: Path) -> subprocess.Popen[bytes]:
        """Start a background process in the host, appending its output to `log`."""
        with log.open("ab") as out:
            child = subprocess.Popen(
                [*self.nsenter_command(), *command],
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=out,
                start_new_session=True,
            )
        self._children.append(child)
        return child

    def nsenter_command(self) -> list[str]:
        """Return the command prefix that enters the host's namespaces."""
        if self.pid is None:
            raise LabError(f"{self.name} has no power")
        namespaces = ("--mount", "--net", "--uts", "--ipc", "--pid")
        return ["nsenter", "--target", str(self.pid), *namespaces, "--wd=/"]

    def pids(self, pattern: str) -> list[int]:
        """Return the pids (as seen inside) whose command line matches `pattern`."""
        found = self.run(["pgrep", "-f", pattern], check=False)
        return [int(word) for word in found.stdout.split()]

    def send_signal(self, number: signal.Signals, pattern: str) -> None:
        """Signal all processes that match `pattern`; at least one must match.

        A process that exits between the match and the signal is not an error.
        """
        pids = self.pids(pattern)
        if not pids:
            raise LabError(f"no process matches `{pattern}` on {self.name}")
        words = ["kill", f"-{number.name}", *map(str, pids)]
        self.run(words, check=False)

    def _on_switch(self, verb: str, port: str, *rest: str) -> None:
        run_in_network(self.switch_pid, "ip", "link", verb, port, *rest)

    def _bridge_state(self, state: str, port: str) -> None:
        command = ("bridge", "link", "set", "dev", port, "state", state)
        run_in_network(self.switch_pid, *command)


def _needed_in_srv() -> set[str]:
    """Return the entries of /srv that hold this checkout or its Python."""
    paths = (Path(__file__).resolve(), Path(sys.prefix), Path(sys.base_prefix))
    return {path.parts[2] for path in paths if path.parent.is_relative_to("/srv")}


def _has_processes(namespace_fd: int) -> bool:
    """Tell whether a PID namespace has a process that has not exited."""
    namespace = os.fstat(namespace_fd)
    for pid in filter(str.isdigit, (each.name for each in Path("/proc").iterdir())):
        with suppress(OSError):
            if os.path.samestat(Path(f"/proc/{pid}/ns/pid").stat(), namespace):
                Path(f"/proc/{pid}/exe").readlink()  # A zombie has none.
                return True
    return False


def _first_child(pid: int) -> int:
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    if not children:
        raise LabError("PID 1 of a lab host has exited")
    return int(children[0])


def run_in_network(pid: int, *words: str) -> None:
    """Run a command in the network namespace of a process. Raises LabError."""
    _call("nsenter", "--target", str(pid), "--net", *words)


def _call(*words: str) -> None:
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    if done.returncode:
        raise LabError(f"{' '.join(words)}: {done.stderr.strip()}")
