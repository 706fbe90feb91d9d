"""Set and delete node attributes in the replicated cluster state.

Applies the `SetAttributes` command, and drops attributes whose lifetime has ended.
"""

from bisect import bisect_left, bisect_right
from dataclasses import replace

from clusterd.model.attribute import AttributeChange, AttributeKind, NodeAttribute
from clusterd.model.format_changes import AGENT_MEMORY_FORMAT
from clusterd.model.history import HistoryEntry
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.score import INFINITY
from clusterd.model.status import Status
from clusterd.state.command import SetAttributes
from clusterd.state.findings import finding_entries
from clusterd.state.history import accept, entry
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Refusal, Refused, Reply, unknown_node

ATTRIBUTES_MAX = 10_000
"""Cluster-wide limit, so that a runaway agent cannot fill the log."""
PER_REMOTE = 48
"""Added to the limit for each remote member: its token's labels and what it may set."""

_STEPS = {"value++": 1, "value--": -1}


def set_attributes(
    state: Replicated, command: SetAttributes
) -> tuple[Replicated, Reply]:
    """Change attributes; the reply's `detail` is the number that changed."""
    for change in command.changes:
        if change.kind.is_per_node and not _is_known(state, change.node):
            return state, unknown_node(change.node)
    attributes = state.status.attributes
    # Only the range of the named nodes is rebuilt.
    nodes = [each.node for each in command.changes]
    start = bisect_left(attributes, min(nodes, default=NodeName("")), key=_node)
    end = bisect_right(attributes, max(nodes, default=NodeName("")), key=_node)
    known = {_key(each): each for each in attributes[start:end]}
    changed = [each for each in command.changes if _apply_change(known, each, command)]
    limit = ATTRIBUTES_MAX + PER_REMOTE * len(state.remotes)
    if (count := len(attributes) - (end - start) + len(known)) > limit:
        text = f"too many node attributes: {count} (the limit is {limit})"
        return state, Refused(why=Refusal.BUSY, text=text)
    if not changed:
        return state, Accepted(index=state.index)
    rebuilt = (known[key] for key in sorted(known))
    new = with_attributes(state, (*attributes[:start], *rebuilt, *attributes[end:]))
    events = [e for change in changed for e in _entries(state, change, command)]
    return accept(new, *events, detail=len(changed))


def _entries(
    before: Replicated, change: AttributeChange, command: SetAttributes
) -> list[HistoryEntry]:
    if command.agent and change.kind.ends_with_session:
        return []  # Agents set these all the time.
    if (observed := finding_entries(before, change, command.wall)) is not None:
        return observed
    event = entry(
        "attribute",
        _describe_change(change),
        command.wall,
        node=change.node,
        resource=command.agent,
        author=command.author,
    )
    return [event]


def attributes_of(
    status: Status, node: NodeName, *kinds: AttributeKind
) -> dict[str, str]:
    """Return the attributes of `node` of the given kinds (default: all kinds)."""
    return {
        each.name: each.value
        for each in status.attributes_on(node)
        if each.value is not None and (not kinds or each.kind in kinds)
    }


def expand_increment(old: str | None, value: str) -> str:
    """Resolve `value++`, `value+=N` and the like against `old`.

    As in Pacemaker, a non-numeric value counts as 0 and the result is clamped to plus
    or minus INFINITY.
    """
    step = _step(value)
    if step is None:
        return value
    return str(max(-INFINITY, min(INFINITY, _number(old) + step)))


def drop_node_attributes(
    state: Replicated, node: NodeName, *, permanent: bool = False
) -> Replicated:
    """Drop the transient attributes of `node`, or all of them if `permanent`."""
    attributes = state.status.attributes
    start = bisect_left(attributes, node, key=_node)
    end = bisect_right(attributes, node, key=_node)
    kept = [
        each
        for each in attributes[start:end]
        if not (permanent or each.kind.ends_with_session)
    ]
    if len(kept) == end - start:
        return state
    return with_attributes(state, (*attributes[:start], *kept, *attributes[end:]))


def drop_unconfigured_needs(state: Replicated) -> Replicated:
    """Drop the utilization attributes of resources that were removed."""
    names = {each.name for each in state.configuration.primitives()}
    kept = tuple(
        each
        for each in state.status.attributes
        if each.kind is not AttributeKind.NEED or each.name.partition("/")[0] in names
    )
    if len(kept) == len(state.status.attributes):
        return state
    return with_attributes(state, kept)


def drop_abandoned_attributes(state: Replicated) -> Replicated:
    """Drop the attributes of agents whose resource is removed and stopped.

    A transient value that a rule or another agent may read stays until the session
    ends. Of the lasting ones, only the agent's memory goes.
    """
    kept = tuple(e for e in state.status.attributes if not _is_abandoned(state, e))
    if len(kept) == len(state.status.attributes):
        return state
    return with_attributes(state, kept)


def _is_abandoned(state: Replicated, attribute: NodeAttribute) -> bool:
    writer = ResourceName(attribute.writer)
    if attribute.is_agent_memory and state.format >= AGENT_MEMORY_FORMAT:
        return state.configuration.top_of(writer) is None
    if not writer or not attribute.kind.ends_with_session:
        return False
    is_unread = (
        attribute.value is None
        or attribute.name == f"master-{writer}"
        or (
            attribute.kind is AttributeKind.PRIVATE
            and f"-{writer}-" in f"-{attribute.name}-"
        )
    )
    return (
        is_unread
        and state.configuration.top_of(writer) is None
        and state.status.of(attribute.node, writer) is None
    )


def with_attributes(
    state: Replicated, attributes: tuple[NodeAttribute, ...]
) -> Replicated:
    """Return the state with its attributes replaced."""
    return replace(state, status=replace(state.status, attributes=attributes))


Key = tuple[str, str, str]


def _is_known(state: Replicated, node: NodeName) -> bool:
    configured = (each.name for each in state.configuration.nodes)
    return state.member(node) is not None or node in configured


def _node(attribute: NodeAttribute) -> NodeName:
    return attribute.node


def _key(each: NodeAttribute | AttributeChange) -> Key:
    return each.node, each.name, each.kind.value


def _apply_change(
    known: dict[Key, NodeAttribute], change: AttributeChange, command: SetAttributes
) -> bool:
    """Apply a change to `known`; tell whether the value changed."""
    key = _key(change)
    old = known.get(key)
    before = old.value if old is not None else None
    value = None if change.value is None else expand_increment(before, change.value)
    if value == before:
        return False
    if value is None and not change.kind.ends_with_session:
        del known[key]
        return True
    known[key] = NodeAttribute(
        node=change.node,
        name=change.name,
        kind=change.kind,
        value=value,
        author=command.author,
        since_wall=command.wall,
    )
    return True


def _step(value: str) -> int | None:
    if value in _STEPS:
        return _STEPS[value]
    for sign, prefix in ((1, "value+="), (-1, "value-=")):
        if value.startswith(prefix):
            return sign * _number(value.removeprefix(prefix))
    return None


def _number(text: str | None) -> int:
    if text in ("INFINITY", "+INFINITY"):
        return INFINITY
    if text == "-INFINITY":
        return -INFINITY
    try:
        return int(text or "0")
    except ValueError:
        return 0


def _describe_change(change: AttributeChange) -> str:
    where = f" of {change.node}" if change.node else ""
    what = f"{change.kind.value} attribute {change.name}{where}"
    if change.value is None:
        return f"{what} deleted"
    shown = change.value if len(change.value) <= 80 else change.value[:77] + "..."
    return f"{what} set to {shown}"
