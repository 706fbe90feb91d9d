"""A tie-breaker on a shared disk, decided by the Disk Paxos of `sanlock direct`.

    0 MiB   a label with the cluster and its current round
    1 MiB   the sanlock resource of the ballot `test`
    2 MiB   the sanlock resource of the ballot `takeover`

There is no lockspace, so sanlock never considers a lease expired, and needs neither its
daemon nor a watchdog. All I/O bypasses the page cache.
"""

import errno
import fcntl
import mmap
import os
import stat
import subprocess

from clusterd.builtin_agents.tiebreaker.rounds import BALLOTS, NoRoundError
from clusterd.ocf.faults import BadArguments, Failed, NotInstalled
from clusterd.ocf.safe_files import open_file
from clusterd.ocf.which import find_program

_SECTOR = 4096  # Also valid on a disk with sectors of 512 bytes.
_MIB = 1024 * 1024
_SIZE = (1 + len(BALLOTS)) * _MIB
_MAGIC = b"clusterd tie-breaker 1"
_SBD_MAGIC = b"SBD_SBD_"
_GEOMETRY = ("-Z", str(_SECTOR), "-A", "1M")
_NOT_THIS_RESOURCE = ("-223", "-226", "-227")
"""sanlock's results for a wrong magic number, lockspace name and resource name."""


