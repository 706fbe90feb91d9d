"""Generate the JSON Schema of `clusterctl -o json` output from its Python types.

`scripts/docs` writes it to docs/reference/documents.schema.json.
"""

import inspect
import json
import pkgutil
import re
import types
from collections.abc import Iterator
from dataclasses import is_dataclass
from enum import Enum
from importlib import import_module
from operator import itemgetter
from typing import (
    Annotated,
    Any,
    Literal,
    NotRequired,
    Union,
    get_args,
    get_origin,
    get_type_hints,
    is_typeddict,
)

import clusterd.cli
from clusterd.api.client import LocalClient
from clusterd.cli.session import API_VERSION, kind_of

DIALECT = "https://json-schema.org/draft/2020-12/schema"
_PRINT_CALL = re.compile(
    r"\.print_(document|result|list|rows|items|json_line)\(\s*([A-Z]\w+),"
)
"""Matches the Session calls that print a document, and captures its type."""
_JSON = get_type_hints(LocalClient.request)["return"]
"""The resolved form of the recursive type `Json`."""
_SCALARS: dict[object, str] = {
    str: "string",
    int: "integer",
    float: "number",
    bool: "boolean",
    type(None): "null",
}


def documents_schema_text() -> str:
    """Return the schema as text."""
    return json.dumps(documents_schema(), indent=2) + "\n"


def documents_schema() -> dict[str, Any]:
    """Return the schema of all documents; `kind` selects the definition."""
    kinds = dict(sorted(_printed_kinds(), key=itemgetter(0)))
    builder = SchemaBuilder()
    schemas = {kind: builder.schema(hint) for kind, hint in kinds.items()}
    return {
        "$schema": DIALECT,
        "title": f"clusterctl JSON and YAML output ({API_VERSION})",
        "description": (
            "Fields with `wall` in their name are Unix timestamps; other times are"
            " in seconds. Keys may be added, but are removed only with a new"
            " apiVersion."
        ),
        "type": "object",
        "required": ["apiVersion", "kind"],
        "properties": {
            "apiVersion": {"const": API_VERSION},
            "kind": {"enum": [*kinds]},
        },
        "allOf": [
            {"if": {"properties": {"kind": {"const": kind}}}, "then": schema}
            for kind, schema in schemas.items()
        ],
        "$defs": dict(sorted(builder.definitions.items())),
    }


def _printed_kinds() -> Iterator[tuple[str, Any]]:
    """Yield each kind and its type, found by searching the commands' source."""
    package = clusterd.cli
    for each in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
        module = import_module(each.name)
        for method, name in _PRINT_CALL.findall(inspect.getsource(module)):
            shape = getattr(module, name)
            if method in ("list", "rows", "items"):
                yield f"{kind_of(shape)}List", _ListOf(shape)
            else:
                yield kind_of(shape), shape


class _ListOf:
    """A list of documents of one type; see `document_kinds.wrap_list`."""

    def __init__(self, shape: type) -> None:
        self.shape = shape


class SchemaBuilder:
    """Converts types to schemas, with one `$defs` entry per TypedDict or dataclass."""

    def __init__(self, prefix: str = "#/$defs/") -> None:
        self._prefix = prefix
        self.definitions: dict[str, dict[str, Any]] = {}
        self._known: dict[str, type] = {}

    def schema(self, hint: Any) -> dict[str, Any]:
        """Return the schema of a type hint."""
        if isinstance(hint, _ListOf):
            items = {"type": "array", "items": self.schema(hint.shape)}
            return {"required": ["items"], "properties": {"items": items}}
        if hint == _JSON:
            return {}
        if is_typeddict(hint) or is_dataclass(hint):
            return self._reference(hint)
        if isinstance(hint, type) and issubclass(hint, Enum):
            return {"enum": [each.name.lower() for each in hint]}
        if get_origin(hint) is not None:
            return self._generic(hint)
        return {"type": _SCALARS[getattr(hint, "__supertype__", hint)]}

    def _generic(self, hint: Any) -> dict[str, Any]:
        origin, parts = get_origin(hint), get_args(hint)
        if origin is Literal:
            return {"enum": [*parts]}
        if origin in (Annotated, NotRequired):  # The last argument is the real type.
            return self.schema(parts[-1])
        if origin in (Union, types.UnionType):
            return {"anyOf": [self.schema(each) for each in parts]}
        if origin is dict:
            return {"type": "object", "additionalProperties": self.schema(parts[1])}
        if origin is tuple and parts[-1] is not Ellipsis:
            return {"type": "array", "prefixItems": [self.schema(e) for e in parts]}
        return {"type": "array", "items": self.schema(parts[0])}

    def _reference(self, shape: type) -> dict[str, Any]:
        name = kind_of(shape)
        if name not in self._known:
            self._known[name] = shape
            self.definitions[name] = self._object(shape)
        assert self._known[name] is shape, f"two types have the kind {name}"
        return {"$ref": f"{self._prefix}{name}"}

    def _object(self, shape: type) -> dict[str, Any]:
        hints = get_type_hints(shape, include_extras=True)
        needed = getattr(shape, "__required_keys__", hints)
        return {
            "description": " ".join((shape.__doc__ or "").split()),
            "type": "object",
            "required": [each for each in hints if each in needed],
            "properties": {name: self.schema(hint) for name, hint in hints.items()},
        }
