"""Build the `Operation` that a node runs for a scheduler action (INP-90 to INP-93)."""

from collections.abc import Iterator
from dataclasses import dataclass

from clusterd.model.exclusive import ORPHAN_POLICY
from clusterd.model.names import NodeName
from clusterd.model.resource import Clone, OperationSpec, Primitive
from clusterd.model.status import NodeHistory, Operation, monitor_key
from clusterd.policy.digest import digest_of
from clusterd.policy.live.cib_configuration import node_names
from clusterd.policy.live.cib_history import recorded_operation
from clusterd.policy.live.context import DecisionContext, base_name, leaves
from clusterd.policy.live.digests import DEFAULT_TIMEOUT, effective_timeout, spec_of
from clusterd.policy.live.notation import Pair, boolean, milliseconds, role
from clusterd.policy.output.notify import NOTIFY_META
from clusterd.policy.unpack.values import is_true
from clusterd.policy.world.action import Action
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource

_NOTIFIED_TASKS = ("notify", "start", "stop", "promote", "demote")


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
    def primitive(self) -> Primitive | None:
        return self.context.primitives.get(base_name(self.resource))

    @property
    def history(self) -> NodeHistory | None:
        return self.context.history(self.resource, self.node)

    def operation(self) -> Operation:
        spec = self._spec()
        timeout = self._timeout(spec)
        loss_policy = self.context.loss_policies.get(
            base_name(self.resource), ORPHAN_POLICY
        )
        exclusive = loss_policy is not None and loss_policy.is_leased
        primitive = self.primitive
        # A removed resource uses the agent and parameters that started it.
        source: Primitive | Operation | None = primitive
        if primitive is None and self.history is not None:
            source = recorded_operation(self.history)
        own_params = spec.params if spec is not None else {}
        return Operation(
            operation_id="",
            node=NodeName(self.node.name),
            session=0,
            instance=self.context.name(self.resource),
            operation=self.action.task,
            interval=spec.interval if spec is not None else 0.0,
            timeout=timeout,
            start_delay=spec.start_delay if spec is not None else 0.0,
            expected=int(self.action.meta.get("op_target_rc", "0")),
            agent=str(source.agent) if source else "",
            params={**source.params, **own_params} if source else {},
            meta=dict(self._meta(spec, timeout)),
            exclusive=exclusive,
            release=loss_policy.release.value if loss_policy and exclusive else "",
            watch=is_true(self.resource.meta.get("events", "true")),
            digest=digest_of(primitive, spec) if primitive is not None else "",
            private=source.private if source else (),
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

    def _spec(self) -> OperationSpec | None:
        primitive = self.primitive
        if primitive is None:
            return None
        if self.action.interval:
            return spec_of(primitive, self.action.task, self.action.interval / 1000)
        return primitive.operation(self.action.task)

    def _timeout(self, spec: OperationSpec | None) -> float:
        """Return the timeout; a probe uses the most frequent monitor's (INP-90)."""
        if spec is not None:
            return effective_timeout(spec)
        primitive = self.primitive
        if not self.action.is_probe or primitive is None:
            return DEFAULT_TIMEOUT
        monitors = [each for each in primitive.recurring() if each.name == "monitor"]
        if not monitors:
            return DEFAULT_TIMEOUT
        return effective_timeout(min(monitors, key=lambda each: each.interval))

    def _meta(self, spec: OperationSpec | None, timeout: float) -> Iterator[Pair]:
        """Yield the CRM_meta_* values, without the prefix (OUT-14)."""
        yield "timeout", str(milliseconds(timeout))
        yield "on_node", self.node.name
        member = self.context.members.get(NodeName(self.node.name))
        if member is not None:
            yield "on_node_uuid", str(member.raft_id)
        if spec is not None:
            yield from _operation_meta(spec)
        clone = self.context.clones.get(base_name(self.resource))
        if clone is not None and self.resource.in_clone:
            yield from self._clone_meta(clone)
        yield from _notify_meta(self.context, self.action)
        for name in ("migrate_source", "migrate_target"):
            if name in self.action.meta:
                yield name, self.action.meta[name]

    def _clone_meta(self, clone: Clone) -> Iterator[Pair]:
        maximum = clone.maximum
        if maximum is None:
            maximum = max(1, len(node_names(self.context.state)))
        number = self.context.name(self.resource).partition(":")[2]
        yield "clone", str(self.resource.number) if clone.copies else number
        yield "clone_name", clone.name
        yield "clone_max", str(maximum)
        most = clone.maximum_per_node
        yield "clone_node_max", str(most if clone.copies else min(1, most))
        yield "globally_unique", "false"
        yield "notify", boolean(clone.notify)
        if clone.promotable:
            yield from _promotable_meta(clone)


def _promotable_meta(clone: Clone) -> Iterator[Pair]:
    """Yield the promotion limits, also under their legacy `master_*` names."""
    numbers = {
        "max": clone.promoted_maximum,
        "node_max": clone.promoted_maximum_per_node,
    }
    for name, number in numbers.items():
        text = str(1 if number is None else number)
        yield f"promoted_{name}", text
        yield f"master_{name}", text


def _operation_meta(spec: OperationSpec) -> Iterator[Pair]:
    yield "name", spec.name
    if spec.interval > 0:
        yield "interval", str(milliseconds(spec.interval))
    if spec.role is not None:
        yield "role", role(spec.role)
    if spec.on_fail is not None:
        yield "on_fail", spec.on_fail.value
    if spec.start_delay > 0:
        yield "start_delay", str(milliseconds(spec.start_delay))


def _notify_meta(context: DecisionContext, action: Action) -> Iterator[Pair]:
    """Yield an operation's notify_* values, with stable instance names (ACT-105).

    An empty list is a single space, as agents expect.
    """
    if action.task not in _NOTIFIED_TASKS or not action.notify_tables:
        return
    for key in NOTIFY_META:
        if key in action.meta:
            yield key, action.meta[key]
    names = {leaf.id: str(context.name(leaf)) for leaf in leaves(context.world)}
    for key, text in action.notify_tables.items():
        if key.endswith("_resource") and text.strip():
            yield key, " ".join(names.get(each, each) for each in text.split(" "))
        else:
            yield key, text
