"""Find the single-instance resources that a node must stop before they fail over.

A node holds such a resource if it might be active there. This also applies to a lost
node.

The node uses these functions to instruct its guard, and the coordinator uses them to
decide how long a failover waits. Sharing them keeps both sides in agreement.
"""

from clusterd.model.at_most_once import held_class
from clusterd.model.exclusive import activating_operation, is_unleased
from clusterd.model.fence_hosts import may_target
from clusterd.model.guard_rule import GuardRule, ResetRule, StopStep
from clusterd.model.isolation import started_without_quorum
from clusterd.model.membership import Member, ResetAbility, WatchdogCaveat
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.protection import Protection, Suspension
from clusterd.model.release_class import stops_only_processes
from clusterd.model.remote_placement import resources_on
from clusterd.model.reset_rule import reset_rule
from clusterd.model.resource import Release, primitives_of
from clusterd.model.result import Outcome
from clusterd.model.status import NodeHistory
from clusterd.model.stop_plan import stop_plan
from clusterd.safety.timing import BOUNDS
from clusterd.state.activity import is_active
from clusterd.state.protection import is_in_maintenance
from clusterd.state.replicated import Replicated


def held_resources(state: Replicated, node: NodeName) -> dict[ResourceName, Release]:
    """Return every exclusive primitive that may be active on `node`, with its class.

    This includes primitives that were never probed there, unless `node` is a remote
    member on which they may not run.
    """
    member = state.member(node)
    if member is not None and member.is_witness:
        return {}
    status = state.status
    configuration = state.configuration
    tops = configuration.resources
    if member is not None and member.is_remote:
        allowed = resources_on(configuration, status, node)
        tops = tuple(filter(None, map(configuration.top_of, allowed)))
    names = {each.name for top in tops for each in primitives_of(top)}
    names |= {history_name(each.instance) for each in status.histories_on(node)}
    found: dict[ResourceName, Release] = {}
    for name in sorted(names):
        release = held_class(configuration, name, status.of(node, name))
        if release is not None:
            found[name] = release
    return found


def leased_resources(state: Replicated, node: NodeName) -> dict[ResourceName, Release]:
    """Return the held resources that stop when the lease ends."""
    configuration, status = state.configuration, state.status
    return {
        name: release
        for name, release in held_resources(state, node).items()
        if not is_unleased(configuration, name, status.of(node, name))
    }


def unleased_resources(state: Replicated, node: NodeName) -> frozenset[ResourceName]:
    """Return the held resources that keep running without a lease."""
    return frozenset(
        held_resources(state, node).keys() - leased_resources(state, node).keys()
    )


def started_without_quorum_on(state: Replicated, node: NodeName) -> set[ResourceName]:
    """Return the primitives with `on-doubt: start` that `node` is known to run."""
    return {
        name
        for name in started_without_quorum(state.configuration)
        if (history := state.status.of(node, name)) is not None
        and (activating_operation(history) or is_active(history))
    }


def guard_rules(state: Replicated, node: NodeName) -> dict[ResourceName, GuardRule]:
    """Return what the guard of `node` does with each resource when the lease ends."""
    configuration, status = state.configuration, state.status
    rules: dict[ResourceName, GuardRule] = {}
    for name, release in held_resources(state, node).items():
        history = status.of(node, name)
        if history is not None and history.protection is not None:
            rules[name] = _rule(history, history.protection)
        elif is_unleased(configuration, name, history):
            continue
        elif release is Release.FENCE and _outlasts_lease(state, node, name):
            rules[name] = GuardRule.SUSPENDED
        else:
            rules[name] = GuardRule(release.value)
    return rules


def _outlasts_lease(state: Replicated, node: NodeName, name: ResourceName) -> bool:
    """Tell whether class `fence` without a record may be left alone in maintenance.

    Without a watchdog the coordinator waits for fencing in any case.
    """
    member = state.member(node)
    return member is not None and not member.watchdog and is_in_maintenance(state, name)


def _rule(history: NodeHistory, protection: Protection) -> GuardRule:
    """Return a rule that also satisfies any class the log may hold before we see it."""
    if protection.is_left_alone:
        return GuardRule.SUSPENDED
    configured = protection.configured
    if protection.is_explicit or configured is Release.FENCE:
        # During a change of the setting the coordinator still waits for the old one.
        is_known = protection.release is configured or configured is Release.FENCE
    else:
        is_known = protection.evidence is not None
    # An agent that is still bringing it up must be killed before the stop runs.
    is_starting = protection.awaits or any(
        each.operation == "promote" for each in history.pending
    )
    if not is_known or (is_starting and protection.release is Release.STOP):
        return GuardRule.UNKNOWN
    return GuardRule(protection.release.value)


def reset_rule_on(
    state: Replicated, node: NodeName, name: ResourceName, rule: GuardRule
) -> ResetRule:
    """Return when a guard with this rule and no watchdog resets `node` for `name`.

    A reset helps only if the successor waits for class `stop`, or may yet have to.
    """
    history = state.status.of(node, name)
    record = None if history is None else history.protection
    may_wait = record is None or record.release is Release.STOP or bool(record.awaits)
    if rule not in (GuardRule.STOP, GuardRule.UNKNOWN) or not may_wait:
        return ResetRule.NEVER
    return reset_rule(state.configuration, name, history)


