"""Rewrite obsolete CIB constructs into their current form.

Covers the options and operation settings of schemas 1 and 2, `<lifetime>` in location
constraints, and references to resources that are no longer supported. The schema rules
were observed by upgrading documents with `cibadmin --upgrade`.

Scheduler rules: INP-3.
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace

from clusterd.model.cib import (
    Block,
    Cib,
    CibBundle,
    CibClone,
    CibConstraint,
    CibGroup,
    CibPrimitive,
    CibResource,
    Condition,
    Expression,
    Op,
    ResourceSet,
    Rule,
)

_OPTIONS = {
    "no_quorum_policy": "no-quorum-policy",
    "remove_after_stop": "remove-after-stop",
    "startup_fencing": "startup-fencing",
    "stonith_action": "stonith-action",
    "stonith_enabled": "stonith-enabled",
    "stop_orphan_actions": "stop-orphan-actions",
    "stop_orphan_resources": "stop-orphan-resources",
    "symmetric_cluster": "symmetric-cluster",
    "transition_idle_timeout": "cluster-delay",
}
"""Cluster options that were renamed."""

_RESOURCE_DEFAULTS = {
    "default-resource-stickiness": "resource-stickiness",
    "default_resource_stickiness": "resource-stickiness",
    "is-managed-default": "is-managed",
    "is_managed_default": "is-managed",
}
"""Cluster options that became defaults of resources."""

_OP_DEFAULTS = {
    "default-action-timeout": "timeout",
    "default_action_timeout": "timeout",
}
"""Cluster options that became defaults of operations."""

_OP_META = frozenset(
    {
        "enabled",
        "interval-origin",
        "on-fail",
        "record-pending",
        "role",
        "start-delay",
        "timeout",
    }
)
"""Meta-attributes of operations that were allowed among the parameters."""


_IN_RULE = frozenset({"node", "score", "role"})


def upgrade_schema(cib: Cib) -> Cib:
    """Convert a CIB of schema 1 or 2 to schema 3."""
    return replace(
        cib,
        options=tuple(_renamed(each) for each in cib.options),
        rsc_defaults=_fallback(cib.options, _RESOURCE_DEFAULTS) + cib.rsc_defaults,
        op_defaults=_fallback(cib.options, _OP_DEFAULTS)
        + tuple(_without(each, {"requires"}) for each in cib.op_defaults),
        resources=tuple(_resource(each) for each in cib.resources),
    )


def _renamed(options: Block) -> Block:
    """Return the options under their new names, without those that became defaults."""
    pairs: dict[str, str] = {}
    for name, value in _without(options, {*_RESOURCE_DEFAULTS, *_OP_DEFAULTS}).pairs:
        pairs.setdefault(_OPTIONS.get(name, name), value)
    return replace(options, pairs=tuple(pairs.items()))


def _fallback(
    options: tuple[Block, ...], names: Mapping[str, str]
) -> tuple[Block, ...]:
    """Return the options in `names` as defaults with the lowest precedence."""
    return tuple(
        # With its own id, `cib-bootstrap-options` would come first.
        replace(block, id=f"{block.id}-defaults", score="-INFINITY", pairs=pairs)
        for block in options
        if (pairs := tuple((names[k], v) for k, v in block.pairs if k in names))
    )


def _resource(resource: CibResource) -> CibResource:
    match resource:
        case CibPrimitive():
            return _primitive(resource)
        case CibGroup():
            return _group(resource)
        case (
            CibClone(child=CibPrimitive() as child)
            | CibBundle(child=CibPrimitive() as child)
        ):
            return replace(resource, child=_primitive(child))
        case CibClone(child=CibGroup() as child):
            return replace(resource, child=_group(child))
        case _:
            return resource


def _group(group: CibGroup) -> CibGroup:
    return replace(group, members=tuple(_primitive(each) for each in group.members))


def _primitive(primitive: CibPrimitive) -> CibPrimitive:
    """Move `requires` from the operations to the primitive's meta attributes."""
    return replace(
        primitive,
        meta=_requires(primitive.operations) + primitive.meta,
        operations=tuple(_op(each) for each in primitive.operations),
    )


