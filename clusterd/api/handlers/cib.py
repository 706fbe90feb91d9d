"""The API method behind `cibadmin --query`: resources and constraints in CIB form."""

from collections.abc import Iterable, Iterator, Mapping

from clusterd.api.authorization import PARAMETER_ROLE
from clusterd.api.context import RequestContext
from clusterd.api.protocol import Json
from clusterd.api.registry import MethodGroup
from clusterd.model import cib
from clusterd.policy.live.cib_configuration import constraints, resources

methods = MethodGroup("Pacemaker tools")


@methods.request("cib-sections", PARAMETER_ROLE, result="resources constraints")
async def get_cib_sections(context: RequestContext) -> Json:
    """Return the scheduler's resources and constraints as CIB elements.

    An element is a list of its tag, its attributes and its children.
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
    }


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
    return _element(found.kind, {"id": found.id, **found.attributes}, children)


def _condition(found: cib.Condition) -> Json:
    match found:
        case cib.Rule():
            attributes = _fields(found, "boolean_op score score_attribute role")
            children = map(_condition, found.conditions)
            return _element("rule", {"id": found.id or None, **attributes}, children)
        case cib.Expression():
            names = "attribute operation value type value_source"
            return _element("expression", _fields(found, names))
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
