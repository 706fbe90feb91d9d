"""Which resources may exist only once, and who takes them from a lost node."""

from dataclasses import dataclass

from clusterd.model.configuration import Configuration, NoQuorumPolicy
from clusterd.model.names import ResourceName
from clusterd.model.protection import Suspension
from clusterd.model.release_class import configured_release
from clusterd.model.resource import (
    Bundle,
    Clone,
    Group,
    Meta,
    OnDoubt,
    Primitive,
    Release,
    Resource,
    primitives_of,
)
from clusterd.model.status import NodeHistory, Operation

_ACTIVATING = ("start", "migrate_from")
_ON_DOUBT_BY_QUORUM_POLICY = {
    NoQuorumPolicy.STOP: OnDoubt.STOP,
    NoQuorumPolicy.DEMOTE: OnDoubt.STOP,  # Nobody could see whether it was in time.
    NoQuorumPolicy.FENCE: OnDoubt.STOP,
    NoQuorumPolicy.FREEZE: OnDoubt.FREEZE,
    NoQuorumPolicy.IGNORE: OnDoubt.KEEP,
}


@dataclass(frozen=True, slots=True)
class LeaseLossPolicy:
    """What becomes of a resource on a node whose lease ended, as it is configured."""

    on_doubt: OnDoubt
    release: Release

    @property
    def is_leased(self) -> bool:
        """Whether it may run only while the lease of its node lasts."""
        return self.on_doubt is OnDoubt.STOP

    @property
    def proof(self) -> Release | None:
        """How others know that it is gone; None: they need not."""
        match self.on_doubt:
            case OnDoubt.KEEP:
                return None
            case OnDoubt.FREEZE:
                return Release.FENCE
            case OnDoubt.STOP:
                return self.release


ORPHAN_POLICY = LeaseLossPolicy(OnDoubt.STOP, Release.PROCESS)
"""Of what is no longer configured: nobody can say that a second one does no harm."""


def lease_loss_policies(
    configuration: Configuration,
) -> dict[ResourceName, LeaseLossPolicy | None]:
    """Return what becomes of each primitive; None: nothing, it is bound to its node."""
    return {
        each.name: _lease_loss_policy(configuration, top, each.name)
        for top in configuration.resources
        for each in primitives_of(top)
    }


def release_of(configuration: Configuration, name: ResourceName) -> Release | None:
    """Return how primitive `name` leaves a node whose lease ended; None: it stays.

    This is the class by the configuration alone. It applies to a node that was never
    told to start or probe the resource; for others see `release_in_force`.
    """
    loss_policy = _lease_loss_policy(configuration, configuration.top_of(name), name)
    return None if loss_policy is None else loss_policy.proof


def _lease_loss_policy(
    configuration: Configuration, top: Resource | None, name: ResourceName
) -> LeaseLossPolicy | None:
    """Return what becomes of primitive `name` in `top`; None: it is bound to its node.

    So are the copies of a clone: no second one can appear elsewhere. Those of a
    promotable clone do leave: nobody could say that one is not promoted any more. And
    so does an only copy, which is to be the only one, and one with something of its
    own, such as an address.
    """
    primitive = _primitive(top, name)
    if top is None or primitive is None:  # Perhaps a copy from before they had names.
        return ORPHAN_POLICY
    if isinstance(top, Clone) and not (
        top.promotable or top.maximum == 1 or top.copies
    ):
        return None
    if isinstance(top, Primitive) and top.agent.is_fence:
        return None  # Every node may call a device; to run it is to look after it.
    metas = _meta_chain(top, name, configuration.resource_defaults)
    on_doubt = next((each.on_doubt for each in metas if each.on_doubt), None)
    release, _ = _setting(configuration, primitive, metas)
    policy = configuration.properties.no_quorum_policy
    return LeaseLossPolicy(
        on_doubt or _ON_DOUBT_BY_QUORUM_POLICY[policy], release or Release.PROCESS
    )


def release_setting(
    configuration: Configuration, name: ResourceName
) -> tuple[Release | None, bool]:
    """Return the explicit or declared class of a primitive, and if it is explicit."""
    top = configuration.top_of(name)
    primitive = _primitive(top, name)
    if top is None or primitive is None:
        return None, False
    metas = _meta_chain(top, name, configuration.resource_defaults)
    return _setting(configuration, primitive, metas)


def _setting(
    configuration: Configuration, primitive: Primitive, metas: list[Meta]
) -> tuple[Release | None, bool]:
    if configuration.properties.no_quorum_policy is NoQuorumPolicy.FENCE:
        return Release.FENCE, True
    explicit = next((each.release for each in metas if each.release), None)
    return configured_release(primitive, explicit), explicit is not None


def _primitive(top: Resource | None, name: ResourceName) -> Primitive | None:
    parts = () if top is None else primitives_of(top)
    return next((each for each in parts if each.name == name), None)


def release_in_force(
    configuration: Configuration, name: ResourceName, history: NodeHistory | None
) -> Release | None:
    """Return how primitive `name` leaves the node of `history`, as `release_of` does.

    What counts is how it was started there: a configuration that changed since
    cannot change what its guard was told.
    """
    if history is not None and (protection := history.protection) is not None:
        is_leased = protection.suspension is Suspension.NONE
        return protection.release if is_leased else Release.FENCE
    operation = activating_operation(history)
    if operation is None:
        return release_of(configuration, name)
    if operation.exclusive:
        return Release(operation.release)
    # It was let run without a lease: if it has to be the only one by now, nobody
    # on that node knows to take it away.
    return None if release_of(configuration, name) is None else Release.FENCE


def is_unleased(
    configuration: Configuration, name: ResourceName, history: NodeHistory | None
) -> bool:
    """Tell whether primitive `name` goes on there, whatever becomes of the lease.

    Not even a watchdog ends it: the guard of that node was never told of it.
    """
    if history is not None and history.protection is not None:
        return history.protection.suspension is not Suspension.NONE
    operation = activating_operation(history)
    if operation is not None:
        return not operation.exclusive
    loss_policy = _lease_loss_policy(configuration, configuration.top_of(name), name)
    return loss_policy is None or not loss_policy.is_leased


def activating_operation(history: NodeHistory | None) -> Operation | None:
    """Return the order by which it runs, or is about to; None: it does not.

    What was found running has none but that of the probe that found it.
    """
    if history is None:
        return None
    coming = (each for each in history.pending if each.operation in _ACTIVATING)
    return next(coming, history.started)


def _meta_chain(top: Resource, name: ResourceName, defaults: Meta) -> list[Meta]:
    """Return where a meta attribute of primitive `name` may stand, nearest first."""
    own = [each.meta for each in primitives_of(top) if each.name == name]
    match top:
        case Primitive():
            return [*own, defaults]
        case Group() | Clone() | Bundle():
            return [*own, top.meta, defaults]
