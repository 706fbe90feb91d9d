"""Tell where the locations of an imported CIB allow a resource, without scheduling.

A rule is evaluated only if node names and labels decide it. The result is None where it
depends on anything else, such as a transient attribute or the date.
"""

from clusterd.model.configuration import Configuration, NodeKind
from clusterd.model.locations import AllowedNodes, targets_by_resource
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import Group
from clusterd.model.rule_matching import RuleFacts


def static_placement(configuration: Configuration) -> dict[ResourceName, AllowedNodes]:
    """Return the nodes on which each top-level resource can run, at least in part."""
    labels = {
        each.name: {
            **each.attributes,
            "#uname": each.name,
            "#kind": "remote" if each.kind is NodeKind.REMOTE else "cluster",
        }
        for each in configuration.nodes
    }
    names = {name for each in labels.values() for name in each}

    def facts_of(node: NodeName) -> RuleFacts:
        return RuleFacts(
            attributes=labels[node], is_undefined=lambda name: name in names
        )

    found = {}
    for top in configuration.resources:
        # The ban of a later group member leaves the earlier ones running.
        later = {e.name for e in top.members[1:]} if isinstance(top, Group) else set()
        targets = targets_by_resource(configuration)[top.name]
        kept = (e for e in targets if e.score >= 0 or e.resource not in later)
        found[top.name] = AllowedNodes(configuration, kept, facts_of)
    return found
