"""Describe what keeps a resource from running on two nodes, and its failover delay."""

import math
from collections.abc import Iterator, Sequence
from functools import cache

from clusterd.model.exclusive import (
    LeaseLossPolicy,
    lease_loss_policies,
    own_release,
    release_setting,
)
from clusterd.model.guard_rule import StopStep
from clusterd.model.held_settings import nested
from clusterd.model.membership import Member, MemberState, WatchdogCaveat
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.protection import Protection, Suspension
from clusterd.model.release_class import most_cautious
from clusterd.model.reset_rule import reset_rule
from clusterd.model.resource import Clone, Group, Release, Resource, Role, names_within
from clusterd.model.stop_plan import slowest_related, stop_plan
from clusterd.safety.lease import takeover_wait
from clusterd.safety.timing import BOUNDS, DEFAULT, parse_timing
from clusterd.state.activity import is_active, is_promoted
from clusterd.state.bans import Bans
from clusterd.state.documents import (
    ProblemDocument,
    ProtectionBasis,
    ProtectionDocument,
)
from clusterd.state.formats import FORMAT_2
from clusterd.state.held_resources import (
    has_fence_device,
    held_resources,
    release_bound,
    resets_itself,
    trusted_watchdog,
    unfreezable_resources,
)
from clusterd.state.hosts import hosts_of
from clusterd.state.name_lists import abbreviate
from clusterd.state.protection import is_in_maintenance
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import why_stopped
from clusterd.state.timing import cluster_timing, takeover_timing
from clusterd.views.pair import needs_operator
from clusterd.views.problem_document import problem
from clusterd.views.self_reset import hosts_without_reset, reset_obstacle

_MECHANISMS = {
    Release.KERNEL: "on quorum loss, the kernel removes the address",
    Release.PROCESS: "on quorum loss, the processes are frozen or killed",
    Release.STOP: "on quorum loss, the agent stops the resource",
    Release.FENCE: "only fencing or a watchdog reset reliably stops the resource",
}
_WATCHDOG = "`clusterd --watchdog`"
_SHORTEN = (
    "to fail over sooner, lower the stop timeout with"
    " `clusterctl resource update NAME --op stop timeout=DURATION`"
)
_VM_WATCHDOG = "the watchdog of a virtual machine stops while the machine is paused"
_VM_WATCHDOG_HINT = (
    "add a fence device, or accept the risk with the property `trust-vm-watchdog: true`"
)


def protection_documents(state: Replicated, timing: str) -> list[ProtectionDocument]:
    """Return one entry for each exclusive resource and node that it runs on.

    `timing`: the name of the cluster's profile; empty for the default one.
    """
    view = _View(state, timing)
    documents = [
        document
        for name, loss_policy in lease_loss_policies(state.configuration).items()
        if loss_policy is not None and loss_policy.proof is not None and state.hosts
        for document in view.documents(name, loss_policy)
    ]
    by_node: dict[str | None, list[ProtectionDocument]] = {}
    for each in documents:
        by_node.setdefault(each["node"], []).append(each)
    for alike in by_node.values():
        _add_ordering(state, alike)
    return documents


def watchdog_problems(
    state: Replicated, protection: Sequence[ProtectionDocument]
) -> Iterator[ProblemDocument]:
    """Report the watchdogs that do not protect as their operator expects."""
    online = [each for each in state.members if each.state is MemberState.ONLINE]
    unusable = (e for e in online if e.watchdog_caveat is WatchdogCaveat.UNUSABLE)
    if nodes := abbreviate([each.name for each in unusable]):
        text = f"the watchdog is not in use on {nodes}, despite --watchdog"
        cause = "the device cannot be opened; `journalctl -u clusterd` has the error"
        hint = "load its driver, or unset RuntimeWatchdogSec in systemd; then reboot"
        yield problem("watchdog-unusable", "warning", "watchdog", text, cause, hint)
    virtual = {e.name: e for e in online if is_unaccepted_watchdog(state, e)}
    affected = {
        (top.name, NodeName(each["node"] or "")): None
        for each in protection
        if each["node"] in virtual
        and each["release"] == Release.FENCE.value
        and each["basis"] not in ("maintenance", "unleased")
        and (top := state.configuration.top_of(ResourceName(each["resource"])))
    }
    for name, node in affected:
        text = f"{name} does not fail over from {node} by its watchdog"
        if trusted_watchdog(state, virtual[node]):
            text = f"{name} may run twice if {node} is paused"
        yield problem(
            "watchdog-virtual", "warning", name, text, _VM_WATCHDOG, _VM_WATCHDOG_HINT
        )


def is_unaccepted_watchdog(state: Replicated, member: Member) -> bool:
    """Tell whether a VM has only its watchdog, and the operator has not decided."""
    return (
        member.watchdog_caveat is WatchdogCaveat.VIRTUAL
        and state.configuration.properties.trust_vm_watchdog is None
        and not has_fence_device(state, member.name)
    )


