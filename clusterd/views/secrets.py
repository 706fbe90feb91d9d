"""Report the members and running resources that lack the current value of a secret.

A member names the secrets that it lacks in a private node attribute.
"""

from collections.abc import Collection, Iterator

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.names import NodeName, history_name
from clusterd.state.activity import is_active
from clusterd.state.documents import ProblemDocument
from clusterd.state.name_lists import abbreviate
from clusterd.state.remotes.authorization import TEXT_MAX
from clusterd.state.replicated import Replicated
from clusterd.views.problem_document import problem

ATTRIBUTE = "clusterd-secrets"
_UPDATED_BY_MONITOR = ("ocf:clusterd:NovaRecovery",)
"""The agents whose monitor passes a new value to the running service."""


def behind_report(
    state: Replicated, node: NodeName, names: Collection[str]
) -> AttributeChange | None:
    """Return the change with which `node` reports these secrets; None if it has."""
    value = " ".join(sorted(names))[:TEXT_MAX] or None
    own = (e for e in state.status.attributes_on(node) if e.name == ATTRIBUTE)
    if value == next((e.value for e in own if e.kind is AttributeKind.PRIVATE), None):
        return None
    kind = AttributeKind.PRIVATE
    return AttributeChange(node=node, name=ATTRIBUTE, kind=kind, value=value)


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
        yield problem("secret-not-loaded", "warning", resource, text, cause, hint)
