"""Let the preview of a configuration assume that the checks which it adds will pass.

A check without a result counts as failed, so the first plan stops the resources that
need it. The cluster starts the check before that stop, and then plans again.
"""

from collections.abc import Iterator
from dataclasses import replace

from clusterd.config.location_checks import attached_checks
from clusterd.model.attribute import AttributeKind, NodeAttribute
from clusterd.model.configuration import Configuration
from clusterd.state.bans import is_banned
from clusterd.state.replicated import Replicated
from clusterd.views.resources import resource_document


def with_passing_checks(state: Replicated, old: Configuration) -> Replicated:
    """Return `state` with a result for each attached check that `old` lacks."""
    assumed = {(e.node, e.name, e.kind.value): e for e in _results(state, old)}
    if not assumed:
        return state
    known = {(e.node, e.name, e.kind.value): e for e in state.status.attributes}
    attributes = tuple(each for _, each in sorted((known | assumed).items()))
    return replace(state, status=replace(state.status, attributes=attributes))


def _results(state: Replicated, old: Configuration) -> Iterator[NodeAttribute]:
    kind = AttributeKind.TRANSIENT
    for check, name in attached_checks(state.configuration).items():
        clone = state.configuration.top_of(check)
        if clone is None or old.top_of(check) is not None:
            continue
        if resource_document(clone, state)["expected"]:
            for each in state.hosts:
                if not is_banned(clone, each.name, state):
                    yield NodeAttribute(node=each.name, name=name, kind=kind, value="1")
