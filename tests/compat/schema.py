"""Dump serialized types as JSON, compare two dumps, and validate data against one.

A dump is `{"roots": {name: TYPE}, "types": {qualified class name: DEFINITION}}`.
A TYPE is a scalar name, a key of `types`, or a list such as `["list", TYPE]`.
Dumps are compared by structure, so a class may move or be renamed unless its name
is a union tag.
"""

import dataclasses
import enum
import json
import types
import typing
from collections.abc import Mapping

from clusterd.wire.codec import Codec

TAG = "@"
SCALARS = {
    "str": (str,),
    "bytes": (str,),
    "int": (int,),
    "float": (int, float),
    "bool": (bool,),
    "NoneType": (type(None),),
    "object": (),
}


def dump(roots):
    """Describe the given types and all types reachable from them."""
    found = {}
    described = {name: _describe(hint, found) for name, hint in roots.items()}
    return {"roots": described, "types": dict(sorted(found.items()))}


def _describe(hint, found):
    while isinstance(hint, typing.NewType):
        hint = hint.__supertype__
    origin, arguments = typing.get_origin(hint), typing.get_args(hint)
    if origin is not None:
        parts = [_describe(each, found) for each in arguments if each is not Ellipsis]
        if origin is tuple:
            return ["list" if Ellipsis in arguments else "row", *parts]
        kinds = {frozenset: "set", Mapping: "map"}
        kinds |= {typing.Union: "union", types.UnionType: "union"}
        return [kinds[origin], *parts]
    if hint.__name__ in SCALARS:
        return hint.__name__
    name = f"{hint.__module__}.{hint.__qualname__}"
    if name not in found:
        found[name] = {}  # A class may contain itself.
        found[name] = _define(hint, found)
    return name


def _define(cls, found):
    if issubclass(cls, enum.Enum):
        return {"members": {each.name: each.value for each in cls}}
    hints = typing.get_type_hints(cls)
    fields = {}
    for field in dataclasses.fields(cls):
        hint, default = hints[field.name], field.default
        fields[field.name] = {"type": _describe(hint, found)}
        if field.default_factory is not dataclasses.MISSING:
            default = field.default_factory()
        if default is not dataclasses.MISSING:
            fields[field.name]["default"] = Codec(hint).to_data(default)
    return {"fields": fields}


def _by_tag(union):
    """Index the non-null members of a union by the name that identifies them."""
    return {
        (each.rpartition(".")[2] if isinstance(each, str) else each[0]): each
        for each in union[1:]
        if each != "NoneType"
    }


def breaking_changes(old, new, root):
    """Return a line for each change to a root that is not a compatible addition."""
    comparison = _Comparison(old["types"], new["types"])
    return list(comparison.compare(old["roots"][root], new["roots"][root], root))


class _Comparison:
    def __init__(self, old, new):
        self._old, self._new = old, new
        self._seen = set()

    def compare(self, old, new, path):
        if isinstance(old, str) and isinstance(new, str):
            if old in self._old and new in self._new:
                yield from self._classes(old, new)
            elif old != new:
                yield f"{path}: type changed from {old} to {new}"
        elif old[0] == new[0] == "union":
            yield from self._unions(old, new, path)
        elif old[0] == new[0] and len(old) == len(new):
            for pair in zip(old[1:], new[1:], strict=True):
                yield from self.compare(*pair, path)
        else:
            yield f"{path}: type changed from {old} to {new}"

    def _unions(self, old, new, path):
        if "NoneType" in old and "NoneType" not in new:
            yield f"{path}: no longer accepts null"
        before, now = _by_tag(old), _by_tag(new)
        if (len(before) == 1) != (len(now) == 1):
            yield f"{path}: changed between a tagged union and an untagged optional"
        elif len(before) == 1:
            yield from self.compare(*before.values(), *now.values(), path)
        else:
            for tag, member in before.items():
                if tag in now:
                    yield from self.compare(member, now[tag], path)
                else:
                    yield f"{path}: tag {tag} was removed or renamed"

    def _classes(self, old_name, new_name):
        if (old_name, new_name) in self._seen:
            return
        self._seen.add((old_name, new_name))
        old, new = self._old[old_name], self._new[new_name]
        if old.keys() != new.keys():
            yield f"{old_name}: changed between enum and dataclass"
        elif "members" in old:
            for value in old["members"].values():
                if value not in new["members"].values():
                    yield f"{old_name}: value {value!r} was removed or renamed"
        else:
            yield from self._fields(old["fields"], new["fields"], old_name)

    def _fields(self, old, new, owner):
        for name in new:
            if name not in old and "default" not in new[name]:
                yield f"{owner}.{name}: new field has no default"
        for name, field in old.items():
            path = f"{owner}.{name}"
            if name not in new:
                yield f"{path}: field was removed or renamed"
                continue
            before, now = _default(field), _default(new[name])
            if before != now:
                yield f"{path}: default changed from {before} to {now}"
            yield from self.compare(field["type"], new[name]["type"], path)


def _default(field):
    return json.dumps(field["default"]) if "default" in field else "(required)"


def violations(schema, root, data):
    """Return a line for each part of JSON data that the schema does not allow."""
    return list(_validate(schema["types"], schema["roots"][root], data, root))


def _validate(known, kind, data, path):
    if isinstance(kind, list):
        for inner, item in _children(kind, data):
            if inner is None:
                yield f"{path}: unknown union member {item!r}"
            else:
                yield from _validate(known, inner, item, path)
    elif kind in SCALARS:
        if type(data) not in SCALARS[kind]:
            yield f"{path}: {data!r} is not of type {kind}"
    elif "members" in known[kind]:
        if data not in known[kind]["members"].values():
            yield f"{path}: unknown value {data!r}"
    else:
        yield from _validate_record(known, known[kind]["fields"], data, path)


def _validate_record(known, fields, data, path):
    if not isinstance(data, dict):
        yield f"{path}: {data!r} is not an object"
        return
    for name, field in fields.items():
        if name in data:
            yield from _validate(known, field["type"], data[name], f"{path}.{name}")
        elif "default" not in field:
            yield f"{path}.{name}: required field is missing"
    yield from (f"{path}.{name}: unknown field" for name in data if name not in fields)


def _children(kind, data):
    """Pair each value inside a container or union with its type."""
    match kind:
        case ["list" | "set", element]:
            return [(element, each) for each in data]
        case ["row", *elements]:
            return zip(elements, data, strict=True)
        case ["map", "str", value]:
            return [(value, each) for each in data.values()]
        case ["map", key, value]:
            return [(["row", key, value], each) for each in data]
    return [_union_member(kind, data)]


def _union_member(union, data):
    members = _by_tag(union)
    if data is None:
        return ("NoneType" if "NoneType" in union else None), data
    if len(members) == 1:
        return *members.values(), data
    if not isinstance(data, dict):
        return members.get(type(data).__name__), data
    if data.get(TAG) not in members:
        return None, data.get(TAG)
    return members[data[TAG]], {key: data[key] for key in data if key != TAG}
