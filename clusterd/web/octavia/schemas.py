"""Describe the Octavia API's operations for the OpenAPI document."""

from typing import Any

from clusterd.api.lbaas.documents import document_keys
from clusterd.api.lbaas.kinds import KINDS

Schema = dict[str, Any]


def object_schema(kind: str, method: str = "GET") -> Schema:
    """Return the attributes of an object in a response, or in a request's body."""
    if (known := KINDS.get(kind)) is None:
        return {"type": "object"}
    if method == "GET":
        return _object({key: {} for key in sorted(document_keys(known))})
    fields = known.fields.items()
    if method == "PUT":
        return _object({key: {} for key, each in fields if not each.is_immutable})
    properties: Schema = {key: {"default": each.default} for key, each in fields}
    properties |= {key: {} for key in known.nested.split()}
    properties |= {f"{known.parent}_id": {"type": "string"}} if known.parent else {}
    required = [key for key, each in fields if each.is_required]
    return _object(properties) | ({"required": required} if required else {})


def wrapped(key: str, schema: Schema, *, is_list: bool = False) -> Schema:
    """Return the schema of an object that has `schema` under one key."""
    inner = {"type": "array", "items": schema} if is_list else schema
    return _object({key: inner}) | {"required": [key]}


def operation(
    path: str, status: int, result: Schema | None, body: Schema | None
) -> Schema:
    """Return what FastAPI cannot derive from a handler that takes the raw request."""
    names = [each[1:-1] for each in path.split("/") if each.startswith("{")]
    fault = _object({key: {} for key in ("faultcode", "faultstring", "debuginfo")})
    error = {"description": "An error; 501 for a missing feature.", **_content(fault)}
    return {
        "parameters": [
            {"name": each, "in": "path", "required": True, "schema": {"type": "string"}}
            for each in names
        ],
        "responses": {str(status): _content(result), "default": error},
        **({"requestBody": {"required": True, **_content(body)}} if body else {}),
    }


def _object(properties: Schema) -> Schema:
    return {"type": "object", "properties": properties}


def _content(schema: Schema | None) -> Schema:
    return {"content": {"application/json": {"schema": schema}}} if schema else {}
