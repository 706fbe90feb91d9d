"""Hosts that boot systemd from a persistent disk, with a switch and watchdogs.

One idle process owns the network namespace of the switch and a mount namespace with
a tmpfs for the disks, so neither appears on this machine. `boot.sh` isolates a host.
"""

import contextlib
import os
import select
import signal
import subprocess
import threading
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from secrets import token_hex
from typing import Self

from scripts.lab.host import LabError, Machine
from scripts.lab.switch import Switch
from scripts.lab.waiting import wait_until

NETWORK = "203.0.113"
NETWORK6 = "2001:db8:"
BOOT_SCRIPT = Path(__file__).with_name("boot.sh")
SYSTEM_BUS = "/run/dbus/system_bus_socket"
STOP_WITHOUT_DRAIN = """\
mkdir -p /run/systemd/system/clusterd.service.d
printf '[Service]\\nExecStop=\\n' >/run/systemd/system/clusterd.service.d/no-drain.conf
systemctl daemon-reload && systemctl stop clusterd
"""
"""A script that ends the daemon while its node holds resources."""
_JOIN_CGROUP = ("sh", "-c", 'mkdir -p "$0" && echo $$ >"$0/cgroup.procs" && exec "$@"')
_ENVIRONMENT = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root"}


def call(*command: object, timeout: float = 60.0) -> str:
    """Run a command and return its output. Raises LabError if it fails."""
    done = subprocess.run(
        list(map(str, command)),
        env=_ENVIRONMENT,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=timeout,
        check=False,
    )
    if done.returncode:
        line = " ".join(map(str, command))
        raise LabError(f"{line}: exit {done.returncode}: {done.stderr}{done.stdout}")
    return done.stdout


def cgroup2_root() -> Path | None:
    """Return the mount point of the unified cgroup hierarchy, or None."""
    mounts = map(str.split, Path("/proc/mounts").read_text().splitlines())
    return next((Path(each[1]) for each in mounts if each[2] == "cgroup2"), None)


class System:
    """One boot of systemd in new namespaces, on an overlay of `root`.

    `disk` keeps the changes. The host sees the `read_only` directories at their own
    paths, and the values of `writable` at its keys. Until `start`, process 1 waits, so
    that the caller can connect its network. `pid` is that process as seen from outside.
    """

    def __init__(
        self,
        name: str,
        *,
        disk: Path,
        cgroup: Path,
        root: Path = Path("/"),
        read_only: Sequence[Path | str] = (),
        writable: Mapping[str, Path],
        devices: Sequence[str] = (),
        prefix: Sequence[str] = (),
    ) -> None:
        self._cgroup = cgroup
        mounts = [
            *(("ro", each, each) for each in read_only),
            *(("rw", source, target) for target, source in writable.items()),
        ]
        # The host has its own /usr, which is the prefix of Debian's Python.
        mounts = [each for each in mounts if str(each[-1]) != "/usr"]
        # `unshare` stays outside of the cgroup that the host takes for its root.
        self._unshare = subprocess.Popen(
            [
                *prefix,
                *("unshare", "--pid", "--fork", "--kill-child"),
                *(*_JOIN_CGROUP, cgroup / "root"),
                *("unshare", "--mount", "--net", "--uts", "--ipc", "--cgroup"),
                *("sh", "-eu", BOOT_SCRIPT, name, root, disk, " ".join(devices)),
                *(str(word) for mount in mounts for word in mount),
            ],
            env=_ENVIRONMENT,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        assert self._unshare.stdout is not None
        output: list[str] = []
        while (line := self._unshare.stdout.readline()) != "ready\n":
            if not line:
                self._unshare.communicate()
                _remove_cgroup(cgroup)
                raise LabError(f"{name} does not boot: {''.join(output)}")
            output.append(line)
        outer = self._unshare.pid
        self.pid = int(Path(f"/proc/{outer}/task/{outer}/children").read_text())

    @property
    def has_ended(self) -> bool:
        """Whether it has shut down, for a reboot or for good."""
        return self._unshare.poll() is not None

    def start(self) -> None:
        """Execute systemd. Raises LabError if reboot(2) there would reach us."""
        if Path(f"/proc/{self.pid}/ns/pid").samefile("/proc/self/ns/pid"):
            raise LabError("the host has no PID namespace of its own")
        assert self._unshare.stdin is not None
        self._unshare.stdin.write("\n")
        self._unshare.stdin.flush()

    def kill(self) -> None:
        """Kill all its processes, and remove its cgroup."""
        if not self.has_ended:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, signal.SIGKILL)
        _remove_cgroup(self._cgroup)
        self._unshare.communicate()


