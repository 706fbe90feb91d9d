"""TODO."""

from collections.abc import Iterator

from clusterd.state.documents import ResourceDocument, StatusDocument


def find_top_level(status: StatusDocument, name: str) -> ResourceDocument | None:
    """Return the top-level resource that is, or contains, resource `name`."""
    return next((e for e in status["resources"] if name in _contained_names(e)), None)


def _contained_names(document: ResourceDocument) -> Iterator[str]:
    yield document["name"]
    for each in document["members"]:
        yield from (name.partition(":")[0] for name in _contained_names(each))
