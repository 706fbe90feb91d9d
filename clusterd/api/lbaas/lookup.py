"""Find Octavia objects in the cluster state, whether the API or the file owns them."""

from collections.abc import Iterator

from clusterd.api.lbaas.declared import declared_tree
from clusterd.api.lbaas.kinds import Kind
from clusterd.api.lbaas.objects import Item, ObjectTree, not_found, stored_tree
from clusterd.state.load_balancers.api_records import api_owned, existing_records
from clusterd.state.replicated import Replicated


def all_trees(state: Replicated) -> Iterator[ObjectTree]:
    """Yield the API's load balancers, oldest first, and then the declared ones."""
    yield from map(stored_tree, existing_records(state))
    owned = api_owned(state)
    for each in state.configuration.load_balancers:
        if each.name not in owned:
            yield declared_tree(state, each)


def find(
    state: Replicated, kind: Kind, identifier: str, parent: str | None = None
) -> tuple[ObjectTree, Item]:
    """Return an object and its tree. Raises RequestRefusedError."""
    for tree in all_trees(state):
        item = tree.by_id.get(identifier)
        if item is not None and item.kind is kind and parent in (None, item.parent):
            return tree, item
    raise not_found(kind.name, identifier)
