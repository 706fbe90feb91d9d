"""Set or remove a meta attribute in configuration text."""

from clusterd.config.editing.assignments import Drop, Edit, Put
from clusterd.config.editing.objects import meta_path_of


def meta_edit(text: str, name: str, field: str, value: str | None) -> Edit:
    """Return the edit for a resource; None removes the attribute. Raises EditError."""
    path = (*meta_path_of(text, name), field)
    return Drop(path) if value is None else Put(path, value)