def stop_wait(state: Replicated, node: NodeName) -> float:
    """Return the seconds that `node` may need to stop its resources of class `stop`."""
    plan = stop_plan(state.configuration)
    waits = [0.0]
    for name, release in held_resources(state, node).items():
        if release is not Release.STOP:
            continue
        history = state.status.of(node, name)
        if history is not None and (record := history.protection) is not None:
            own = record.stop_wait if record.release is Release.STOP else 0.0
            waits.append(max(own, record.deferral_wait))
        else:
            waits.append(plan.get(name, StopStep()).within)
    return max(waits)


def teardown_time(state: Replicated, node: NodeName) -> float:
    """Return the seconds that `node` may need to stop its resources of all classes."""
    plan = stop_plan(state.configuration)
    steps = (plan.get(name, StopStep()) for name in leased_resources(state, node))
    longest = max((each.within for each in steps), default=0.0)
    return BOUNDS.stop_startup + max(longest, stop_wait(state, node))


def release_bound(state: Replicated, member: Member, release: Release) -> float | None:
    """Return how long after its lease `member` may still hold this class (seconds).

    None: until it is fenced.
    """
    if is_stop_awaited(member, release):
        return None
    has_filter = member.has_filter
    if release is Release.FENCE:
        watchdog = effective_watchdog(state, member)
        return BOUNDS.of(release, has_filter=has_filter, watchdog=watchdog)
    stop = stop_wait(state, member.name) if release is Release.STOP else 0.0
    return BOUNDS.of(
        release,
        has_filter=has_filter,
        watchdog=member.watchdog,
        stop=stop,
        resets_itself=resets_itself(state, member),
    )


def is_stop_awaited(member: Member, release: Release) -> bool:
    """Tell whether the member's report of an overdue stop keeps this class held."""
    return release is Release.STOP and bool(member.overdue_session)


def is_self_reset_on(state: Replicated) -> bool:
    """Return the property `self-reset`, or this cluster's default for it."""
    configured = state.configuration.properties.self_reset
    return state.resets_by_default if configured is None else configured


def resets_itself(state: Replicated, member: Member) -> bool:
    """Tell whether the member's guard enforces class `stop` by resetting its host."""
    return is_self_reset_on(state) and member.reset_ability is ResetAbility.READY


def effective_watchdog(state: Replicated, member: Member) -> float:
    """Return the member's watchdog timeout if it covers all its resources, or 0.

    A blocked resource causes no reset, but ends with one that is certain to come.
    """
    watchdog = trusted_watchdog(state, member)
    if not watchdog or not (unleased := unleased_resources(state, member.name)):
        return watchdog
    is_covered = all(is_blocked(state.status.of(member.name, e)) for e in unleased)
    is_certain = any(map(_starves_watchdog, state.status.histories_on(member.name)))
    return watchdog if is_covered and is_certain else 0.0


def _starves_watchdog(history: NodeHistory) -> bool:
    """Tell whether the node's guard is known to have the rule `fence` for this.

    A result of a monitor shows that the node has seen the class that it had reported.
    """
    record = history.protection
    if record is None or record.awaits or record.suspension is not Suspension.NONE:
        return False
    is_seen = any(e.outcome is not Outcome.PENDING for e in history.monitors.values())
    return _rule(history, record) is GuardRule.FENCE and (
        record.configured is Release.FENCE or is_seen
    )


def is_blocked(history: NodeHistory | None) -> bool:
    """Tell whether a failure has taken the resource out of the lease."""
    record = None if history is None else history.protection
    return record is not None and record.suspension is Suspension.BLOCKED


def trusted_watchdog(state: Replicated, member: Member) -> float:
    """Return the member's watchdog timeout if a reset by it counts as fencing, or 0.

    That of a virtual machine needs the operator's consent. An upgraded cluster has
    relied on it before, and goes on doing so where it has no fence device.
    """
    if member.watchdog_caveat is not WatchdogCaveat.VIRTUAL:
        return member.watchdog
    is_trusted = state.configuration.properties.trust_vm_watchdog
    if is_trusted is None:
        is_trusted = state.is_upgraded and not has_fence_device(state, member.name)
    return member.watchdog if is_trusted else 0.0


def has_fence_device(state: Replicated, node: NodeName) -> bool:
    """Tell whether fencing is enabled, and some device may be able to fence `node`."""
    configuration = state.configuration
    return configuration.has_fencing and any(
        may_target(each.params, node) for each in configuration.fence_devices()
    )


def unfreezable_resources(state: Replicated, node: NodeName) -> list[ResourceName]:
    """Return the resources that `node` must stop as soon as its lease ends.

    See docs/decisions/guard-freezes-processes.md.
    """
    return [
        name
        for name, rule in guard_rules(state, node).items()
        if rule is not GuardRule.SUSPENDED
        and not _may_be_frozen(state, name, rule, state.status.of(node, name))
    ]


def _may_be_frozen(
    state: Replicated, name: ResourceName, rule: GuardRule, history: NodeHistory | None
) -> bool:
    if history is None or history.protection is None or history.pending:
        return False
    record, primitive = history.protection, state.configuration.primitive(name)
    if primitive is None or record.evidence is not record.release:
        return False
    is_declared = record.configured is Release.PROCESS
    return rule is GuardRule.KERNEL or (
        rule is GuardRule.PROCESS
        and (is_declared or stops_only_processes(primitive.agent))
    )
