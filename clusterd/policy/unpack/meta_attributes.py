"""Compute and parse a resource's effective meta-attributes.

Scheduler rules: INP-40..50.
"""

from clusterd.model.score import INFINITY
from clusterd.policy.unpack.attribute_sets import merge
from clusterd.policy.unpack.parameters import parameters
from clusterd.policy.unpack.values import (
    is_true,
    parse_bool,
    parse_interval,
    parse_role,
    parse_score,
    seconds,
    valid_score,
)
from clusterd.policy.world.enums import MultipleActive, QuorumPolicy, Requires, Role
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_CLONE_STICKINESS = "1"
_MULTIPLE = {each.value: each for each in MultipleActive}
_REQUIRES = {each.name.lower(): each for each in Requires}


def final_meta(w: World, resource: Resource) -> dict[str, str]:
    """Return the effective meta-attributes; the first value found wins.

    The order is: XML attributes, own blocks, ancestors' blocks, defaults, the parent's
    result. Rules can test the time and the resource, but not a node.
    """
    assert resource.cib is not None
    table = dict(resource.cib.attributes)
    each: Resource | None = resource
    while each is not None:
        if each.cib is not None:
            merge(w, table, each.cib.meta, resource=resource)
        each = each.parent
    merge(w, table, w.cib.rsc_defaults, resource=resource)
    if resource.is_clone:
        # Keeps instances from moving needlessly (PLC-22).
        table.setdefault("resource-stickiness", _CLONE_STICKINESS)
    if resource.parent is not None:
        for name, value in resource.parent.meta.items():
            table.setdefault(name, value)
    return table


def meta_value(resource: Resource, name: str) -> str | None:
    """Return a meta-attribute; the word "default" means unset (INP-42)."""
    value = resource.meta.get(name)
    return None if value is None or value.lower() == "default" else value


def apply_meta_attributes(w: World, resource: Resource) -> None:
    """Set the resource's fields from its effective meta-attributes."""
    meta = resource.meta
    resource.priority = parse_score(w, meta.get("priority"))
    resource.critical = parse_bool(meta.get("critical")) is not False
    resource.notify = is_true(meta.get("notify"))
    resource.interleave = is_true(meta.get("interleave"))
    resource.allow_unhealthy = is_true(meta.get("allow-unhealthy-nodes"))
    resource.stickiness = parse_score(w, meta_value(resource, "resource-stickiness"))
    resource.threshold = _threshold(w, resource)
    resource.multiple_active = _MULTIPLE.get(
        meta.get("multiple-active", "").lower(), MultipleActive.STOP_START
    )
    resource.allow_migrate = resource.migratable = _may_migrate(resource)
    resource.failure_timeout = parse_interval(meta.get("failure-timeout"))
    if resource.remote_connection:
        _set_reconnect(w, resource)
    _set_managed(w, resource)
    resource.requires = _requires(w, resource)
    resource.next_role = max(resource.next_role, target_role(w, resource))


def _threshold(w: World, resource: Resource) -> int:
    """INP-42: negative or invalid is INFINITY; 0 never bans."""
    score = valid_score(w, meta_value(resource, "migration-threshold"))
    return INFINITY if score is None or score < 0 else score


def _may_migrate(resource: Resource) -> bool:
    """INP-42: by default only connections to remote (not guest) nodes."""
    allowed = resource.meta.get("allow-migrate")
    if allowed is not None:
        return is_true(allowed)
    return resource.remote_connection and "container" not in resource.meta


def _set_reconnect(w: World, resource: Resource) -> None:
    """Use a connection's `reconnect_interval` as its failure timeout (INP-42)."""
    text = parameters(w, resource, None).get("reconnect_interval")
    interval = parse_interval(text)
    if interval > 0:
        resource.reconnect_interval = seconds(interval)
        resource.failure_timeout = interval


def _set_managed(w: World, resource: Resource) -> None:
    """Apply `is-managed`, which maintenance mode overrides (INP-45)."""
    managed = parse_bool(meta_value(resource, "is-managed"))
    resource.managed = managed is not False
    if w.options.maintenance or is_true(resource.meta.get("maintenance")):
        resource.managed = False
        resource.in_maintenance = True


def _requires(w: World, resource: Resource) -> Requires:
    """Return the effective `requires` (INP-50)."""
    wanted = _REQUIRES.get(resource.meta.get("requires", "").lower())
    if wanted is None:
        return _requires_by_default(w, resource)
    if wanted is Requires.UNFENCING and (
        resource.fence_device or not w.options.fencing_enabled
    ):
        return Requires.QUORUM
    return wanted


def _requires_by_default(w: World, resource: Resource) -> Requires:
    if resource.fence_device or resource.remote_connection:
        return Requires.QUORUM
    if w.unfencing:
        # As for an explicit value, unfencing needs fencing to be enabled.
        return Requires.UNFENCING if w.options.fencing_enabled else Requires.QUORUM
    if w.options.fencing_enabled:
        return Requires.FENCING
    if w.options.no_quorum_policy is QuorumPolicy.IGNORE:
        return Requires.NOTHING
    return Requires.QUORUM


def target_role(w: World, resource: Resource) -> Role:
    """Return the role limit set by `target-role`, or UNKNOWN for none (INP-41)."""
    text = resource.meta.get("target-role")
    if text is None or text.lower() == "default":
        return Role.UNKNOWN
    try:
        role = parse_role(text)
    except ValueError as error:
        w.notices.append(f"{resource.id}: target-role ignored: {error}")
        return Role.UNKNOWN
    if role is Role.STOPPED:
        return role
    if role > Role.STARTED and not resource.top_below_bundle.promotable:
        w.notices.append(f"{resource.id}: target-role `{text}` ignored: not promotable")
        return Role.UNKNOWN
    return role if role is Role.UNPROMOTED else Role.UNKNOWN
