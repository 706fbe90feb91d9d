"""Validate an `<rsc_location>` sent by `cibadmin`, and convert it for the scheduler.

The scheduler skips what it does not understand, so everything else is refused here.
"""

import re

from clusterd.api.errors import usage_error
from clusterd.api.protocol import Json
from clusterd.model.cib import CibConstraint, Expression, Rule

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


def read_location(name: str, element: Json) -> CibConstraint:
    """Return the constraint `name`. Raises RequestRefusedError.

    It has either a node and a score, or one rule of node attribute expressions.
    """
    attributes, children = _read(element, "rsc_location", "id", "rsc")
    if attributes.pop("id") != name:
        raise usage_error(f"the id of the constraint must be {name}")
    given = len(attributes.keys() & {"node", "score"})
    if (given, len(children)) not in ((2, 0), (0, 1)):
        raise usage_error("<rsc_location> needs either `node` and `score`, or one rule")
    rule = _rule(children[0]) if children else None
    return CibConstraint(kind="rsc_location", id=name, attributes=attributes, rule=rule)


def _rule(element: Json) -> Rule:
    attributes, children = _read(element, "rule", "id", "score")
    if not 1 <= len(children) <= _CHILDREN_MAX:
        raise usage_error(f"<rule> needs 1 to {_CHILDREN_MAX} expressions")
    return Rule(
        id=attributes["id"],
        score=attributes["score"],
        role=attributes.get("role"),
        boolean_op=attributes.get("boolean-op"),
        conditions=tuple(map(_expression, children)),
    )


def _expression(element: Json) -> Expression:
    attributes, children = _read(element, "expression", "id", "attribute", "operation")
    if children:
        raise usage_error("<expression> cannot contain elements")
    if attributes["operation"] not in _UNARY and "value" not in attributes:
        raise usage_error("<expression> needs the attribute `value`")
    return Expression(**attributes)


def _read(element: Json, tag: str, *required: str) -> tuple[dict[str, str], list[Json]]:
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
