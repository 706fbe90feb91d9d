"""Compute the effective settings of a resource, including inherited ones."""

from collections.abc import Iterable, Iterator
from itertools import chain
from typing import Literal

from clusterd.model.cib import (
    Block,
    CibBundle,
    CibClone,
    CibGroup,
    CibPrimitive,
    CibResource,
)
from clusterd.model.cluster import ClusterState
from clusterd.policy.live.cib_configuration import defaults, resources

Table = dict[str, str]
Settings = dict[Literal["params", "meta", "utilization"], Table]


def effective_settings(name: str, state: ClusterState) -> Settings:
    """Return a resource's `params`, `meta` and `utilization` under their CIB names.

    The innermost value wins. Values that depend on a rule are omitted.
    """
    candidates = (_ancestry(each, name) for each in resources(state))
    ancestry = next((each for each in candidates if each), ())
    own = ancestry[0] if ancestry else None
    return {
        "params": _merge_blocks(chain.from_iterable(each.params for each in ancestry)),
        "meta": _merge_blocks(
            chain(chain.from_iterable(each.meta for each in ancestry), defaults(state))
        ),
        "utilization": _merge_blocks(
            own.utilization if isinstance(own, CibPrimitive) else ()
        ),
    }


def _ancestry(resource: CibResource, name: str) -> tuple[CibResource, ...]:
    """Return the resource `name` and its parents, innermost first."""
    if resource.id == name:
        return (resource,)
    for each in _children(resource):
        if found := _ancestry(each, name):
            return (*found, resource)
    return ()


def _children(resource: CibResource) -> Iterator[CibResource]:
    match resource:
        case CibGroup(members=members):
            yield from members
        case CibClone(child=child) | CibBundle(child=child) if child is not None:
            yield child


def _merge_blocks(blocks: Iterable[Block]) -> Table:
    found: Table = {}
    for block in blocks:
        if not block.rules:
            for name, value in block.pairs:
                found.setdefault(name, value)
    return found
