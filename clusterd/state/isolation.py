"""The private state of an isolated node, and its report when it has quorum again.

See docs/decisions/node-isolated-start.md.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from clusterd.model.configuration import Configuration
from clusterd.model.constraint import (
    Colocation,
    Constraint,
    Location,
    Order,
)
from clusterd.model.drain import SERVICE_STOP
from clusterd.model.format_changes import ISOLATED_RESTART_FORMAT
from clusterd.model.isolation import isolation_scope, started_without_quorum
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.resource import names_within
from clusterd.model.status import (
    RESTART_ASKED,
    Hold,
    HoldKind,
    NodeHistory,
    Operation,
    Status,
)
from clusterd.state.activity import is_active, reset_for_probe
from clusterd.state.command import Admit, ReportIsolation, SetHold
from clusterd.state.history import accept, entry
from clusterd.state.membership import admit
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Reply
from clusterd.state.restart import with_requests_since

_EXITING = "daemon exit"
"""The author of the bans with which an exiting daemon gives up these resources."""


def exit_bans(state: Replicated, node: NodeName, wall: float) -> list[SetHold]:
    """Return the missing bans that take what has `on-doubt: start` off a node.

    No lease would remove it there, and the other node is about to start it.
    """
    marked = started_without_quorum(state.configuration)
    bans = (e for e in state.status.holds if e.kind is HoldKind.BAN and e.node == node)
    banned = {each.resource for each in bans}
    ban = Hold(
        kind=HoldKind.BAN,
        node=node,
        author=_EXITING,
        message="until the daemon runs again",
        since_wall=wall,
    )
    return [
        SetHold(hold=replace(ban, resource=top.name))
        for top in isolation_scope(state.configuration)
        if top.name not in banned and not marked.isdisjoint(names_within(top))
    ]


def _without_exit_bans(state: Replicated, node: NodeName) -> Replicated:
    holds = state.status.holds
    kept = tuple(e for e in holds if (e.node, e.author) != (node, _EXITING))
    if len(kept) == len(holds):
        return state
    return replace(state, status=replace(state.status, holds=kept))


def scope_names(configuration: Configuration) -> frozenset[ResourceName]:
    """Return the names of all resources that an isolated node manages."""
    tops = isolation_scope(configuration)
    return frozenset(name for top in tops for name in names_within(top))


def isolated_state(
    state: Replicated, node: NodeName, boot: str, wall: float
) -> Replicated:
    """Return a state with only those resources, unprobed, and only `node` online."""
    state, _ = admit(state, Admit(node=node, boot=boot, wall=wall, resumes=True))
    names, before = scope_names(state.configuration), _without_exit_bans(state, node)
    old = before.status
    holds = (e for e in old.holds if not (e.until_reboot and e.message == SERVICE_STOP))
    status = Status(
        holds=tuple(e for e in holds if e.resource is None or e.resource in names),
        attributes=old.attributes,
        fail_counts=tuple(
            e for e in old.fail_counts_on(node) if history_name(e.instance) in names
        ),
    )
    return replace(
        state,
        configuration=_restricted(state.configuration, names),
        members=tuple(
            each if each.name == node else replace(each, state=MemberState.OFFLINE)
            for each in state.members
        ),
        status=status.with_histories_on(node, _to_probe(before, node, names)),
        balancers={},
        fencings=(),
        history=(),
    )


def has_exit_bans(state: Replicated, node: NodeName) -> bool:
    """Tell whether an earlier daemon of the node has left such bans."""
    return _without_exit_bans(state, node) is not state


def with_isolated(state: Replicated, private: Replicated, node: NodeName) -> Replicated:
    """Return the state in which the isolated `node` runs what its private one says."""
    names = scope_names(state.configuration)
    others = state.status.history.items()
    history = {k: v for k, v in others if history_name(v.instance) not in names}
    status = replace(
        state.status,
        history={**history, **private.status.history},
        attributes=private.status.attributes,
    )
    own = private.member(node)
    assert own is not None, "only a member is isolated"
    return replace(state.with_member(own), status=status)


def report_isolation(
    state: Replicated, command: ReportIsolation
) -> tuple[Replicated, Reply]:
    """Have the resources probed that the node may have started or stopped alone."""
    state = _without_exit_bans(state, command.node)
    node, status = command.node, state.status
    member = state.member(node)
    if member is not None and member.state is MemberState.ONLINE:
        names = scope_names(state.configuration)
        if not command.seconds:
            # Monitors check what is running. Unprobed, it would change the placement.
            names = frozenset(e for e in names if not is_active(status.of(node, e)))
        histories = {
            history_name(each.instance): each
            for each in status.histories_on(node)
            if history_name(each.instance) not in names
        }
        for each in (*_to_probe(state, node, names), *_reported(state, command)):
            reported = replace(each, reported_at=state.index)
            histories[history_name(each.instance)] = reported
        status = status.with_histories_on(node, list(histories.values()))
        state = replace(state, status=status)
    if not command.seconds:
        return state, Accepted(index=state.index)
    text = f"{node} managed resources without quorum for {command.seconds:.1f} s"
    cause = "it was cut off or evicted, and they have `on-doubt: start`"
    return accept(state, entry("isolated", text, command.wall, node=node, cause=cause))


def _reported(state: Replicated, command: ReportIsolation) -> Iterable[NodeHistory]:
    """Return the reported instances, marked for the requests that they have missed.

    No clock orders a request and an isolated start, so the start counts as earlier.
    """
    histories: dict[str, NodeHistory] = {
        each.instance: NodeHistory(
            node=command.node,
            instance=each.instance,
            started=_with_request(state, each),
        )
        for each in command.started
    }
    if not command.copied_at:
        return histories.values()
    return with_requests_since(state, command.copied_at, histories).values()


def _with_request(state: Replicated, reported: Operation) -> Operation:
    """Keep an open restart or reload request, unless the node reports a new start."""
    history = state.status.of(reported.node, history_name(reported.instance))
    known = history.started if history else None
    if state.format < ISOLATED_RESTART_FORMAT or known is None:
        return reported
    is_new = (
        reported.operation == "start" and reported.operation_id != known.operation_id
    )
    if is_new or not known.digest.startswith(RESTART_ASKED):
        return reported
    return replace(reported, digest=known.digest)


def predates_report(state: Replicated, operation: Operation, planned_at: int) -> bool:
    """Tell whether an operation was planned before its node reported the instance.

    It may have other parameters than the start, and would then miss the instance.
    """
    history = state.status.of(operation.node, history_name(operation.instance))
    return bool(history and history.needs_probe and history.reported_at > planned_at)


def _to_probe(
    state: Replicated, node: NodeName, names: frozenset[ResourceName]
) -> list[NodeHistory]:
    known = state.status.histories_on(node)
    own = (each for each in known if history_name(each.instance) in names)
    return [left for each in own if (left := reset_for_probe(state, each)) is not None]


def _restricted(
    configuration: Configuration, names: frozenset[ResourceName]
) -> Configuration:
    tags = tuple(
        replace(tag, members=members)
        for tag in configuration.tags
        if (members := tuple(each for each in tag.members if each in names))
    )
    known = {*names, *(each.name for each in tags)}
    return replace(
        configuration,
        resources=isolation_scope(configuration),
        constraints=tuple(_constraints_within(configuration, known)),
        tags=tags,
        fencing_levels=(),
        load_balancers=(),
    )


def _constraints_within(
    configuration: Configuration, known: set[str]
) -> Iterator[Constraint]:
    """Yield the constraints without the resources that are not `known`.

    A resource in the scope depends on none outside it.
    """
    for each in configuration.constraints:
        match each:
            case Location(resource=name):
                is_kept = name in known
            case (
                Colocation(resource=one, with_resource=two) | Order(first=one, then=two)
            ):
                is_kept = one in known and two in known
            case _ if each.sets:
                sets = tuple(
                    replace(part, members=members)
                    for part in each.sets
                    if (members := tuple(e for e in part.members if e in known))
                )
                yield from (replace(each, sets=sets),) if sets else ()
                continue
            case _:
                is_kept = getattr(each, "resource", None) in (None, *known)
        if is_kept:
            yield each
