"""List what recovery is waiting for, for `clusterctl status`.

Most of it follows from the replicated state. The heartbeats add the helper processes
that do not respond.
"""

from collections.abc import Iterator, Mapping, Sequence

from clusterd.model.at_most_once import Conflict, Holder
from clusterd.model.helper import Helper
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName
from clusterd.model.resource import Clone, Resource, primitives_of
from clusterd.state.activity import at_most_once, is_active, is_promoted
from clusterd.state.documents import OperationDocument, ResourceDocument, WaitDocument
from clusterd.state.held_resources import held_resources, release_bound
from clusterd.state.name_lists import abbreviate
from clusterd.state.operations import REJECTED
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import wants_promotion
from clusterd.views.promotion import data_waits

_HELPER_TEXTS = {
    Helper.PLANNER: "a plan from the scheduler process (planner) on {}",
    Helper.RUNNER: "a response from the process that runs agents (runner) on {}",
    Helper.GUARD: "a response from the self-fencing process (guard) on {}",
}


def wait_documents(
    state: Replicated,
    overdue: Mapping[NodeName, frozenset[Helper]],
    operations: Sequence[OperationDocument],
    resources: Sequence[ResourceDocument],
) -> list[WaitDocument]:
    """Return the waits: helpers, lost nodes, other holders, pending operations."""
    found: list[WaitDocument] = [
        {"kind": helper.value, "node": node, "text": text.format(node)}
        for helper, text in _HELPER_TEXTS.items()
        for node, helpers in overdue.items()
        if helper in helpers
    ]
    for member in state.members:
        found += _member_waits(state, member)
    found += _holder_waits(state, resources)
    found += data_waits(state)
    return [*found, *_operation_waits(operations), *_rejected_plan(state)]


def _rejected_plan(state: Replicated) -> Iterator[WaitDocument]:
    """Yield a wait if the latest events are two rejections of the same operation."""
    latest = [each for each in state.history[-2:] if each.kind == REJECTED]
    if (
        len(latest) == 2
        and len({(e.operation, e.resource, e.node) for e in latest}) == 1
    ):
        text = f"a change that allows another plan ({latest[1].text})"
        yield {"kind": "plan", "node": latest[1].node, "text": text}


def _member_waits(state: Replicated, member: Member) -> Iterator[WaitDocument]:
    node = member.name
    if member.state is MemberState.LOST:
        held = held_resources(state, node)
        bounds = {e: release_bound(state, member, e) for e in set(held.values())}
        left = [name for name, each in held.items() if each not in member.cleared]
        by_time = [name for name in left if bounds[held[name]] is not None]
        by_proof = [name for name in left if bounds[held[name]] is None]
        if by_time or not by_proof:
            affected = f", for {abbreviate(by_time)}" if by_time else ""
            text = f"the end of the lease of {node}{affected}"
            yield {"kind": "lease", "node": node, "text": text}
        if by_proof:
            text = (
                f"the return of {node}, its fencing or `clusterctl node confirm-off"
                f" {node}`, for {abbreviate(by_proof)}"
            )
            yield {"kind": "confirmation", "node": node, "text": text}
    if state.fencings and state.fencing_of(node) is not None:
        yield {"kind": "fencing", "node": node, "text": f"the fencing of {node}"}


def _holder_waits(
    state: Replicated, documents: Sequence[ResourceDocument]
) -> Iterator[WaitDocument]:
    """Yield the online nodes for which the at-most-once rule holds something back.

    Lost nodes and pending operations have waits of their own.
    """
    alike: dict[tuple[NodeName, str, str], list[str]] = {}
    for top, document in zip(state.configuration.resources, documents, strict=True):
        for conflict in _conflicts(state, top, document):
            role = "not promoted" if conflict.is_promotion else "stopped"
            for each in conflict.holders:
                is_online = each.member.state is MemberState.ONLINE
                if is_online and not each.is_pending and not _is_well(each, conflict):
                    key = (each.member.name, role, each.reason)
                    alike.setdefault(key, []).append(each.name)
    for (node, role, reason), found in alike.items():
        names = list(dict.fromkeys(found))
        verb = "is" if len(names) == 1 else "are"
        text = f"proof that {abbreviate(names)} {verb} {role} on {node} ({reason})"
        yield {"kind": "confirmation", "node": node, "text": text}


def _conflicts(
    state: Replicated, top: Resource, document: ResourceDocument
) -> Iterator[Conflict]:
    """Yield what prevents the starts and promotions that a resource still lacks."""
    if document["state"] == "unmanaged" or not document["expected"]:
        return
    operations = ["start"] if document["running"] < document["expected"] else []
    if isinstance(top, Clone) and top.promotable and document["running"]:
        operations += ["promote"] if wants_promotion(top, state) else []
    for operation in operations:
        for part in primitives_of(top):
            conflict = at_most_once(state).conflict(operation, part.name, None)
            if conflict is not None and (
                sum(_is_well(e, conflict) for e in conflict.holders) < conflict.limit
            ):
                yield conflict


def _is_well(holder: Holder, conflict: Conflict) -> bool:
    """Tell whether a holder provides what the start or promotion would."""
    history = holder.history
    has_role = is_promoted(history) if conflict.is_promotion else is_active(history)
    is_online = holder.member.state is MemberState.ONLINE
    return is_online and has_role and history is not None and history.failure is None


def _operation_waits(operations: Sequence[OperationDocument]) -> Iterator[WaitDocument]:
    """Yield one wait for each node's probes and other operations, and each drain."""
    alike: dict[tuple[str, str], list[str]] = {}
    for each in operations:
        node, what = each["node"], f"{each['operation']} of {each['resource']}"
        if "waits_for" in each:
            text = f"{what} on {node}: {each['waits_for']}"
            yield {"kind": "proxy", "node": node, "text": text}
        elif each["operation"] == "monitor":
            alike.setdefault(("probe", node), []).append(each["resource"])
        else:
            described = f"{what} (timeout {each['timeout']:g} s)"
            alike.setdefault(("operation", node), []).append(described)
    for (kind, node), names in alike.items():
        lead = "the probe of " if kind == "probe" else ""
        text = f"{lead}{abbreviate(names)} on {node}"
        yield {"kind": kind, "node": node, "text": text}
