"""Report the members that lack the current revision of a secret.

A member names such secrets in a private node attribute.
"""

from collections.abc import Collection, Iterator

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.names import NodeName
from clusterd.state.documents import ProblemDocument
from clusterd.state.name_lists import abbreviate
from clusterd.state.remotes.authorization import TEXT_MAX
from clusterd.state.replicated import Replicated
from clusterd.views.problem_document import problem

ATTRIBUTE = "clusterd-secrets"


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
