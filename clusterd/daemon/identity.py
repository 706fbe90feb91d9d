"""Read and write `node.json`, which holds this node's identity in the cluster."""

import json
from dataclasses import asdict, dataclass
from pathlib import Path

from clusterd.host.files import write_atomically
from clusterd.model.names import NodeName
from clusterd.safety.timing import parse_timing

FORMAT = 1


class IdentityFileError(Exception):
    """The identity file is unreadable or invalid."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeIdentity:
    """This node's name, Raft ID and cluster; `address` is its `host:port`.

    `seeds` lists the members at join time as (Raft ID, name, address). They are used
    only until the log has been received.
    """

    cluster: str
    name: NodeName
    raft_id: int
    address: str
    timing: str
    seeds: tuple[tuple[int, NodeName, str], ...] = ()
    is_witness: bool = False
    is_remote: bool = False
    """A remote member has no log; its `seeds` are the voters."""

    @property
    def token_option(self) -> str:
        """The option of `cluster token` for this kind of member, with a space."""
        return " --remote" if self.is_remote else " --witness" * self.is_witness


def rejoin_hint(name: str, data: Path, token_option: str = "") -> str:
    """Return how a member with unusable data becomes a member again."""
    return (
        "erase this node and join again: on another member, run"
        f" `clusterctl node remove {name}` and"
        f" `clusterctl cluster token{token_option}`; on this node, run"
        f" `rm -r {data}`, start clusterd and run `clusterctl cluster join TOKEN`. If"
        " there is no other member, run `clusterctl cluster init` and `clusterctl"
        " cluster restore BACKUP` in place of the join"
    )


def load_identity(file: Path) -> NodeIdentity | None:
    """Read the identity file; return None if this machine is in no cluster.

    Raises IdentityFileError.
    """
    try:
        content = file.read_bytes()
    except FileNotFoundError:
        return None
    try:
        return _parse(json.loads(content))
    except (ValueError, KeyError, TypeError) as error:
        raise IdentityFileError(
            f"{file} cannot be read ({error}); hint: restore this file from a backup,"
            f" or {rejoin_hint('NAME', file.parent)}"
        ) from error


def save_identity(file: Path, identity: NodeIdentity) -> None:
    """Write the identity file durably, which makes this machine a member."""
    text = json.dumps({"format": FORMAT, **asdict(identity)}, indent=2) + "\n"
    write_atomically(file, text.encode(), mode=0o600)


def _parse(found: object) -> NodeIdentity:
    if not isinstance(found, dict):
        raise TypeError("the content is not a JSON object")
    if found.get("format") != FORMAT:
        raise ValueError(f"format {found.get('format')} instead of {FORMAT}")
    parse_timing(str(found["timing"]))
    seeds = found.get("seeds", [])
    if not isinstance(seeds, list):
        raise TypeError("`seeds` is not a list")
    return NodeIdentity(
        cluster=str(found["cluster"]),
        name=NodeName(str(found["name"])),
        raft_id=int(str(found["raft_id"])),
        address=str(found["address"]),
        timing=str(found["timing"]),
        seeds=tuple((int(i), NodeName(str(n)), str(a)) for i, n, a in seeds),
        is_witness=found.get("is_witness") is True,
        is_remote=found.get("is_remote") is True,
    )
