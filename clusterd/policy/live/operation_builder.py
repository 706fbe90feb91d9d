"""Build the `Operation` that a node runs for a scheduler action.

Parameters, options and timeouts are the scheduler's resolved values (INP-85, INP-90).
"""

from collections.abc import Iterator
from dataclasses import dataclass

from clusterd.model.agent import RELOAD
from clusterd.model.cib import Op
from clusterd.model.exclusive import ORPHAN_POLICY
from clusterd.model.names import NodeName
from clusterd.model.replicas import numbered_name
from clusterd.model.resource import Clone, OperationSpec, Primitive
from clusterd.model.status import RELOAD_ASKED, NodeHistory, Operation, monitor_key
from clusterd.policy.digest import digest_of, is_same, resolve_operation
from clusterd.policy.history.digest import DigestMatch
from clusterd.policy.live.cib_history import CHANGED, recorded_operation
from clusterd.policy.live.context import DecisionContext, base_name, leaves
from clusterd.policy.live.notation import Pair, boolean
from clusterd.policy.live.started import StartedInstance, started_instance
from clusterd.policy.unpack.values import is_true
from clusterd.policy.world.action import Action
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource

_EXPECTED = "op_target_rc"
_NOTIFIED_TASKS = ("notify", "start", "stop", "promote", "demote")
_STARTING_TASKS = ("start", "migrate_from")
_UPDATING_TASKS = (*_STARTING_TASKS, RELOAD)
_ENDING_TASKS = ("stop", "demote")
_ACTIVE_LISTS = ("active", "promoted", "master", "unpromoted", "slave")


def build_operation(context: DecisionContext, action: Action) -> Operation | None:
    """Return the operation for an action, or None if it has none.

    The coordinator fills in `operation_id`, `session` and `transition`.
    """
    resource, node = action.resource, action.node
    if resource is None or node is None:
        return None
    builder = _OperationBuilder(
        context=context, action=action, resource=resource, node=node
    )
    return builder.cancelled() if action.task == "cancel" else builder.operation()


@dataclass(frozen=True, slots=True, kw_only=True)
class _OperationBuilder:
    context: DecisionContext
    action: Action
    resource: Resource
    node: Node

    @property
    def history(self) -> NodeHistory | None:
        return self.context.history(self.resource, self.node)

    def operation(self) -> Operation:
        context, action, name = self.context, self.action, base_name(self.resource)
        loss_policy = context.loss_policies.get(name, ORPHAN_POLICY)
        exclusive = loss_policy is not None and loss_policy.is_leased
        spec = resolve_operation(
            context.world, self.resource, self.node, action.task, action.interval
        )
        started = started_instance(context, self.resource, self.node)
        resolved, digest = self._definition(started, spec)
        # A removed resource uses the agent and parameters that started it.
        recorded = None
        if resolved is None and self.history is not None:
            recorded = recorded_operation(self.history)
        source = resolved or recorded
        described = context.primitives.get(name) or recorded
        instance, meta = context.name(self.resource), dict(self._meta())
        start = started.start if started else recorded
        if start is not None and not self._follows(_STARTING_TASKS):
            instance = start.instance
            if action.is_probe or action.task in _ENDING_TASKS:
                meta |= start.clone_meta
            elif "clone" in meta:
                meta["clone"] = start.meta.get("clone", meta["clone"])
        return Operation(
            operation_id="",
            node=NodeName(self.node.name),
            session=0,
            instance=instance,
            operation=action.task,
            interval=spec.interval,
            timeout=int(action.meta["timeout"]) / 1000,
            start_delay=int(action.meta.get("start-delay", "0")) / 1000,
            expected=int(action.meta.get(_EXPECTED, "0")),
            agent=str(source.agent) if source else "",
            params={**source.params, **spec.params} if source else {},
            meta=meta,
            exclusive=exclusive,
            release=loss_policy.release.value if loss_policy and exclusive else "",
            watch=is_true(self.resource.meta.get("events", "true")),
            digest=digest,
            private=described.private if described else (),
        )

    def _definition(
        self, started: StartedInstance | None, spec: OperationSpec
    ) -> tuple[Primitive | None, str]:
        """Return the agent and parameters to use, and the digest; None if removed.

        A running instance keeps its own until it is started again or reloaded.
        """
        context, action = self.context, self.action
        resolved = context.resolved(self.resource, self.node)
        if resolved is None:
            return None, ""
        # A reload's digest replaces that of the start, so its own parameters stay out.
        current = digest_of(resolved, None if action.task == RELOAD else spec)
        if started is None:
            return resolved, current
        # A remote member that may no longer run it must not learn new parameters.
        is_excluded = context.is_excluded(self.resource, self.node)
        is_outdated = started.match is not DigestMatch.MATCH
        if not is_excluded and (not is_outdated or self._follows(_UPDATING_TASKS)):
            return resolved, current
        if not action.interval and is_outdated:
            # The result must show the scheduler that the change is still due.
            digest = CHANGED if is_same(started.digest, current) else started.digest
            return started.primitive, digest
        if is_excluded or context.rollout(self.resource, self.node) is not None:
            return started.primitive, digest_of(started.primitive, spec)
        # With another digest, this monitor would be rescheduled without end. A restart
        # replaces it, but a reload does not.
        is_reloadable = started.match is DigestMatch.MISMATCH
        return resolved if is_reloadable else started.primitive, current

    def _follows(self, tasks: tuple[str, ...]) -> bool:
        """Tell whether the action is one of `tasks`, or runs after one."""
        action = self.action
        task = (
            action.meta["notify_operation"] if action.task == "notify" else action.task
        )
        if task in _ENDING_TASKS or action.is_probe:
            return False
        return any(
            each.task in tasks and each.in_graph and each.node is self.node
            for each in self.resource.actions
        )

    def cancelled(self) -> Operation | None:
        """Return the recurring operation to cancel, as it was dispatched."""
        history = self.history
        if history is None:
            return None
        seconds = self.action.interval / 1000
        key = monitor_key(self.action.cancel_of, seconds)
        return history.recurring.get(key) or Operation(
            operation_id="",
            node=NodeName(self.node.name),
            session=0,
            instance=history.instance,
            operation=self.action.cancel_of,
            interval=seconds,
        )

    def _meta(self) -> Iterator[Pair]:
        """Yield the CRM_meta_* values, without the prefix (OUT-14)."""
        yield from _operation_meta(self.action)
        yield "on_node", self.node.name
        member = self.context.members.get(NodeName(self.node.name))
        if member is not None:
            yield "on_node_uuid", str(member.raft_id)
        clone = self.context.clones.get(base_name(self.resource))
        if clone is not None and self.resource.in_clone:
            yield from self._clone_meta(clone)
        yield from _notify_meta(self.context, self.action)
        if self.action.task == RELOAD and self._is_reload_requested():
            yield "reload_requested", "true"

    def _is_reload_requested(self) -> bool:
        start = self.history.last_start if self.history else None
        return start is not None and start.digest.startswith(RELOAD_ASKED)

    def _clone_meta(self, clone: Clone) -> Iterator[Pair]:
        top = self.resource.top
        number = self.context.name(self.resource).partition(":")[2]
        yield "clone", str(self.resource.number) if clone.copies else number
        yield "clone_name", clone.name
        # The scheduler's value is capped at the number of nodes.
        scope = self.context.state.scope
        omitted = scope.omitted_hosts.get(clone.name, 0) if scope else 0
        yield "clone_max", str(max(top.clone_max + omitted, clone.maximum or 0))
        yield "clone_node_max", str(top.clone_node_max)
        yield "globally_unique", boolean(_is_unique(clone))
        yield "notify", boolean(top.notify)
        if top.promotable:
            for prefix in ("promoted", "master"):  # Older agents read `master_*`.
                yield f"{prefix}_max", str(top.promoted_max)
                yield f"{prefix}_node_max", str(top.promoted_node_max)


