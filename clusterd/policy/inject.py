"""Inject simulated events (node failures, operation results) into a CIB."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from functools import cached_property, reduce
from typing import assert_never

from clusterd.model.cib import (
    Block,
    Cib,
    CibPrimitive,
    HistoryOp,
    HistoryResource,
    NodeState,
    TicketState,
)
from clusterd.policy.events import (
    ClearHistoryEvent,
    Event,
    HistoryScope,
    NodeChange,
    NodeEvent,
    OperationEvent,
    QuorumEvent,
    TicketChange,
    TicketEvent,
    UnknownObjectError,
)
from clusterd.policy.history.digest import digests
from clusterd.policy.unpack.configuration import unpack_configuration
from clusterd.policy.unpack.values import parse_int
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_NULL_UUID = "00000000-0000-0000-0000-000000000000"
"""The transition UUID of injected operations."""
_ONLINE = ("true", "online", "member", "member")
_MEMBERSHIP = {
    NodeChange.UP: _ONLINE,
    NodeChange.DRAIN: _ONLINE,
    NodeChange.DOWN: ("false", "offline", "down", "down"),
    NodeChange.FAIL: ("false", "online", "member", "member"),
}
"""Values of the node state attributes in_ccm, crmd, join and expected (INP-31)."""


class HistoryRecorder:
    """Updates the operation histories of `cib`, all at the Unix time `now`."""

    def __init__(self, cib: Cib, now: float) -> None:
        self.now = now
        self._cib = cib

    @cached_property
    def _world(self) -> World:
        w = World(cib=self._cib, now=self.now)
        unpack_configuration(w)
        return w

    @cached_property
    def _by_name(self) -> dict[str, Resource]:
        """Primitives by id, with and without the instance number."""
        found: dict[str, Resource] = {}
        for each in self._world.by_id.values():
            if not each.is_collective:
                found.setdefault(each.id, each)
                found.setdefault(each.base_id, each)
        return found

    def record_operation(self, state: NodeState, event: OperationEvent) -> NodeState:
        """Return `state` with the result added. Raises UnknownObjectError."""
        known = next((r for r in state.resources if r.id == event.resource), None)
        history = known or _new_history(self._cib, event.resource)
        latest = (parse_int(op.get("call-id")) or 0 for op in history.operations)
        call = max(latest, default=0) + 1
        entries = _entries(event, call, self.now, self._digest(event))
        replaced = {entry.get("id") for entry in entries}
        others = (op for op in history.operations if op.get("id") not in replaced)
        changed = replace(history, operations=(*others, *entries))
        rest = tuple(changed if r is known else r for r in state.resources)
        resources = rest if known is not None else (*rest, changed)
        return _count_failure(replace(state, resources=resources), event, self.now)

    def _digest(self, event: OperationEvent) -> dict[str, str]:
        """Return the digest of the operation's current configuration."""
        resource = self._by_name.get(event.resource)
        node = self._world.node(event.node)
        if resource is None or node is None:
            return {}
        found = digests(self._world, resource, node, event.task, event.interval, None)
        return {"op-digest": found.main}

    def clear_history(self, state: NodeState, event: ClearHistoryEvent) -> NodeState:
        """Return `state` without the history that the event clears."""
        if event.scope is not HistoryScope.OPERATION:
            state = _without_failures(state, event.resource)
        if event.scope is HistoryScope.EVERYTHING:
            kept = tuple(r for r in state.resources if r.id != event.resource)
            return replace(state, resources=kept)
        key = f"{event.resource}_{event.task}_{event.interval}"
        if event.scope is HistoryScope.FAILURES:
            key = f"{event.resource}_last_failure_0"
        return replace(
            state,
            resources=tuple(
                replace(r, operations=_without(r.operations, key))
                for r in state.resources
            ),
        )


def _without(operations: tuple[HistoryOp, ...], name: str) -> tuple[HistoryOp, ...]:
    return tuple(op for op in operations if op.get("id") != name)


def _without_failures(state: NodeState, resource: str) -> NodeState:
    """Remove the resource's fail-count and last-failure attributes (HIS-85)."""
    starts = (f"fail-count-{resource}#", f"last-failure-{resource}#")
    blocks = (
        replace(b, pairs=tuple(p for p in b.pairs if not p[0].startswith(starts)))
        for b in state.transient
    )
    return replace(state, transient=tuple(blocks))


def _entries(
    event: OperationEvent, call: int, now: float, digest: Mapping[str, str]
) -> list[HistoryOp]:
    """Return the history entry, plus a last-failure entry if the operation failed."""
    key = f"{event.resource}_{event.task}_{event.interval}"
    planned = f"0:0:{event.expected}:{_NULL_UUID}"
    recorded = {
        "operation": event.task,
        "operation_key": key,
        "interval": str(event.interval),
        "rc-code": str(event.code),
        "op-status": "0",
        "call-id": str(call),
        "transition-key": planned,
        "transition-magic": f"0:{event.code};{planned}",
        "last-rc-change": str(int(now)),
        **digest,
    }
    if event.source:
        recorded |= {"migrate_source": event.source, "migrate_target": event.target}
    apart = event.interval or event.task.startswith("migrate_")
    names = [key if apart else f"{event.resource}_last_0"]
    if _failed(event):
        names.append(f"{event.resource}_last_failure_0")
    return [HistoryOp(attributes={"id": name, **recorded}) for name in names]