class Rack:
    """The switch and the hosts `n1`, `n2`, ...

    Every host mounts `shared` at /lab. On its first boot it copies `shared/image` over
    its root and runs `shared/install`.
    """

    def __init__(
        self, directory: Path, *, hosts: int, read_only: Sequence[Path | str] = ()
    ) -> None:
        self.directory = directory
        self.shared = directory / "shared"
        self.read_only = read_only
        self.devices: list[str] = []
        if (root := cgroup2_root()) is None:
            raise LabError("hosts with systemd need cgroup v2")
        # Not the process ID: runs in different PID namespaces have the same one.
        self.cgroup = root / f"clusterd-rack-{token_hex(4)}-{directory.name}"
        self.hosts = [Host(self, number) for number in range(1, hosts + 1)]
        self._cleanup = contextlib.ExitStack()

    def __enter__(self) -> Self:
        """Create the switch; the hosts stay without power."""
        with contextlib.ExitStack() as cleanup:
            for name in ("image", "hosts", "watchdog"):
                (self.shared / name).mkdir(parents=True)
            disks = self.directory / "disks"
            disks.mkdir()
            script = (
                'mount -t tmpfs disks "$0" && ip link add br0 type bridge && '
                # Otherwise it has the address of a port, and changes with a reboot.
                "ip link set br0 address 02:00:00:00:ff:ff && "
                "ip link set br0 up && echo ready && read _"
            )
            self._switch = cleanup.enter_context(
                subprocess.Popen(
                    ["unshare", "--net", "--mount", "sh", "-c", script, disks],
                    env=_ENVIRONMENT,
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                )
            )
            assert self._switch.stdout is not None
            if not self._switch.stdout.readline():
                raise LabError("cannot create the switch: root is required")
            self.switch = Switch(self._switch.pid)
            self.cgroup.mkdir()
            cleanup.callback(_remove_cgroup, self.cgroup)
            for host in self.hosts:
                cleanup.callback(host.close)
            self._cleanup = cleanup.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        """Switch off the hosts and remove everything but their journals."""
        self._cleanup.close()

    @property
    def switch_pid(self) -> int:
        """A process in the namespaces of the switch."""
        return self._switch.pid

    @property
    def on_switch(self) -> tuple[str, ...]:
        """The command prefix that enters the namespaces of the switch."""
        return ("nsenter", f"--target={self._switch.pid}", "--net", "--mount")

    def add_loop_device(self) -> str:
        """Return a loop device with ext4 that hosts see from their next boot on."""
        image = self.directory / f"loop{len(self.devices)}.img"
        call("mkfs.ext4", "-q", "-F", image, "8M")
        device = call("losetup", "--find", "--show", image).strip()
        # Detaching an open device defers it to the last close, even if we are killed.
        self._cleanup.callback(os.close, os.open(device, os.O_RDONLY))
        call("losetup", "--detach", device)
        image.unlink()
        self.devices.append(device)
        return device


