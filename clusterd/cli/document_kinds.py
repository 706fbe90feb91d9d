"""Add the fields `apiVersion` and `kind` to the JSON and YAML output of `clusterctl`.

`clusterctl status` imports this module, so it must stay cheap to import.
"""

from collections.abc import Mapping, Sequence

API_VERSION = "clusterd/v1"
"""Keys may be added within a version; any other change needs a new one."""


def kind_of(shape: type) -> str:
    """Return the `kind` of a document type: `NodeDocument` has kind `Node`."""
    return shape.__name__.removesuffix("Document").removesuffix("Answer")


def wrap_document(shape: type, document: Mapping[str, object]) -> dict[str, object]:
    """Return the document with `apiVersion` and `kind`."""
    return {"apiVersion": API_VERSION, "kind": kind_of(shape), **document}


def wrap_list(shape: type, items: Sequence[Mapping[str, object]]) -> dict[str, object]:
    """Return the documents as the `items` of one list document."""
    kind = f"{kind_of(shape)}List"
    return {"apiVersion": API_VERSION, "kind": kind, "items": list(items)}
