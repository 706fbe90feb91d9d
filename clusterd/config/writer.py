"""Write a `Configuration` as canonical YAML that loads back to an equal value."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from clusterd.config.bundles import ports_tree, storage_tree
from clusterd.config.constraint_names import derived_name
from clusterd.config.emitter import Block, Flow, Items, Tree, emit, flow_of, quoted
from clusterd.config.field import Shape
from clusterd.config.field_text import (
    Pairs,
    constraint_text,
    constraint_trees,
    extra_params,
    fields_text,
    operation_text,
)
from clusterd.config.load_balancers.expansion import without_generated
from clusterd.config.load_balancers.trees import api_entries, balancer_tree
from clusterd.config.location_checks import (
    check_constraint_name,
    find_check,
    implied_order,
)
from clusterd.config.rules import rules_tree
from clusterd.config.schema import NODE
from clusterd.config.schema_bundles import BUNDLE
from clusterd.config.schema_properties import PROPERTIES
from clusterd.config.schema_resources import CLONE, DEFAULTS, GROUP, META
from clusterd.model.configuration import Configuration, FencingLevel, NodeSettings
from clusterd.model.constraint import (
    Colocation,
    Constraint,
    Location,
    Order,
    RuledLocation,
    SetColocation,
    SetOrder,
    Ticket,
)
from clusterd.model.resource import (
    Bundle,
    Clone,
    Group,
    Meta,
    OperationSpec,
    Primitive,
    Resource,
    Ruled,
)
from clusterd.model.score import INFINITY

Entries = list[tuple[str, Tree]]

_TEXTS = frozenset(
    {"resource", "with", "apart-from", "first", "then", "prefers", "avoids", "node"}
    | {"pattern", "score-attribute", "node-attribute", "ticket"}
)


def write(configuration: Configuration) -> str:
    """Return canonical YAML, omitting values that equal their defaults.

    Constraints are grouped by type. Their order within a type can matter and is kept.
    """
    balancers: Entries = [
        (each.name, balancer_tree(configuration, each))
        for each in configuration.load_balancers
    ]
    configuration = without_generated(configuration)
    sections: Entries = [("cluster", _cluster(configuration))]
    _add(sections, "nodes", _nodes(configuration.nodes))
    sections.append(("defaults", _defaults(configuration)))
    _add(sections, "operation-defaults", _operation_defaults(configuration))
    primitives = configuration.primitives()
    _add(sections, "resources", [(e.name, _primitive(e)) for e in primitives])
    _add(sections, "groups", _groups(configuration.resources))
    _add(sections, "clones", _clones(configuration.resources))
    bundles = (e for e in configuration.resources if isinstance(e, Bundle))
    _add(sections, "bundles", [(e.name, _bundle(e)) for e in bundles])
    _add(sections, "load-balancers", balancers)
    _add(sections, "load-balancer-api", api_entries(configuration.api_settings))
    _add(sections, "constraints", _constraints(configuration))
    _add(sections, "tags", _tags(configuration))
    if configuration.fencing_levels:
        levels = tuple(_fencing_level(each) for each in configuration.fencing_levels)
        sections.append(("fencing-levels", Items(levels)))
    return emit(Block(tuple(sections)))


def _add(entries: Entries, key: str, found: Entries) -> None:
    if found:
        entries.append((key, Block(tuple(found))))


def _cluster(configuration: Configuration) -> Block:
    entries: Entries = [("name", quoted(configuration.cluster_name))]
    properties = configuration.properties
    options = _scalars(fields_text(PROPERTIES, properties))
    _add(options, "extra", _texts(properties.extra))
    if properties.rules:
        options.append(("rules", rules_tree(properties.rules, options=True)))
    _add(entries, "properties", options)
    return Block(tuple(entries))


def _scalars(pairs: Pairs) -> Entries:
    return [(key, text) for key, text in pairs]


def _texts(values: Mapping[str, str]) -> Entries:
    return [(key, quoted(value)) for key, value in values.items()]


def _nodes(nodes: Sequence[NodeSettings]) -> Entries:
    found: Entries = []
    for each in nodes:
        entries: Entries = []
        _add(entries, "attributes", _texts(each.attributes))
        entries += _scalars(fields_text(NODE, each))
        _add(entries, "utilization", _texts(each.utilization))
        _add_rules(entries, each.rules)
        found.append((each.name, Block(tuple(entries))))
    return found


def _add_rules(entries: Entries, rules: Sequence[Ruled]) -> None:
    if rules:
        entries.append(("rules", rules_tree(rules)))


def _meta(meta: Meta, shape: Shape = META) -> Entries:
    entries = _scalars(fields_text(shape, meta))
    _add(entries, "extra", _texts(meta.extra))
    return entries


def _defaults(configuration: Configuration) -> Block:
    entries = _meta(configuration.resource_defaults, DEFAULTS)
    _add_rules(entries, configuration.resource_default_rules)
    return Block(tuple(entries))


def _operation_defaults(configuration: Configuration) -> Entries:
    entries: Entries = []
    _add(entries, "meta", _texts(configuration.operation_defaults.meta))
    _add_rules(entries, configuration.operation_defaults.rules)
    return entries


def _primitive(primitive: Primitive) -> Block:
    agent = str(primitive.agent).removeprefix("ocf:")
    entries: Entries = [("agent", quoted(agent))]
    _add(entries, "params", _texts(primitive.params))
    _add(entries, "operations", _operations(primitive.operations))
    _add(entries, "meta", _meta(primitive.meta))
    _add(entries, "utilization", _texts(primitive.utilization))
    _add_rules(entries, primitive.rules)
    return Block(tuple(entries))


def _operations(operations: Sequence[OperationSpec]) -> Entries:
    by_name: dict[str, list[Tree]] = {}
    for each in operations:
        by_name.setdefault(each.name, []).append(_operation(each))
    return [
        (name, found[0] if len(found) == 1 else Items(tuple(found)))
        for name, found in by_name.items()
    ]


def _operation(operation: OperationSpec) -> Tree:
    pairs = operation_text(operation)
    params = extra_params(operation)
    if not (params or operation.meta or operation.rules):
        return Flow(tuple(pairs))
    entries = _scalars(pairs)
    _add(entries, "params", _texts(dict(params)))
    _add(entries, "meta", _texts(operation.meta))
    _add_rules(entries, operation.rules)
    return Block(tuple(entries))


def _groups(resources: Sequence[Resource]) -> Entries:
    found: Entries = []
    for each in resources:
        group = each.child if isinstance(each, Clone) else each
        if isinstance(group, Group):
            members = Items(tuple(quoted(member.name) for member in group.members))
            entries: Entries = [("members", members)]
            entries += _scalars(fields_text(GROUP, group))
            _add_collective(entries, group)
            found.append((group.name, Block(tuple(entries))))
    return found


def _clones(resources: Sequence[Resource]) -> Entries:
    found: Entries = []
    for each in resources:
        if isinstance(each, Clone):
            entries: Entries = [("resource", quoted(each.child.name))]
            entries += _scalars(fields_text(CLONE, each))
            _add_collective(entries, each)
            found.append((each.name, Block(tuple(entries))))
    return found


def _add_collective(entries: Entries, resource: Group | Clone | Bundle) -> None:
    _add(entries, "params", _texts(resource.params))
    _add(entries, "meta", _meta(resource.meta))
    _add_rules(entries, resource.rules)


def _bundle(bundle: Bundle) -> Block:
    entries = _scalars(fields_text(BUNDLE, bundle))
    if bundle.child is not None:
        entries.append(("resource", quoted(bundle.child.name)))
    _add(entries, "container", _texts(bundle.container))
    if bundle.network is not None:
        entries.append(("network", Block(tuple(_texts(bundle.network)))))
    if bundle.ports:
        entries.append(("ports", ports_tree(bundle)))
    if bundle.storage:
        entries.append(("storage", storage_tree(bundle)))
    _add_collective(entries, bundle)
    return Block(tuple(entries))


def _constraints(configuration: Configuration) -> Entries:
    checks, implied = {}, set[str]()
    for location in configuration.constraints:
        if isinstance(location, RuledLocation) and (
            check := find_check(configuration, location)
        ):
            order = implied_order(configuration, location, check)
            if order is None or order in configuration.constraints:
                checks[location.name] = check
                implied |= {order.name} if order else set()
    found: Entries = []
    for key, kinds in (
        ("location", (Location, RuledLocation)),
        ("colocation", (Colocation, SetColocation)),
        ("order", (Order, SetOrder)),
        ("ticket", (Ticket,)),
    ):
        items = tuple(
            _constraint(each, checks.get(each.name))
            for each in configuration.constraints
            if isinstance(each, kinds) and each.name not in implied
        )
        if items:
            found.append((key, Items(items)))
    return found


def _constraint(constraint: Constraint, check: str | None) -> Flow | Block:
    default = derived_name(constraint)
    if check is not None and isinstance(constraint, RuledLocation):
        default = check_constraint_name(constraint, check)
        score = None if constraint.score == -INFINITY else constraint.score
        constraint = replace(constraint, when=None, score=score)
    # Names may need quotes; scores, flags and words never do.
    pairs = [
        (key, quoted(text) if key in _TEXTS else text)
        for key, text in constraint_text(constraint)
    ]
    if check is not None:
        pairs.insert(0 if constraint_trees(constraint) else 1, ("check", quoted(check)))
    if constraint.name != default:
        pairs.insert(0, ("name", quoted(constraint.name)))
    trees = constraint_trees(constraint)
    return Block((*pairs, *trees)) if trees else Flow(tuple(pairs))


def _tags(configuration: Configuration) -> Entries:
    return [
        (each.name, Items(tuple(quoted(name) for name in each.members)))
        for each in configuration.tags
    ]


def _fencing_level(level: FencingLevel) -> Block:
    entries: Entries = [("level", str(level.level))]
    entries.append(("devices", Items(tuple(quoted(name) for name in level.devices))))
    target = {
        "node": level.node,
        "pattern": level.pattern,
        "attribute": level.attribute,
    }
    entries += flow_of({**target, "value": level.value}).entries
    return Block(tuple(entries))
