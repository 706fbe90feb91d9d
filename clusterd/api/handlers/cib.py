"""The API methods behind `cibadmin`: resources and constraints in CIB form."""

from collections.abc import Iterable, Iterator, Mapping

from clusterd.api.arguments import Arguments, known_resource
from clusterd.api.authorization import PARAMETER_ROLE
from clusterd.api.change import Change
from clusterd.api.cib_location import read_location
from clusterd.api.context import RequestContext
from clusterd.api.errors import not_finalized, usage_error
from clusterd.api.protocol import Json, Request
from clusterd.api.registry import MethodGroup
from clusterd.model import cib
from clusterd.model.status import Hold, HoldKind, constraint_holds, describe_constraint
from clusterd.model.user import Role
from clusterd.policy.live.cib_configuration import constraints, resources
from clusterd.state.command import SetConstraint
from clusterd.state.formats import FORMAT_2
from clusterd.state.replicated import Replicated

methods = MethodGroup("Pacemaker tools")


@methods.request("cib-sections", PARAMETER_ROLE, result="resources constraints epoch")
async def get_cib_sections(context: RequestContext) -> Json:
    """Return the scheduler's resources and constraints as CIB elements.

    An element is a list of its tag, its attributes and its children. `epoch` is the
    `base` for `constraint-set`.
    """
    state = context.view(context.state())
    notes: dict[str, str] = {
        each.proxy_clone: f"Generated from load-balancers.{each.name}; a CIB cannot"
        " express its listeners and pools"
        for each in context.state().configuration.load_balancers
    }
    return {
        "resources": [_resource(each, notes.get(each.id)) for each in resources(state)],
        "constraints": [_constraint(each) for each in constraints(state)],
        "epoch": max([1, *(each.index for each in state.status.holds)]),
    }


@methods.change("constraint-set", Role.ADMIN, args="name element? base? resource?")
def set_constraint(request: Request, state: Replicated, now_wall: float) -> Change:
    """Set a runtime location constraint, or delete it if `element` is null.

    It is kept outside the configuration, whose constraints this cannot change. Refused
    with `E-CONFLICT` if it has changed since `base`. With `resource`, only a constraint
    on that resource is deleted.
    """
    arguments = Arguments(request.args)
    name, base = arguments.text("name"), arguments.integer("base")
    if state.format < FORMAT_2:
        raise not_finalized()
    element, hold = arguments.raw("element"), None
    if any(each.name == name for each in state.configuration.constraints):
        raise usage_error(
            f"constraint {name} is part of the configuration; change it with"
            " clusterctl config apply"
        )
    if name.startswith(("hold-", "move-")):
        raise usage_error(
            f"the constraint id {name} is reserved for bans, pins and moves"
        )
    if element is not None:
        location = read_location(name, element)
        hold = Hold(
            kind=HoldKind.CONSTRAINT,
            resource=known_resource(location.attributes["rsc"], state),
            constraint=location,
            author=request.author,
            since_wall=now_wall,
        )
    elif name not in constraint_holds(state.status):
        return Change(summary=(f"there is no constraint {name}",))
    elif (given := arguments.optional_text("resource")) is not None:
        resource = known_resource(given, state)
        if constraint_holds(state.status)[name].resource != resource:
            return Change(summary=(f"{resource} has no runtime constraint {name}",))
    command = SetConstraint(
        name=name,
        hold=hold,
        base=state.index if base is None else base,
        author=request.author,
        wall=now_wall,
    )
    summary = describe_constraint(hold) if hold else f"constraint {name} deleted"
    return Change(commands=(command,), summary=(summary,))


def _element(
    tag: str, attributes: Mapping[str, str | None], children: Iterable[Json] = ()
) -> Json:
    given: Json = {key: value for key, value in attributes.items() if value is not None}
    return [tag, given, list(children)]


def _resource(found: cib.CibResource, description: str | None = None) -> Json:
    children = [*_settings(found)]
    match found:
        case cib.CibPrimitive():
            operations = (
                _element("op", {"id": each.id, **each.attributes}, _settings(each))
                for each in found.operations
            )
            children += _blocks("utilization", found.utilization)
            children.append(_element("operations", {}, operations))
            agent = {
                "class": found.standard,
                "provider": found.provider or None,
                "type": found.type,
            }
            return _element("primitive", {"id": found.id, **agent}, children)
        case cib.CibGroup():
            children += map(_resource, found.members)
            return _element("group", {"id": found.id}, children)
        case _:  # A live cluster runs bundles as clones.
            children += [_resource(found.child)] if found.child else []
            return _element(
                "clone", {"id": found.id, "description": description}, children
            )


def _settings(owner: cib.Body | cib.Op) -> Iterator[Json]:
    yield from _blocks("instance_attributes", owner.params)
    yield from _blocks("meta_attributes", owner.meta)


def _blocks(tag: str, blocks: Iterable[cib.Block]) -> Iterator[Json]:
    for block in blocks:
        pairs = (
            _element("nvpair", {"id": f"{block.id}-{key}", "name": key, "value": value})
            for key, value in block.pairs
        )
        children = [*map(_condition, block.rules), *pairs]
        yield _element(tag, {"id": block.id, "score": block.score}, children)


def _constraint(found: cib.CibConstraint) -> Json:
    children = [
        _element(
            "resource_set",
            {"id": each.id, **each.attributes},
            (_element("resource_ref", {"id": name}) for name in each.members),
        )
        for each in found.sets
    ]
    children += [_condition(found.rule)] if found.rule else []
    # DRBD's fence handler matches the text, and expects `rsc` before `id`.
    names = {"rsc": found.get("rsc"), "id": found.id}
    return _element(found.kind, {**names, **found.attributes}, children)


def _condition(found: cib.Condition, default_id: str = "") -> Json:
    match found:
        case cib.Rule():
            attributes = _fields(found, "role score score_attribute boolean_op")
            name = found.id or default_id
            children = (
                _condition(each, name and f"{name}-expr-{number}")
                for number, each in enumerate(found.conditions)
            )
            return _element("rule", {**attributes, "id": name or None}, children)
        case cib.Expression():
            attributes = _fields(found, "attribute operation value type value_source")
            attributes["id"] = found.id or default_id or None
            return _element("expression", attributes)
        case cib.DateExpression():
            parts = {"duration": found.duration, "date_spec": found.spec}
            inner = (_element(k, v) for k, v in parts.items() if v is not None)
            attributes = _fields(found, "operation start end")
            return _element("date_expression", attributes, inner)
        case cib.ResourceExpression():
            agent = {"class": found.standard, **_fields(found, "provider type")}
            return _element("rsc_expression", agent)
        case cib.OperationExpression():
            return _element("op_expression", _fields(found, "name interval"))
        case cib.Malformed():
            return _element("expression", {})  # Also evaluates to false.


def _fields(found: cib.Condition, names: str) -> dict[str, str | None]:
    return {name.replace("_", "-"): getattr(found, name) for name in names.split()}
