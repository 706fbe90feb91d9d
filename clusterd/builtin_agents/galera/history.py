"""Decide whether a Galera member's data may have commits that a cluster lacks.

Galera keeps its UUID when it is bootstrapped from older data, and assigns the following
seqnos again. A position alone therefore does not show that two members have the same
commits. So each member stores the list of bootstraps that its data has gone through, as
PostgreSQL does with timelines. This module does no I/O.
"""

from clusterd.builtin_agents.galera.election import Position

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

BOOTSTRAPS_MAX = 8
"""The length of a history; it must fit into a node attribute."""
_UUID_DIGITS = 8


class Bootstrap:
    """A bootstrap from the position `uuid`:`seqno`.

    `nodes` had reported for it. `uuid` is abbreviated. A negative `seqno` marks data
    that has diverged at an unknown position.
    """

    def __init__(
        self, identifier: str, uuid: str, seqno: int, nodes: "Iterable[str]" = ()
    ) -> None:
        self.identifier = identifier
        self.uuid = uuid[:_UUID_DIGITS]
        self.seqno = seqno
        self.nodes = tuple(nodes)


def format_history(history: "Iterable[Bootstrap]") -> str:
    """Format a history as `ID:UUID:SEQNO:NODE+NODE,...`, oldest first."""
    return ",".join(
        f"{each.identifier}:{each.uuid}:{each.seqno}:{'+'.join(each.nodes)}"
        for each in history
    )


def parse_history(text: str | None) -> list[Bootstrap] | None:
    """Parse the result of `format_history`; None if it is missing or malformed."""
    if text is None:
        return None
    history = []
    for entry in filter(None, text.strip().split(",")):
        try:
            identifier, uuid, seqno, nodes = entry.split(":", 3)
            history.append(Bootstrap(identifier, uuid, int(seqno), nodes.split("+")))
        except ValueError:
            return None
    return history


def extend(history: "Sequence[Bootstrap]", new: Bootstrap) -> list[Bootstrap]:
    """Append a bootstrap. If an old one is dropped, the next inherits its seqno."""
    entries = [*history, new]
    while len(entries) > BOOTSTRAPS_MAX:
        old, first, *others = entries
        if old.uuid == first.uuid:
            seqno = min(old.seqno, first.seqno)
            nodes = [name for name in first.nodes if name in old.nodes]
            first = Bootstrap(first.identifier, first.uuid, seqno, nodes)
        entries = [first, *others]
    return entries


def describe_divergence(
    node: str,
    position: Position,
    own: "Sequence[Bootstrap] | None",
    *,
    uuid: str,
    history: "Sequence[Bootstrap]",
) -> str:
    """Return why a node's data may have commits that a cluster lacks; else "".

    `own` is the history of the data. It is None for a logical or `mariadb-backup` copy
    and for an agent before 0.6.0; such data is trusted across the bootstraps that list
    the node. `uuid` and `history` describe the cluster, and are empty if its agents
    have published none.
    """
    short = position.uuid[:_UUID_DIGITS]
    if own is None:
        unshared = [each for each in history if node not in each.nodes]
    elif history:
        unshared = [
            *_after_last_shared(own, history),
            *_after_last_shared(history, own),
        ]
    else:
        unshared = [each for each in own if each.seqno < 0]
    if uuid and uuid != position.uuid:
        # Galera takes a new UUID if the state file of the first member has none.
        continued = [each for each in history if each.uuid == short]
        if not continued:
            return f"the data of {node} is from another Galera cluster, {position.uuid}"
        unshared.append(continued[-1])
    limit = min((each.seqno for each in unshared if each.uuid == short), default=None)
    if limit is None or position.seqno <= limit:
        return ""
    if limit < 0:
        return f"the data of {node} had more commits than the running cluster"
    return (
        f"the data of {node} is at seqno {position.seqno}, but is known to match the"
        f" other members only up to a bootstrap at seqno {limit}"
    )


def _after_last_shared(
    history: "Sequence[Bootstrap]", other: "Sequence[Bootstrap]"
) -> "Sequence[Bootstrap]":
    known = {each.identifier for each in other}
    shared = [at for at, each in enumerate(history) if each.identifier in known]
    return history[max(shared, default=-1) + 1 :]
