"""A tie-breaker in a directory on a file share, decided by link(2).

    LOCATION/CLUSTER_ID.tiebreaker/ROUND/
        claims/      temporary files; the round exists as long as this directory does
        test         the ballots: absent until claimed, then the winner's node ID
        takeover

A ballot never changes once it exists, so a cached copy of it cannot be wrong.
"""

# ruff: noqa: PTH102, PTH106, PTH108, PTH208
# pathlib would cost every monitor 9 ms.
import errno
import os

from clusterd.builtin_agents.tiebreaker.rounds import BALLOTS, NoRoundError, is_round
from clusterd.ocf.journal import log_warning
from clusterd.ocf.safe_files import open_file

_GONE = (errno.ENOENT, errno.ESTALE)
_ESCAPES = str.maketrans({"%": "%25", "/": "%2F"})


class Directory:
    """One round of a cluster's tie-breaker in a shared directory."""

    def __init__(self, location: str, cluster: str, token: str, node_id: int) -> None:
        self._node_id = node_id
        self._location = location
        self._rounds = f"{location}/{cluster.translate(_ESCAPES)}.tiebreaker"
        self._token = token
        self._round = f"{self._rounds}/{token}"

    def prepare(self) -> None:
        """Create the round and destroy the others. A repeated call keeps the claims."""
        parent = self._location
        for path in (self._rounds, self._round, f"{self._round}/claims"):
            try:  # noqa: SIM105  # contextlib would cost every monitor 2 ms.
                os.mkdir(path)
            except FileExistsError:
                pass
            _sync_directory(parent)
            parent = path
        for token in os.listdir(self._rounds):
            if token != self._token and is_round(token):
                _destroy_round(f"{self._rounds}/{token}")
        _sync_directory(self._rounds)

    def claim(self, ballot: str) -> bool:
        """Claim a ballot; return whether this node has it."""
        claim = self._write(f"{ballot}.{self._node_id}.{os.urandom(8).hex()}")
        path = f"{self._round}/{ballot}"
        try:
            os.link(claim, path)
        except FileExistsError:
            # NFS also reports this for a retransmitted request that had succeeded.
            if _read_owner(path) != self._node_id:
                return False
        except OSError as error:
            if error.errno in _GONE:
                raise NoRoundError from error
            raise
        finally:
            _remove(claim)
        _sync_directory(self._round)
        return True

    def is_taken_over(self) -> bool:
        """Return whether `takeover` is claimed; if not, test that a claim could be."""
        try:
            # Opening a directory revalidates it; stat(2) may be answered from a cache.
            if "takeover" in os.listdir(self._round):
                return True
        except OSError as error:
            if error.errno in _GONE:
                raise NoRoundError from error
            raise
        _remove(self._write(f"monitor.{self._node_id}"))
        return False

    def _write(self, name: str) -> str:
        """Durably write the node ID to a file in `claims`, and return its path."""
        path = f"{self._round}/claims/{name}"
        try:
            with open(path, "w", encoding="ascii", opener=open_file) as file:
                file.write(f"{self._node_id}\n")
                file.flush()
                os.fsync(file.fileno())
        except OSError as error:
            if error.errno in _GONE:
                raise NoRoundError from error
            raise
        return path


def _read_owner(path: str) -> int:
    # Not `open_file`, which refuses hard links in a directory that others can write.
    descriptor = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
    try:
        text = os.read(descriptor, 64)
    finally:
        os.close(descriptor)
    if not (text.endswith(b"\n") and text[:-1].isdigit()):
        raise OSError(errno.EBADMSG, "the ballot does not contain a node ID", path)
    return int(text)


def _destroy_round(path: str) -> None:
    """Remove a round, but no file that the agent did not create.

    `claims` goes first. Without it nothing can be linked to a ballot's name, so a slow
    claim cannot win a ballot again after the ballot was removed.
    """
    try:
        try:
            for name in os.listdir(f"{path}/claims"):
                if name.partition(".")[0] in (*BALLOTS, "monitor"):
                    _remove(f"{path}/claims/{name}")
            os.rmdir(f"{path}/claims")
        except FileNotFoundError:
            pass
        for ballot in BALLOTS:
            _remove(f"{path}/{ballot}")
        os.rmdir(path)
    except OSError as error:
        # Its ballots still have one winner at most, and the next round tries again.
        log_warning(f"cannot remove the earlier round {path}: {error}")


def _remove(path: str) -> None:
    try:
        os.unlink(path)
    except OSError as error:
        if error.errno not in _GONE:
            raise


def _sync_directory(path: str) -> None:
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    except OSError as error:
        if error.errno != errno.EINVAL:  # Some network file systems lack the call.
            raise
    finally:
        os.close(descriptor)
