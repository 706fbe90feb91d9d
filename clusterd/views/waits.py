"""List what recovery is waiting for, for `clusterctl status`.

Most of it follows from the replicated state. The heartbeats add the helper processes
that do not respond.
"""

from collections.abc import Iterator, Mapping, Sequence

from clusterd.model.helper import Helper
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName
from clusterd.state.documents import OperationDocument, WaitDocument
from clusterd.state.held_resources import held_resources, release_bound
from clusterd.state.name_lists import abbreviate
from clusterd.state.operations import REJECTED
from clusterd.state.replicated import Replicated

_HELPER_TEXTS = {
    Helper.PLANNER: "a plan from the scheduler process (planner) on {}",
    Helper.RUNNER: "a response from the process that runs agents (runner) on {}",
    Helper.GUARD: "a response from the self-fencing process (guard) on {}",
}


def wait_documents(
    state: Replicated,
    overdue: Mapping[NodeName, frozenset[Helper]],
    operations: Sequence[OperationDocument],
) -> list[WaitDocument]:
    """Return the waits: helpers first, then lost nodes, then pending operations."""
    found: list[WaitDocument] = [
        {"kind": helper.value, "node": node, "text": text.format(node)}
        for helper, text in _HELPER_TEXTS.items()
        for node, helpers in overdue.items()
        if helper in helpers
    ]
    for member in state.members:
        found += _member_waits(state, member)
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
