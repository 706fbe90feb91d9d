"""Derive each resource's policy for quorum loss: stop, freeze or keep running.

The policy also says what a failover must wait for. Only exclusive resources have one.

An exclusive resource must never be active on two nodes at once.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from clusterd.model.configuration import Configuration, NoQuorumPolicy
from clusterd.model.names import ResourceName
from clusterd.model.protection import Suspension
from clusterd.model.release_class import configured_release, most_cautious
from clusterd.model.resource import Clone, Meta, OnDoubt, Primitive, Release
from clusterd.model.status import NodeHistory, Operation

_ACTIVATING = ("start", "migrate_from")
_ON_DOUBT_BY_QUORUM_POLICY = {
    NoQuorumPolicy.STOP: OnDoubt.STOP,
    NoQuorumPolicy.DEMOTE: OnDoubt.STOP,  # No other node could verify a demotion.
    NoQuorumPolicy.FENCE: OnDoubt.STOP,
    NoQuorumPolicy.FREEZE: OnDoubt.FREEZE,
    NoQuorumPolicy.IGNORE: OnDoubt.KEEP,
}


@dataclass(frozen=True, slots=True)
class LeaseLossPolicy:
    """What the configuration says happens to a resource when a lease ends."""

    on_doubt: OnDoubt
    release: Release

    @property
    def is_leased(self) -> bool:
        """Whether the resource may run only while its node holds a lease."""
        return self.on_doubt is OnDoubt.STOP

    @property
    def proof(self) -> Release | None:
        """The release class that a failover waits for; None if it does not wait."""
        match self.on_doubt:
            case OnDoubt.KEEP | OnDoubt.START:
                return None
            case OnDoubt.FREEZE:
                return Release.FENCE
            case OnDoubt.STOP:
                return self.release


ORPHAN_POLICY = LeaseLossPolicy(OnDoubt.STOP, Release.PROCESS)
"""The policy for a removed resource, which is assumed to be exclusive."""


def lease_loss_policies(
    configuration: Configuration,
) -> dict[ResourceName, LeaseLossPolicy | None]:
    """Return the policy of each primitive; None if it is not exclusive."""
    names = (each.name for each in configuration.primitives())
    return {name: _lease_loss_policy(configuration, name) for name in names}


def release_of(configuration: Configuration, name: ResourceName) -> Release | None:
    """Return the configured release class of a primitive; None if there is no wait.

    This applies to a node that was never told to start or probe the resource. For other
    nodes, see `release_in_force`.
    """
    loss_policy = _lease_loss_policy(configuration, name)
    return None if loss_policy is None else loss_policy.proof


def _lease_loss_policy(
    configuration: Configuration, name: ResourceName
) -> LeaseLossPolicy | None:
    """Return the policy of primitive `name`; None if it is not exclusive.

    Anonymous clone instances are not exclusive, because they never fail over. The
    exceptions are promotable clones (an instance may still be promoted), clones limited
    to one instance, named instances (each has its own identity, such as an address),
    and clones that need the lease to decide a partition.
    """
    top, primitive = configuration.top_of(name), configuration.primitive(name)
    # Removed, or from before the clone had named instances.
    if top is None or primitive is None:
        return ORPHAN_POLICY
    if isinstance(top, Clone) and not (
        top.promotable or top.maximum == 1 or top.copies or top.needs_lease
    ):
        return None
    if isinstance(top, Primitive) and top.agent.is_fence:
        return None  # Any node may use a device; running it only monitors it.
    metas = [primitive.meta, top.meta, configuration.resource_defaults]
    on_doubt = configured_on_doubt(configuration, name)
    release, _ = _setting(configuration, primitive, metas)
    policy = configuration.properties.no_quorum_policy
    return LeaseLossPolicy(
        on_doubt or _ON_DOUBT_BY_QUORUM_POLICY[policy], release or Release.PROCESS
    )


def configured_on_doubt(
    configuration: Configuration, name: ResourceName
) -> OnDoubt | None:
    """Return the `on-doubt` that a primitive has or inherits; None if it is unset."""
    parts = (configuration.primitive(name), configuration.top_of(name))
    metas = (*(each.meta for each in parts if each), configuration.resource_defaults)
    return next((each.on_doubt for each in metas if each.on_doubt), None)


def asks_to_stop(configuration: Configuration, names: Iterable[ResourceName]) -> bool:
    """Tell whether one of these must stop without quorum, even with only two voters."""
    policy = configuration.properties.no_quorum_policy
    by_policy = policy in (NoQuorumPolicy.DEMOTE, NoQuorumPolicy.FENCE)
    return any(
        by_policy or configured_on_doubt(configuration, name) is OnDoubt.STOP
        for name in names
    )


def release_setting(
    configuration: Configuration, name: ResourceName
) -> tuple[Release | None, bool]:
    """Return the explicit or declared class of a primitive, and if it is explicit."""
    top, primitive = configuration.top_of(name), configuration.primitive(name)
    if top is None or primitive is None:
        return None, False
    metas = [primitive.meta, top.meta, configuration.resource_defaults]
    return _setting(configuration, primitive, metas)


def _setting(
    configuration: Configuration, primitive: Primitive, metas: list[Meta]
) -> tuple[Release | None, bool]:
    if configuration.properties.no_quorum_policy is NoQuorumPolicy.FENCE:
        return Release.FENCE, True
    explicit = next((each.release for each in metas if each.release), None)
    return configured_release(primitive, explicit), explicit is not None


def release_in_force(
    configuration: Configuration, name: ResourceName, history: NodeHistory | None
) -> Release | None:
    """Return the class with which primitive `name` leaves the node of `history`.

    That is its `own_release`, or `stop` while the stop of a dependent may need it.
    """
    release = own_release(configuration, name, history)
    record = None if history is None else history.protection
    if release is not None and record is not None and record.deferral_wait:
        return most_cautious(release, Release.STOP)
    return release


def own_release(
    configuration: Configuration, name: ResourceName, history: NodeHistory | None
) -> Release | None:
    """Return the release class of primitive `name` on the node of `history`.

    The class it was started with applies: a later configuration change does not change
    what the node's guard was told.
    """
    if history is not None and (protection := history.protection) is not None:
        is_leased = protection.suspension is Suspension.NONE
        return protection.release if is_leased else Release.FENCE
    operation = activating_operation(history)
    if operation is None:
        return release_of(configuration, name)
    if operation.exclusive:
        return Release(operation.release)
    # It was started without a lease. If it has since become exclusive, that node's
    # guard will not stop it, so only fencing can.
    return None if release_of(configuration, name) is None else Release.FENCE


def is_unleased(
    configuration: Configuration, name: ResourceName, history: NodeHistory | None
) -> bool:
    """Tell whether primitive `name` keeps running on the node after its lease ends.

    The watchdog does not cover it either, because the guard does not know about it.
    """
    if history is not None and history.protection is not None:
        return history.protection.suspension is not Suspension.NONE
    operation = activating_operation(history)
    if operation is not None:
        return not operation.exclusive
    loss_policy = _lease_loss_policy(configuration, name)
    return loss_policy is None or not loss_policy.is_leased


def activating_operation(history: NodeHistory | None) -> Operation | None:
    """Return the operation that started, or is starting, the resource.

    For a resource that was found running, this is the probe. None if it is not running.
    """
    if history is None:
        return None
    coming = (each for each in history.pending if each.operation in _ACTIVATING)
    return next(coming, history.started)
