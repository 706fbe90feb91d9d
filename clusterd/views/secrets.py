"""Report the members and running resources that lack the current value of a secret.

A member names the secrets that it lacks in a private node attribute, and the
coordinator those that differ between the members.
"""

from collections.abc import Collection, Iterator, Mapping

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.names import NodeName, history_name
from clusterd.state.activity import is_active
from clusterd.state.attributes import attributes_of
from clusterd.state.documents import ProblemDocument
from clusterd.state.name_lists import abbreviate
from clusterd.state.remotes.authorization import TEXT_MAX
from clusterd.state.replicated import Replicated
from clusterd.views.problem_document import problem

ATTRIBUTE = "clusterd-secrets"
_DIFFERENCES = "clusterd-secret-differences"
"""Its words are `SECRET=NODE,NODE`."""
_UPDATED_BY_MONITOR = ("ocf:clusterd:NovaRecovery", "ocf:clusterd:PostgreSQL")
"""The agents whose monitor passes a new value to the running service."""


def behind_report(
    state: Replicated, node: NodeName, names: Collection[str]
) -> AttributeChange | None:
    """Return the change with which `node` reports these secrets; None if it has."""
    return _report(state, node, ATTRIBUTE, names)


def difference_report(
    state: Replicated, node: NodeName, others: Mapping[str, Collection[str]]
) -> AttributeChange | None:
    """Return the same for the secrets of which these nodes have another value."""
    words = [f"{name}={','.join(nodes)}" for name, nodes in others.items()]
    return _report(state, node, _DIFFERENCES, words)


def _report(
    state: Replicated, node: NodeName, name: str, words: Collection[str]
) -> AttributeChange | None:
    value, kind = " ".join(sorted(words))[:TEXT_MAX] or None, AttributeKind.PRIVATE
    if value == attributes_of(state.status, node, kind).get(name):
        return None
    return AttributeChange(node=node, name=name, kind=kind, value=value)


def difference_problems(state: Replicated) -> Iterator[ProblemDocument]:
    """Yield a warning for each secret in use whose files differ between the members."""
    if state.coordinator is None:
        return
    own = attributes_of(state.status, state.coordinator, AttributeKind.PRIVATE)
    behind = {each["what"] for each in behind_problems(state)}
    for name, _, nodes in (e.partition("=") for e in own.get(_DIFFERENCES, "").split()):
        if nodes and (what := f"secret {name}") not in behind:
            text = f"{what} has another value on {abbreviate(nodes.split(','))}"
            cause = "a node missed a change before an upgrade, or its file was edited"
            hint = f"clusterctl secret set {name}"
            yield problem("secret-differs", "warning", what, text, cause, hint)


def behind_problems(state: Replicated) -> Iterator[ProblemDocument]:
    """Yield a warning for each secret whose revision a member could not install."""
    behind: dict[str, list[str]] = {}
    for each in state.status.attributes:
        if each.name == ATTRIBUTE and each.kind is AttributeKind.PRIVATE:
            for name in state.secrets.keys() & (each.value or "").split():
                behind.setdefault(name, []).append(each.node)
    for name, nodes in sorted(behind.items()):
        text = (
            f"secret {name} is outdated on {abbreviate(nodes)}; resources that use it"
            " cannot start there"
        )
        cause = "no reachable member has the current value, or it cannot be written"
        hint = (
            f"on {nodes[0]}: journalctl -u clusterd; if the value is lost: clusterctl"
            f" secret set {name}"
        )
        yield problem("secret-behind", "warning", f"secret {name}", text, cause, hint)


def unloaded_problems(state: Replicated) -> Iterator[ProblemDocument]:
    """Yield a warning for each resource that has run since before a secret changed."""
    devices = {each.name for each in state.configuration.devices}
    found: dict[str, dict[NodeName, tuple[str, ...]]] = {}
    for key, secrets in state.unloaded_secrets.items():
        history = state.status.history.get(key)
        if history is None or history.started is None or not is_active(history):
            continue
        name = history_name(history.instance)
        is_updated = history.recurring and history.started.agent in _UPDATED_BY_MONITOR
        if not is_updated and name not in devices:
            found.setdefault(name, {})[history.node] = secrets
    for resource, by_node in sorted(found.items()):
        names = ", ".join(sorted({e for each in by_node.values() for e in each}))
        text = (
            f"{resource} may still use the old value of secret {names} on"
            f" {abbreviate(sorted(by_node))}"
        )
        cause = "it was started before the secret changed"
        hint = (
            f"clusterctl resource restart {resource}; if it reads the value at each"
            f" agent call: clusterctl cleanup {resource}"
        )
        entry = problem("secret-not-loaded", "warning", resource, text, cause, hint)
        yield {**entry, "requested": True}
