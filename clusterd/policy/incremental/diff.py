"""Compare two CIBs to find the top-level resources that changed.

A change that can affect any resource raises FullDecisionRequiredError.
"""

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
"""Version and authorship attributes of `<cib>`, which no rule reads."""


class _Named(Protocol):
    @property
    def id(self) -> str: ...


T = TypeVar("T", bound=_Named)


def same_global_config(old: Cib, new: Cib) -> bool:
    """Return whether the settings that affect all resources are unchanged."""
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
    """Return the ids of the top-level resources whose own input changed."""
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
    """Return the top-level id for a history name; raise if it is not configured."""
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
    """Yield the history names whose entries or fail counts differ."""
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
            raise FullDecisionRequiredError  # History of an unconfigured resource.


def _is_of(name: str, ids: Container[str]) -> bool:
    """Return whether a history name belongs to one of `ids`."""
    return name in ids or name.partition(":")[0] in ids


def _refuse_leftovers(cib: Cib, before: Dependencies, after: Dependencies) -> None:
    """Require a full decision if a removed resource still has a history."""
    gone = before.top_of.keys() - after.top_of.keys()
    if gone and any(
        _is_of(entry.id, gone) for state in cib.node_states for entry in state.resources
    ):
        raise FullDecisionRequiredError


def _changed_failures(old: tuple[Block, ...], new: tuple[Block, ...]) -> Iterator[str]:
    """Yield the names whose fail counts changed; raise if other attributes did."""
    if without_failures(old) != without_failures(new):
        raise FullDecisionRequiredError
    for attribute, _ in _pairs(old) ^ _pairs(new):
        name = failed_resource(attribute)
        if name is not None:
            yield name


def without_failures(blocks: tuple[Block, ...]) -> list[Block]:
    """Return the blocks without fail count attributes, dropping empty blocks."""
    kept = (
        replace(block, pairs=tuple(p for p in block.pairs if not failed_resource(p[0])))
        for block in blocks
    )
    return [block for block in kept if block.pairs]


def _pairs(blocks: tuple[Block, ...]) -> set[tuple[str, str]]:
    return {pair for block in blocks for pair in block.pairs}


def differing(old: Sequence[T], new: Sequence[T]) -> set[str]:
    """Return the ids of the elements that were added, removed or changed.

    Raises FullDecisionRequiredError if elements were reordered or an id is duplicated.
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
