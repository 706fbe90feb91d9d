"""The API methods behind `cibadmin`: resources and constraints in CIB form.

The scheduler skips what it does not understand, so an `<rsc_location>` with anything
else is refused here.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import TypedDict

from clusterd.api.arguments import Deferred, known_resource
from clusterd.api.authorization import PARAMETER_ROLE
from clusterd.api.change import Author, Change
from clusterd.api.context import RequestContext
from clusterd.api.errors import not_finalized, usage_error
from clusterd.api.protocol import Json
from clusterd.api.registry import MethodGroup
from clusterd.model import cib
from clusterd.model.status import Hold, HoldKind, constraint_holds, describe_constraint
from clusterd.model.user import Role
from clusterd.policy.live.cib_configuration import constraints, resources
from clusterd.state.command import SetConstraint
from clusterd.state.formats import FORMAT_2
from clusterd.state.replicated import Replicated

methods = MethodGroup("Pacemaker tools")
_ID = r"[\w.:-]{1,255}"
_TEXT = r"[^\x00-\x1f\x7f-\x9f]{1,255}"
_SCORE = r"[+-]?(INFINITY|[0-9]{1,7})"
_ROLE = "Promoted|Master|Started"
_UNARY = ("defined", "not_defined")
_ATTRIBUTES = {
    "rsc_location": {
        "id": _ID,
        "rsc": _ID,
        "node": _ID,
        "score": _SCORE,
        "role": _ROLE,
    },
    "rule": {"id": _ID, "score": _SCORE, "role": _ROLE, "boolean-op": "and|or"},
    "expression": {
        "id": _ID,
        "attribute": _TEXT,
        "operation": "eq|ne|lt|lte|gt|gte|defined|not_defined",
        "value": _TEXT,
        "type": "string|integer|number|version",
    },
}
"""The supported attributes of each element, with the pattern of their values."""
_CHILDREN_MAX = 256


class _Sections(TypedDict):
    resources: list[Json]
    constraints: list[Json]
    epoch: int


@methods.add("cib-sections", PARAMETER_ROLE, is_agent_read=True)
async def get_cib_sections(context: RequestContext) -> _Sections:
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


@methods.add("constraint-set", Role.ADMIN)
def set_constraint(
    state: Replicated,
    by: Author,
    *,
    name: str,
    element: Json = None,
    base: int | None = None,
    resource: Deferred[str],
) -> Change:
    """Set a runtime location constraint, or delete it if `element` is null.

    It is kept outside the configuration, whose constraints this cannot change. Refused
    with `E-CONFLICT` if it has changed since `base`. With `resource`, only a constraint
    on that resource is deleted.
    """
    if state.format < FORMAT_2:
        raise not_finalized()
    hold = None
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
        location = _read_location(name, element)
        hold = Hold(
            kind=HoldKind.CONSTRAINT,
            resource=known_resource(location.attributes["rsc"], state),
            constraint=location,
            author=by.name,
            since_wall=by.wall,
        )
    elif name not in constraint_holds(state.status):
        return Change(summary=(f"there is no constraint {name}",))
    elif (given := resource()) is not None:
        named = known_resource(given, state)
        if constraint_holds(state.status)[name].resource != named:
            return Change(summary=(f"{named} has no runtime constraint {name}",))
    command = SetConstraint(
        name=name,
        hold=hold,
        base=state.index if base is None else base,
        author=by.name,
        wall=by.wall,
    )
    summary = describe_constraint(hold) if hold else f"constraint {name} deleted"
    return Change(commands=(command,), summary=(summary,))


def _read_location(name: str, element: Json) -> cib.CibConstraint:
    """Return the constraint `name`. Raises RequestRefusedError.

    It has either a node and a score, or one rule of node attribute expressions.
    """
    attributes, children = _read_element(element, "rsc_location", "id", "rsc")
    if attributes.pop("id") != name:
        raise usage_error(f"the id of the constraint must be {name}")
    given = len(attributes.keys() & {"node", "score"})
    if (given, len(children)) not in ((2, 0), (0, 1)):
        raise usage_error("<rsc_location> needs either `node` and `score`, or one rule")
    rule = _read_rule(children[0]) if children else None
    return cib.CibConstraint(
        kind="rsc_location", id=name, attributes=attributes, rule=rule
    )


def _read_rule(element: Json) -> cib.Rule:
    attributes, children = _read_element(element, "rule", "id", "score")
    if not 1 <= len(children) <= _CHILDREN_MAX:
        raise usage_error(f"<rule> needs 1 to {_CHILDREN_MAX} expressions")
    return cib.Rule(
        id=attributes["id"],
        score=attributes["score"],
        role=attributes.get("role"),
        boolean_op=attributes.get("boolean-op"),
        conditions=tuple(map(_read_expression, children)),
    )


def _read_expression(element: Json) -> cib.Expression:
    attributes, children = _read_element(
        element, "expression", "id", "attribute", "operation"
    )
    if children:
        raise usage_error("<expression> cannot contain elements")
    if attributes["operation"] not in _UNARY and "value" not in attributes:
        raise usage_error("<expression> needs the attribute `value`")
    return cib.Expression(**attributes)


def _read_element(
    element: Json, tag: str, *required: str
) -> tuple[dict[str, str], list[Json]]:
    """Return the checked attributes and the children of a `[tag, {...}, [...]]`."""
    match element:
        case [found, dict(attributes), list(children)] if found == tag:
            pass
        case _:
            raise usage_error(f"unsupported element in a constraint; expected <{tag}>")
    for key, value in attributes.items():
        if key not in _ATTRIBUTES[tag]:
            raise usage_error(f"attribute `{key}` of <{tag}> is not supported")
        if not isinstance(value, str) or not re.fullmatch(_ATTRIBUTES[tag][key], value):
            raise usage_error(f"invalid or unsupported `{key}` of <{tag}>: {value!r}")
    for key in required:
        if key not in attributes:
            raise usage_error(f"<{tag}> needs the attribute `{key}`")
    return {key: str(value) for key, value in attributes.items()}, children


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