class Host(Machine):
    """A machine that boots again after a reboot, a self-reset or a watchdog reset.

    `pid` is its systemd as seen from outside, None without power. `resets` has the
    cause of every boot but those of `power_on`. Its disk is an overlay of `root`.
    """

    def __init__(self, rack: Rack, number: int) -> None:
        self.name = f"n{number}"
        self.address = f"{NETWORK}.{100 + number}"
        self.mac = f"02:00:00:00:00:{number:02x}"
        self.pid: int | None = None
        self.resets: list[str] = []
        self.root = Path("/")
        self.watchdog_timeout: float | None = None
        self._rack = rack
        self._number = number
        self._cgroup = rack.cgroup / self.name
        self._pid_file = rack.shared / "hosts" / self.name
        self._is_cut_off = False
        self._is_unplugged = False
        self._lock = threading.RLock()
        self._closed = threading.Event()
        self._system: System | None = None
        self._supervisor: threading.Thread | None = None
        self._watchdog_deadline: float | None = None

    @property
    def port(self) -> str:
        """The name of its port on the switch."""
        return self.name

    def power_on(self) -> None:
        """Boot; return when systemd has been executed."""
        with self._lock:
            if self._supervisor is None:
                pipe = self._rack.shared / "watchdog" / self.name
                os.mkfifo(pipe)
                self._watchdog = os.open(pipe, os.O_RDWR | os.O_NONBLOCK)
                self._supervisor = threading.Thread(target=self._supervise, daemon=True)
                self._supervisor.start()
            if self._system is None:
                self._is_unplugged = False
                self._boot()

    def power_off(self) -> None:
        """Unplug the port first: killing alone would send TCP resets."""
        with self._lock:
            if self._system is None:
                return
            with contextlib.suppress(LabError):  # A reboot takes the port with it.
                self._link("set", self.port, "down")
            self._pid_file.unlink(missing_ok=True)
            self.pid = None
            self._system.kill()
            self._system = None
            with contextlib.suppress(LabError):
                self._link("del", self.port)
            self._read_watchdog()
            self._watchdog_deadline = None

    def cut_off(self) -> None:
        """Drop all frames at the switch, also after a reset; the carrier stays up."""
        with self._lock:
            self._is_cut_off = True
            self._set_port("nomaster")

    def reconnect(self) -> None:
        """End `cut_off`."""
        with self._lock:
            self._is_cut_off = False
            self._set_port("master", "br0")

    def pull_cable(self) -> None:
        """Take the link down, also after a reset, but not after `power_on`."""
        self._is_unplugged = True
        self._set_port("down")

    def plug_cable(self) -> None:
        """End `pull_cable`."""
        self._is_unplugged = False
        self._set_port("up")

    def _set_port(self, *words: str) -> None:
        with self._lock:
            if self.pid is not None:
                self._link("set", self.port, *words)

    def run(self, *command: object, timeout: float = 60.0) -> str:
        """Run a command in the host's namespaces and cgroup; return its output."""
        return call(*self.nsenter_command(), *command, timeout=timeout)

    def nsenter_command(self) -> list[str]:
        """Return the command prefix that enters the host's namespaces and cgroup."""
        enter = ("nsenter", f"--target={self.pid}", "--all", "--")
        return [*_JOIN_CGROUP, str(self._cgroup / "root/login"), *enter]

    def await_boot(self) -> None:
        """Wait until systemd has started all enabled units."""
        wait_until(
            f"{self.name} boots",
            lambda: self.path(SYSTEM_BUS).exists(),
            timeout=60,
            error=LabError,
        )
        self.run("systemctl", "start", "multi-user.target")

    def close(self) -> None:
        """Switch off for good, and keep the journal beside the disks."""
        self._closed.set()
        if self._supervisor is None:
            return
        self._supervisor.join()
        self.power_off()
        os.close(self._watchdog)
        journal = self._rack.directory / "disks" / self.name / "upper/var/log/journal"
        with contextlib.suppress(LabError):
            dump = ("journalctl", "-o", "short-unix", "-D", journal)
            text = call(*self._rack.on_switch, *dump)
            (self._rack.directory / f"{self.name}.log").write_text(text)

    def _boot(self) -> None:
        rack = self._rack
        self._system = System(
            self.name,
            disk=rack.directory / "disks" / self.name,
            cgroup=self._cgroup,
            root=self.root,
            read_only=rack.read_only,
            writable={"/lab": rack.shared},
            devices=rack.devices,
            prefix=rack.on_switch,
        )
        self.pid = self._system.pid
        self._plug_in()
        self._pid_file.write_text(str(self.pid))
        self._system.start()

    def _plug_in(self) -> None:
        peer = ("peer", "name", "eth0", "address", self.mac, "netns", self.pid)
        state = "down" if self._is_unplugged else "up"
        self._link("add", self.port, state, "type", "veth", *peer)
        if not self._is_cut_off:
            self._link("set", self.port, "master", "br0")
        script = (
            "ip link set lo up; ip link set eth0 up;"
            f"ip address add {self.address}/24 dev eth0;"
            f"ip address add {NETWORK6}:{100 + self._number}/64 dev eth0 nodad"
        )
        call("nsenter", f"--target={self.pid}", "--net", "sh", "-ec", script)

    def _link(self, *words: object) -> None:
        call(*self._rack.on_switch, "ip", "link", *words)

    def _read_watchdog(self) -> None:
        with contextlib.suppress(BlockingIOError):
            is_disarmed = os.read(self._watchdog, 65536).endswith(b"V")
            assert self.watchdog_timeout is not None
            self._watchdog_deadline = (
                None if is_disarmed else time.monotonic() + self.watchdog_timeout
            )

    def _supervise(self) -> None:
        """Play the watchdog and the firmware."""
        while not self._closed.is_set():
            select.select([self._watchdog], [], [], 0.05)
            with self._lock:
                now = time.monotonic()
                self._read_watchdog()
                if self._system is None:
                    continue
                if self._system.has_ended:
                    cause = "reboot"
                elif self._watchdog_deadline and now > self._watchdog_deadline:
                    cause = "watchdog"
                else:
                    continue
                self.power_off()
                self._boot()
                self.resets.append(cause)


def _remove_cgroup(cgroup: Path) -> None:
    """Kill all processes of a cgroup subtree and remove it."""
    if not cgroup.exists():
        return
    (cgroup / "cgroup.kill").write_text("1")
    events = cgroup / "cgroup.events"
    wait_until(
        f"{cgroup} empties", lambda: "populated 0" in events.read_text(), error=LabError
    )
    for directory, _, _ in os.walk(cgroup, topdown=False):
        Path(directory).rmdir()