class Disk:
    """One round of a cluster's tie-breaker on a block device or in a file.

    The descriptors stay open until the agent exits.
    """

    def __init__(
        self, location: str, cluster: str, token: str, node_id: int, slot: int
    ) -> None:
        self._node_id = node_id
        self._location = location
        self._cluster = cluster.encode()
        self.former_label = cluster
        """The label that this cluster used before it had an ID."""
        self._token = token
        self._slot = slot
        self._sanlock = _require_program("sanlock", "sanlock")
        self._disk = os.open(location, os.O_RDWR | os.O_DIRECT | os.O_SYNC)
        self._inherited = [self._disk]

    def lock(self, path: str) -> None:
        """Wait for this node's earlier writers, including those of a killed agent.

        Disk Paxos allows one process per slot. sanlock inherits the lock, and so holds
        it until its last write has ended.
        """
        descriptor = open_file(path, os.O_RDWR | os.O_CREAT, 0o600)
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        self._inherited.append(descriptor)

    def prepare(self) -> None:
        """Replace the earlier round. A repeated call keeps the claims."""
        self._refuse_if_used()
        if self._is_current():
            return
        # Initializing a resource erases its votes, so the old round must end first.
        self._write(0, self._label(""))
        for ballot in BALLOTS:
            result, _ = self._run("init", ballot)
            if result != "0":
                raise self._failure("init", result)
        self._write(0, self._label(self._token))

    def claim(self, ballot: str) -> bool:
        """Claim a ballot; return whether this node has it."""
        owner = self._read_owner(ballot)
        if owner is None:
            identity = ("-i", str(self._slot), "-g", str(self._node_id))
            result, _ = self._run("acquire", ballot, *identity)
            # Whatever the result: either node may have recorded the other's victory.
            owner = self._read_owner(ballot)
            if owner is None:
                raise self._failure("acquire", result)
        return owner == (self._slot, self._node_id)

    def is_taken_over(self) -> bool:
        """Return whether `takeover` is claimed; if not, test that a claim could be."""
        if self._read_owner("takeover") is not None:
            return True
        unused = _MIB - self._slot * _SECTOR
        self._write(unused, self._read(unused, _SECTOR))
        return False

    def _read_owner(self, ballot: str) -> tuple[int, int] | None:
        """Return the slot and node ID of the ballot's winner; None if unclaimed."""
        result, leader = self._run("read_leader", ballot)
        # Read the label last: it proves that the votes had not been erased.
        if not self._is_current() or result in _NOT_THIS_RESOURCE:
            raise NoRoundError
        if result != "0":
            raise self._failure("read_leader", result)
        if leader["owner_id"] == "0":
            return None
        return int(leader["owner_id"]), int(leader["owner_generation"])

    def _refuse_if_used(self) -> None:
        """Raise unless the disk is blank or this cluster's tie-breaker."""
        if stat.S_ISBLK(os.fstat(self._disk).st_mode):
            try:
                os.close(os.open(self._location, os.O_RDONLY | os.O_EXCL))
            except OSError as error:
                if error.errno != errno.EBUSY:
                    raise
                raise self._refusal(
                    "is in use (mounted, or part of a volume)"
                ) from None
        size = os.lseek(self._disk, 0, os.SEEK_END)
        if size < _SIZE:
            raise self._refusal(f"has {size} bytes, but needs {_SIZE // _MIB} MiB")
        if signatures := self._find_signatures():
            raise self._refusal(
                f"has a signature of {signatures}", f"wipefs --all {self._location}"
            )
        content = self._read(0, _SIZE)
        # wipefs knows neither SBD's header nor the label.
        erase = (
            f"dd if=/dev/zero of={self._location} bs=1M count={_SIZE // _MIB}"
            " conv=notrunc,fsync"
        )
        if content.startswith(_MAGIC + b"\n"):
            cluster = content[:_SECTOR].split(b"\n")[1]
            if cluster not in (self._cluster, self.former_label.encode()):
                name = cluster.decode(errors="replace")
                raise self._refusal(f"is the tie-breaker of cluster {name}", erase)
        elif content.startswith(_SBD_MAGIC):
            raise self._refusal("has an SBD header; stop sbd on all nodes first", erase)
        elif content.count(0) != len(content):
            raise self._refusal("is not blank", erase)

    def _find_signatures(self) -> str:
        wipefs = _require_program("wipefs", "util-linux")
        done = self._execute(wipefs, "--no-act", "-i", "-O", "TYPE", self._path)
        if done.returncode != 0:
            raise Failed(f"cannot examine {self._location}: {done.stderr.strip()}")
        return ", ".join(sorted(set(done.stdout.split())))

    def _refusal(self, cause: str, command: str = "") -> BadArguments:
        hint = f". If its content is not needed, run `{command}`" if command else ""
        return BadArguments(f"{self._location} {cause}; nothing was written{hint}")

    def _failure(self, action: str, result: str) -> Failed:
        return Failed(f"`sanlock direct {action}` failed on {self._location}: {result}")

    def _label(self, token: str) -> bytes:
        lines = (_MAGIC, self._cluster, token.encode(), b"")
        return b"\n".join(lines).ljust(_SECTOR, b"\0")

    def _is_current(self) -> bool:
        return self._read(0, _SECTOR) == self._label(self._token)

    def _read(self, offset: int, length: int) -> bytes:
        with mmap.mmap(-1, length) as aligned:
            return aligned[: os.preadv(self._disk, [aligned], offset)]

    def _write(self, offset: int, sector: bytes) -> None:
        with mmap.mmap(-1, _SECTOR) as aligned:
            aligned[:] = sector
            if os.pwrite(self._disk, aligned, offset) != _SECTOR:
                raise Failed(f"incomplete write to {self._location}")

    @property
    def _path(self) -> str:
        """The open disk, by a name without the colons that sanlock would split."""
        return f"/proc/self/fd/{self._disk}"

    def _run(
        self, action: str, ballot: str, *options: str
    ) -> tuple[str, dict[str, str]]:
        """Run `sanlock direct`; return its result ("0" is success) and other fields."""
        offset = (1 + BALLOTS.index(ballot)) * _MIB
        resource = f"clusterd:{self._token}.{ballot}:{self._path}:{offset}"
        done = self._execute(
            self._sanlock, "direct", action, "-r", resource, *_GEOMETRY, *options
        )
        lines = (line.partition(" ") for line in done.stdout.splitlines())
        fields = {name: value for name, _, value in lines}
        result = fields.get(action, "").removeprefix("done ")
        return result or done.stderr.strip() or f"status {done.returncode}", fields

    def _execute(self, *argv: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run(  # noqa: S603  # No shell; the agent chose the program.
            argv,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            pass_fds=self._inherited,
            check=False,
        )


def _require_program(name: str, package: str) -> str:
    path = find_program(name)
    if path is None:
        raise NotInstalled(
            f"a tie-breaker on a disk needs the program `{name}`; install the package"
            f" {package} on both nodes"
        )
    return path
