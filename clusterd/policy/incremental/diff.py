"""What differs between two CIBs: the resources it concerns, or Doubt."""

from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Protocol, TypeVar

from clusterd.model.cib import Block, Cib, NodeState
from clusterd.policy.incremental.dependencies import (
    Dependencies,
    FullDecisionRequiredError,
    failed_resource,
    rules_of_constraint,
    rules_of_resource,
    tests_fail_counts,
    tops_of,
)

_VERSION_ATTRIBUTES = frozenset(
    {
        "admin_epoch",
        "epoch",
        "num_updates",
        "cib-last-written",
        "update-origin",
        "update-client",
        "update-user",
        "execution-date",
    }
)
"""Attributes of `<cib>` that say who wrote it when: no rule looks at them."""


class _Named(Protocol):
    @property
    def id(self) -> str: ...


T = TypeVar("T", bound=_Named)


def same_global_config(old: Cib, new: Cib) -> bool:
    """Tell whether all is equal that concerns every resource, histories apart."""
    return (
        _without_version(old.attributes) == _without_version(new.attributes)
        and old.options == new.options
        and old.nodes == new.nodes
        and old.templates == new.templates
        and old.rsc_defaults == new.rsc_defaults
        and old.op_defaults == new.op_defaults
        and old.tags == new.tags
        and old.tickets == new.tickets
    )


def _without_version(attributes: Mapping[str, str]) -> dict[str, str]:
    return {
        name: attributes[name] for name in attributes if name not in _VERSION_ATTRIBUTES
    }


def changed_tops(
    old: Cib, new: Cib, before: Dependencies, after: Dependencies
) -> set[str]:
    """Return the tops of the new CIB whose own input changed. Raises Doubt."""
    _refuse_leftovers(new, before, after)
    changed = _changed_resources(old, new)
    changed |= _changed_constraints(old, new, before, after)
    if len(old.node_states) != len(new.node_states):
        raise FullDecisionRequiredError
    for was, now in zip(old.node_states, new.node_states, strict=True):
        if was is not now:
            changed.update(
                _top(name, after) for name in _changed_in_state(was, now, after)
            )
    return changed & {resource.id for resource in new.resources}


def _top(name: str, dependencies: Dependencies) -> str:
    """Return the top a history entry belongs to. Raises Doubt for a removed one."""
    top = dependencies.top_of.get(name) or dependencies.top_of.get(
        name.partition(":")[0]
    )
    if top is None:
        raise FullDecisionRequiredError
    return top


def _changed_resources(old: Cib, new: Cib) -> set[str]:
    changed = differing(old.resources, new.resources)
    for resource in new.resources:
        if resource.id in changed and tests_fail_counts(rules_of_resource(resource)):
            raise FullDecisionRequiredError
    return changed


def _changed_constraints(
    old: Cib, new: Cib, before: Dependencies, after: Dependencies
) -> set[str]:
    if old.constraints == new.constraints:
        return set()
    names = differing(old.constraints, new.constraints)
    changed: set[str] = set()
    for cib, dependencies in ((old, before), (new, after)):
        for constraint in cib.constraints:
            if constraint.id in names:
                changed |= tops_of(constraint, dependencies.top_of)
                if tests_fail_counts(rules_of_constraint(constraint)):
                    raise FullDecisionRequiredError
    return changed


def _changed_in_state(
    old: NodeState, new: NodeState, after: Dependencies
) -> Iterator[str]:
    """Yield the history names to which a node state says something else."""
    if old.attributes != new.attributes:
        raise FullDecisionRequiredError
    if old.transient_utilization != new.transient_utilization:
        raise FullDecisionRequiredError
    if old.transient != new.transient:
        yield from _changed_failures(old.transient, new.transient)
    for name in differing(old.resources, new.resources):
        if _is_of(name, after.top_of):
            yield name
        elif any(entry.id == name for entry in new.resources):
            raise FullDecisionRequiredError  # A history of what is not configured.


def _is_of(name: str, ids: Container[str]) -> bool:
    """Tell whether a history name is of one of the configured resources."""
    return name in ids or name.partition(":")[0] in ids


def _refuse_leftovers(cib: Cib, before: Dependencies, after: Dependencies) -> None:
    """Raise Doubt if something was removed that is still in a history."""
    gone = before.top_of.keys() - after.top_of.keys()
    if gone and any(
        _is_of(entry.id, gone) for state in cib.node_states for entry in state.resources
    ):
        raise FullDecisionRequiredError


def _changed_failures(old: tuple[Block, ...], new: tuple[Block, ...]) -> Iterator[str]:
    """Yield whose failures are counted otherwise. Raises Doubt: more than that."""
    if without_failures(old) != without_failures(new):
        raise FullDecisionRequiredError
    for attribute, _ in _pairs(old) ^ _pairs(new):
        name = failed_resource(attribute)
        if name is not None:
            yield name


def without_failures(blocks: tuple[Block, ...]) -> list[Block]:
    """Return blocks without what counts failures; blocks left empty are dropped."""
    kept = (
        replace(block, pairs=tuple(p for p in block.pairs if not failed_resource(p[0])))
        for block in blocks
    )
    return [block for block in kept if block.pairs]


def _pairs(blocks: tuple[Block, ...]) -> set[tuple[str, str]]:
    return {pair for block in blocks for pair in block.pairs}


def differing(old: Sequence[T], new: Sequence[T]) -> set[str]:
    """Return the ids that are on one side only, or mean something else there.

    Raises Doubt if what is on both sides is in another order, or an id occurs twice.
    """
    if old is new:
        return set()
    if len(old) == len(new):
        pairs = list(zip(old, new, strict=True))
        moved = any(a is not b and a.id != b.id for a, b in pairs)
        if not moved:
            return {a.id for a, b in pairs if a is not b and a != b}
    were, are = ({each.id: each for each in side} for side in (old, new))
    if len(were) != len(old) or len(are) != len(new):
        raise FullDecisionRequiredError
    if [name for name in were if name in are] != [n for n in are if n in were]:
        raise FullDecisionRequiredError
    changed = were.keys() ^ are.keys()
    changed.update(n for n, a in were.items() if n in are and a != are[n])
    return changed