def _failed(event: OperationEvent) -> bool:
    """Return whether the result is a failure. A probe result never is."""
    probe = (event.task, event.interval) == ("monitor", 0)
    return event.code != event.expected and not probe


def _count_failure(state: NodeState, event: OperationEvent, now: float) -> NodeState:
    """Update the fail count attributes if the operation failed (HIS-85)."""
    if not _failed(event):
        return state
    suffix = f"{event.resource}#{event.task}_{event.interval}"
    fatal = event.task in ("start", "stop")
    count, last = f"fail-count-{suffix}", f"last-failure-{suffix}"
    block = state.transient[0] if state.transient else Block(id="transient")
    pairs = dict(block.pairs)
    before = parse_int(pairs.get(count)) or 0
    pairs[count] = "INFINITY" if fatal else str(before + 1)
    pairs[last] = str(int(now))
    changed = replace(block, pairs=tuple(pairs.items()))
    return replace(state, transient=(changed, *state.transient[1:]))


def _new_history(cib: Cib, name: str) -> HistoryResource:
    base = name.partition(":")[0]
    primitive = next((p for p in cib.primitives() if p.id in (name, base)), None)
    if primitive is None:
        raise UnknownObjectError("resource", name, (p.id for p in cib.primitives()))
    return HistoryResource(id=name, attributes=_agent(primitive))


def _agent(primitive: CibPrimitive) -> Mapping[str, str]:
    agent = {"class": primitive.standard, "type": primitive.type}
    return {**agent, **({"provider": primitive.provider} if primitive.provider else {})}


def inject(cib: Cib, events: Iterable[Event], now: float) -> Cib:
    """Return a copy of `cib` with `events` applied in order at Unix time `now`.

    Raises UnknownObjectError for an unknown node, resource or ticket.
    """
    recorder = HistoryRecorder(cib, now)
    return reduce(
        lambda before, event: _apply_event(before, event, recorder), events, cib
    )


def _apply_event(cib: Cib, event: Event, recorder: HistoryRecorder) -> Cib:
    match event:
        case NodeEvent():
            return _with_node(cib, event)
        case OperationEvent(node=node):
            return _with_state(
                cib, recorder.record_operation(_node_state(cib, node), event)
            )
        case ClearHistoryEvent(node=node):
            return _with_state(
                cib, recorder.clear_history(_node_state(cib, node), event)
            )
        case QuorumEvent(quorate=quorate):
            quorum = {"have-quorum": "1" if quorate else "0"}
            return replace(cib, attributes={**cib.attributes, **quorum})
        case TicketEvent():
            return _with_ticket(cib, event, recorder.now)
        case _:
            assert_never(event)


def _with_node(cib: Cib, event: NodeEvent) -> Cib:
    state = _node_state(cib, event.node)
    names = ("in_ccm", "crmd", "join", "expected")
    flags = dict(zip(names, _MEMBERSHIP[event.change], strict=True))
    changed = replace(state, attributes={**state.attributes, **flags})
    if event.change is NodeChange.DOWN:
        changed = replace(changed, resources=(), transient=())
    if event.change is NodeChange.DRAIN:
        standby = Block(id="drain", pairs=(("standby", "true"),))
        changed = replace(changed, transient=(standby, *changed.transient))
    return _with_state(cib, changed)


def _node_state(cib: Cib, name: str) -> NodeState:
    """Return the node's state, or an empty one if the node was never seen."""
    wanted = name.lower()
    for state in cib.node_states:
        if (state.get("uname") or "").lower() == wanted:
            return state
    for node in cib.nodes:
        if node.name.lower() == wanted:
            return NodeState(attributes={"id": node.id, "uname": node.name})
    named = (*(n.name for n in cib.nodes), *(s.get("uname") for s in cib.node_states))
    raise UnknownObjectError("node", name, {each for each in named if each})


def _with_state(cib: Cib, changed: NodeState) -> Cib:
    wanted = changed.get("id")
    known = any(each.get("id") == wanted for each in cib.node_states)
    states = tuple(
        changed if each.get("id") == wanted else each for each in cib.node_states
    )
    return replace(cib, node_states=states if known else (*states, changed))


def _with_ticket(cib: Cib, event: TicketEvent, now: float) -> Cib:
    known = {each.id: each for each in cib.tickets}
    named = {c.get("ticket") or "" for c in cib.constraints if c.kind == "rsc_ticket"}
    if event.ticket not in named | set(known):
        raise UnknownObjectError("ticket", event.ticket, (named | set(known)) - {""})
    before = known.get(event.ticket) or TicketState(id=event.ticket)
    change = {
        TicketChange.GRANT: {
            "granted": "true",
            "standby": "false",
            "last-granted": str(int(now)),
        },
        TicketChange.REVOKE: {"granted": "false"},
        TicketChange.STANDBY: {"standby": "true"},
    }[event.change]
    changed = replace(before, attributes={**before.attributes, **change})
    known[event.ticket] = changed
    return replace(cib, tickets=tuple(known.values()))