def _add_ordering(state: Replicated, documents: list[ProtectionDocument]) -> None:
    """Raise each wait to that of the slowest resource that it is ordered with."""
    own = {each["resource"]: each["wait"] for each in documents}
    if len(set(own.values())) < 2:
        return
    waits = {name: math.inf if each is None else each for name, each in own.items()}
    slowest = slowest_related(state.configuration, waits)
    for each in documents:
        if (other := slowest[each["resource"]]) != each["resource"]:
            each["wait"], each["waits_for"] = own[other], other


def _is_meant_to_be_stopped(
    state: Replicated, top: Resource, name: ResourceName
) -> bool:
    """Tell whether a stop covers primitive `name`, or a group member before it."""
    if why_stopped(top, state):
        return True
    for each in nested(top):
        is_covered = name in names_within(each)
        if isinstance(each, Group) and each.ordered and is_covered:
            names = [member.name for member in each.members]
            earlier = each.members[: names.index(name)] if name in names else ()
            if any(member.meta.target_role is Role.STOPPED for member in earlier):
                return True
        if is_covered and each.meta.target_role is Role.STOPPED:
            return True
    return False


class _View:
    def __init__(self, state: Replicated, timing: str) -> None:
        self._state = state
        initial = parse_timing(timing or DEFAULT.name)
        self._timing = cluster_timing(state, initial).in_force
        self._has_fencing = state.configuration.has_fencing
        self._holdings = cache(lambda member: held_resources(state, member.name))
        self._unfreezable = cache(lambda node: unfreezable_resources(state, node))
        self._needs_operator = cache(lambda node: needs_operator(state, node))
        self._longest_stop = cache(self._find_longest_stop)
        self._bound = cache(lambda member, each: release_bound(state, member, each))

    def documents(
        self, name: ResourceName, loss_policy: LeaseLossPolicy
    ) -> Iterator[ProtectionDocument]:
        state = self._state
        hosts = [
            each
            for each in hosts_of(state, name)
            if is_active(state.status.of(each.name, name))
            and self._holdings(each).get(name) not in each.cleared
        ]
        for member in hosts:
            yield self._running(name, loss_policy, member)
        if not hosts:
            yield self._not_running(name, loss_policy)

    def _running(
        self, name: ResourceName, loss_policy: LeaseLossPolicy, member: Member
    ) -> ProtectionDocument:
        history = self._state.status.of(member.name, name)
        protection = None if history is None else history.protection
        release = own_release(self._state.configuration, name, history) or Release.FENCE
        basis = self._basis(name, loss_policy, protection)
        is_leased = basis not in ("maintenance", "unleased")
        bound = self._bound(member, release) if is_leased else None
        document = self._document(name, release, basis, bound, member)
        document["node"] = member.name
        document["evidence"] = protection.detail if protection and is_leased else ""
        if protection is not None and is_leased:
            self._explain(document, protection, member)
        return document

    def _explain(
        self, document: ProtectionDocument, protection: Protection, member: Member
    ) -> None:
        """Point out a longer stop on the same node, and an optimistic `release:`."""
        release, found = protection.release, protection.evidence
        if release is Release.PROCESS and (names := self._unfreezable(member.name)):
            own = document["resource"]
            document["unfreezable"] = own if own in names else abbreviate(names)
        if release is Release.STOP:
            longest, slowest = self._longest_stop(member)
            document["waits_for"] = slowest if longest > protection.stop_wait else ""
        name = ResourceName(document["resource"])
        if protection.lacks_process_evidence and self._is_unpromoted(name, member):
            return  # Its agent may start the server only at the promotion.
        if found is not None and most_cautious(release, found) is not release:
            document["needs"] = found.value
            document["advice"] = (
                "the resource may run twice during a failover: its meta attribute"
                f" `release` (how it is stopped on quorum loss) is `{release.value}`,"
                f" but it seems to need `{found.value}`; remove the attribute unless"
                " running twice is harmless"
            )

    def _is_unpromoted(self, name: ResourceName, member: Member) -> bool:
        top = self._state.configuration.top_of(name)
        is_promotable = isinstance(top, Clone) and top.promotable
        return is_promotable and not is_promoted(
            self._state.status.of(member.name, name)
        )

    def _find_longest_stop(self, member: Member) -> tuple[float, str]:
        histories = (
            self._state.status.of(member.name, n) for n in self._holdings(member)
        )
        return max(
            (each.protection.stop_wait, str(history_name(each.instance)))
            for each in histories
            if each and each.protection and each.protection.release is Release.STOP
        )

    def _not_running(
        self, name: ResourceName, loss_policy: LeaseLossPolicy
    ) -> ProtectionDocument:
        """Describe it as on the host that would make its successor wait longest."""
        state = self._state
        basis = self._basis(name, loss_policy, None)
        release = Release.STOP if basis == "pending" else loss_policy.proof
        assert release is not None, "only exclusive resources are described"
        hosts, top = hosts_of(state, name), state.configuration.top_of(name)
        bans = None if top is None else Bans(top, state)
        allowed = [each for each in hosts if not (bans and bans.covers(each.name))]
        # What a node that has never been online is capable of is not known yet.
        known = [each for each in allowed if each.state is not MemberState.PENDING]
        member = max(
            known or allowed or hosts or state.hosts,
            key=lambda m: (
                release is Release.FENCE and not trusted_watchdog(state, m),
                m.is_remote,
                not m.watchdog,
                m.watchdog,
                resets_itself(state, m),
                not m.has_filter,
            ),
        )
        is_fence = release is Release.FENCE
        watchdog = trusted_watchdog(state, member) if is_fence else member.watchdog
        bound = BOUNDS.of(
            release,
            has_filter=member.has_filter,
            watchdog=watchdog if loss_policy.is_leased else 0.0,
            stop=stop_plan(state.configuration).get(name, StopStep()).within,
            resets_itself=resets_itself(state, member),
        )
        document = self._document(name, release, basis, bound, member)
        if top is not None and _is_meant_to_be_stopped(state, top, name):
            document["stopped"] = True
        return document

    def _basis(
        self,
        name: ResourceName,
        loss_policy: LeaseLossPolicy,
        protection: Protection | None,
    ) -> ProtectionBasis:
        if not loss_policy.is_leased:
            return "unleased"
        configured, is_explicit = release_setting(self._state.configuration, name)
        if protection is not None:
            if protection.suspension is not Suspension.NONE:
                return (
                    "maintenance"
                    if is_in_maintenance(self._state, name)
                    else "unleased"
                )
            configured, is_explicit = protection.configured, protection.is_explicit
            is_raised = protection.release is not configured
            if is_raised and not is_explicit and protection.evidence is not None:
                return "evidence"
        if configured is not None:
            return "explicit" if is_explicit else "declared"
        return "pending" if self._state.format >= FORMAT_2 else "assumed"

    def _document(
        self,
        name: ResourceName,
        release: Release,
        basis: ProtectionBasis,
        bound: float | None,
        member: Member,
    ) -> ProtectionDocument:
        timing = takeover_timing(self._state, member, self._timing)
        document: ProtectionDocument = {
            "resource": name,
            "node": None,
            "release": release.value,
            "basis": basis,
            "mechanism": _mechanism(release, basis),
            "evidence": "",
            "wait": None if bound is None else takeover_wait(timing, bound),
            "waits_for": "",
            "has_fencing": self._has_fencing,
            "advice": self._advice(release, basis, member),
        }
        if release is Release.STOP and basis not in ("maintenance", "unleased"):
            self._add_failed_stop(document, name)
        if self._needs_operator(member.name):
            document["needs_operator"] = True
        return document

    def _add_failed_stop(
        self, document: ProtectionDocument, name: ResourceName
    ) -> None:
        """Say what follows a failed stop without quorum, on the weakest host."""
        state = self._state
        if not reset_rule(state.configuration, name, None):
            document["failed_stop"] = "ignored"
        elif hosts := hosts_without_reset(state, [name]):
            document["failed_stop"] = "twice"
            if document["basis"] != "pending":
                advice = (*reset_obstacle(state, hosts), document["advice"])
                document["advice"] = "; ".join(filter(None, advice))
        else:
            document["failed_stop"] = "reset"

    def _advice(self, release: Release, basis: ProtectionBasis, member: Member) -> str:
        if basis == "maintenance":
            return "end maintenance mode to enable failover again"
        if basis == "assumed":
            return (
                "run `clusterctl cluster upgrade finalize`, so that the nodes can"
                " detect how to stop the resource safely"
            )
        if basis == "pending":
            return ""
        if basis == "unleased":
            if self._has_fencing:
                return ""
            return (
                "add a fence device; without one, run `clusterctl node confirm-off`"
                " after a node is lost"
            )
        match release:
            case Release.KERNEL:
                return (
                    "" if member.has_filter else "install nftables to speed up failover"
                )
            case Release.PROCESS:
                return (
                    ""
                    if member.watchdog
                    else f"use {_WATCHDOG} to be safe even if the node hangs"
                )
            case Release.STOP if self._has_fencing:
                return ""
            case Release.STOP:
                return f"{_SHORTEN}, or add a fence device"
            case Release.FENCE if self._has_fencing:
                return ""
            case Release.FENCE if is_unaccepted_watchdog(self._state, member):
                return f"{_VM_WATCHDOG}; {_VM_WATCHDOG_HINT}"
            case Release.FENCE if member.watchdog_caveat is WatchdogCaveat.VIRTUAL:
                return f"add a fence device: {_VM_WATCHDOG}"
            case Release.FENCE if member.watchdog:
                return "a fence device speeds up failover"
            case Release.FENCE:
                return f"add a fence device or {_WATCHDOG} for automatic failover"


def _mechanism(release: Release, basis: ProtectionBasis) -> str:
    match basis:
        case "maintenance":
            return "in maintenance mode, the resource keeps running on quorum loss"
        case "unleased":
            return "on quorum loss, the resource keeps running until its node is fenced"
        case "pending":
            return "on quorum loss, the processes are killed and the agent's stop runs"
        case "assumed":
            return "on quorum loss, any processes are frozen or killed"
        case _:
            return _MECHANISMS[release]