def _is_unique(clone: Clone | None) -> bool:
    """Tell whether its agents see numbered instances; those of a bundle do not."""
    return clone is not None and bool(clone.copies and clone.globally_unique)


def _operation_meta(action: Action) -> Iterator[Pair]:
    """Yield the operation's options, including defaults and rules (INP-90)."""
    omitted = {_EXPECTED}
    is_written = isinstance(action.op, Op) and action.op.get("on-fail")
    if action.task == "stop" and not is_written:
        # An implied `block` must not keep the executor from killing the resource.
        omitted.add("on-fail")
    for name, value in action.meta.items():
        if name not in omitted:
            yield name.replace("-", "_"), value


def _notify_meta(context: DecisionContext, action: Action) -> Iterator[Pair]:
    """Yield an operation's notify_* values, with stable instance names (ACT-105).

    An empty list is a single space, as agents expect.
    """
    if action.task not in _NOTIFIED_TASKS or not action.notify_tables:
        return
    names = {
        leaf.id: numbered_name(leaf.id)
        if _is_unique(context.clones.get(base_name(leaf)))
        else str(context.name(leaf))
        for leaf in leaves(context.world)
    }
    for key, text in _without_crashed(context, action).items():
        if key.endswith("_resource") and text.strip():
            yield key, " ".join(names.get(each, each) for each in text.split(" "))
        else:
            yield key, text


def _without_crashed(context: DecisionContext, action: Action) -> dict[str, str]:
    """List crashed primaries as inactive: agents wait for the active ones."""
    tables = dict(action.notify_tables)
    clone = action.resource and context.clones.get(base_name(action.resource))
    if action.resource is None or clone is None or not clone.promotable:
        return tables
    crashed = {
        leaf.id
        for leaf in action.resource.top.leaves()
        for node in leaf.active
        if context.at_most_once.is_crashed_primary(context.history(leaf, node))
    }
    if not crashed:
        return tables
    for word in _ACTIVE_LISTS:
        keys = f"notify_{word}_resource", f"notify_{word}_uname"
        pairs = zip(*(tables[key].split() for key in keys), strict=False)
        kept = [pair for pair in pairs if pair[0] not in crashed]
        for column, key in enumerate(keys):
            tables[key] = " ".join(pair[column] for pair in kept) or " "
    inactive = {*tables["notify_inactive_resource"].split(), *crashed}
    return tables | {"notify_inactive_resource": " ".join(sorted(inactive))}
