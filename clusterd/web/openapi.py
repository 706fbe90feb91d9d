"""Complete FastAPI's OpenAPI document with the schemas of results and errors.

They come from the generator of `documents.schema.json`, because pydantic does not
accept `typing.TypedDict` on Python 3.11.
"""

from typing import Any, TypedDict

from clusterd.api.protocol import FaultDocument
from clusterd.cli.documents_schema import SchemaBuilder

_SCHEMAS = SchemaBuilder(prefix="#/components/schemas/")
_ERRORS = {
    400: "An argument is missing, unknown or invalid.",
    401: "The token is missing, revoked or expired.",
    403: "The token's role or scope does not allow this.",
    404: "No node or resource has that name.",
    409: "The cluster refuses the request in its current state.",
    413: "The request is too large.",
    503: "No quorum, no daemon, overload or a timeout. If `unknown` is true, the"
    " change may still be applied.",
}


class ErrorResponseDocument(TypedDict):
    """The body of every error under /api."""

    error: FaultDocument


def documented_responses(result: type | None) -> dict[int | str, dict[str, Any]]:
    """Return a route's `responses`; `result` is None for server-sent events."""
    content = _json(result) if result else {"text/event-stream": {}}
    return {
        200: {"description": "Success.", "content": content},
        **{
            status: {"description": text, "content": _json(ErrorResponseDocument)}
            for status, text in _ERRORS.items()
        },
    }


def complete_document(document: dict[str, Any]) -> None:
    """Add the schemas, and remove FastAPI's status 422, which is sent as 400."""
    schemas = document.setdefault("components", {}).setdefault("schemas", {})
    schemas.update(_SCHEMAS.definitions)
    for name in ("HTTPValidationError", "ValidationError"):
        schemas.pop(name, None)
    for operations in document["paths"].values():
        for operation in operations.values():
            operation["responses"].pop("422", None)


def _json(shape: type) -> dict[str, Any]:
    return {"application/json": {"schema": _SCHEMAS.schema(shape)}}