def _requires(operations: tuple[Op, ...]) -> tuple[Block, ...]:
    """Return `requires` of start or promote as a block with the lowest precedence."""
    for each in operations:
        value = each.get("requires")
        if each.get("name") in {"start", "promote"} and value is not None:
            return (
                Block(
                    id=f"{each.id}-requires",
                    score="-INFINITY",
                    pairs=(("requires", value),),
                    line=each.line,
                ),
            )
    return ()


def _op(op: Op) -> Op:
    moved = tuple(
        replace(block, pairs=pairs)
        for block in op.params
        if (pairs := tuple(each for each in block.pairs if each[0] in _OP_META))
    )
    return replace(
        op,
        attributes={
            name: value for name, value in op.attributes.items() if name != "requires"
        },
        meta=moved + tuple(_without(each, {"requires"}) for each in op.meta),
        params=tuple(_without(each, _OP_META | {"requires"}) for each in op.params),
    )


def _without(block: Block, names: Collection[str]) -> Block:
    left = tuple(each for each in block.pairs if each[0] not in names)
    return replace(block, pairs=left)


def apply_lifetime(
    location: CibConstraint, lifetime: tuple[Rule, ...]
) -> CibConstraint:
    """Restrict a location constraint to when one of the `lifetime` rules passes."""
    if not lifetime:
        return location
    during = Rule(boolean_op="or", conditions=lifetime)
    # A node with a score overrides the rule (INP-108).
    names_node = None not in (location.get("node"), location.get("score"))
    if location.rule is not None and not names_node:
        return replace(location, rule=_and_rules(location.rule, during))
    return replace(
        location,
        attributes={
            name: value
            for name, value in location.attributes.items()
            if name not in _IN_RULE
        },
        rule=_as_rule(location, during),
    )


def _and_rules(rule: Rule, during: Rule) -> Rule:
    """Combine two rules with `and`; score and role stay on the outer rule."""
    bare = replace(rule, score=None, score_attribute=None, role=None)
    return replace(rule, boolean_op="and", conditions=(bare, during))


def _as_rule(location: CibConstraint, during: Rule) -> Rule:
    conditions: tuple[Condition, ...] = (during,)
    node = location.get("node")
    if node is not None:
        here = Expression(attribute="#uname", operation="eq", value=node)
        conditions = (here, during)
    return Rule(
        id=f"{location.id}-lifetime",
        boolean_op="and",
        score=location.get("score"),
        role=location.get("role"),
        conditions=conditions,
        line=location.line,
    )


def drop_references(cib: Cib, names: frozenset[str]) -> Cib:
    """Remove all references to `names` from constraints, sets and tags."""
    if not names:
        return cib
    return replace(
        cib,
        constraints=tuple(_constraints(cib.constraints, names)),
        tags=tuple(
            replace(each, members=_remaining(each.members, names)) for each in cib.tags
        ),
    )


def _constraints(
    constraints: tuple[CibConstraint, ...], names: frozenset[str]
) -> Iterator[CibConstraint]:
    for each in constraints:
        if any(
            each.attributes.get(key, "") in names
            for key in ("rsc", "with-rsc", "first", "then")
        ):
            continue
        sets = tuple(_sets(each.sets, names))
        if sets or not each.sets:
            yield replace(each, sets=sets)


def _sets(
    sets: tuple[ResourceSet, ...], names: frozenset[str]
) -> Iterator[ResourceSet]:
    for each in sets:
        members = _remaining(each.members, names)
        if members or not each.members:
            yield replace(each, members=members)


def _remaining(members: tuple[str, ...], names: frozenset[str]) -> tuple[str, ...]:
    return tuple(each for each in members if each not in names)
