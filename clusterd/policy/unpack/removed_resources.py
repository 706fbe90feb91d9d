"""Add orphan resources (in the operation history, not configured) to the working set.

Scheduler rules: HIS-14.
"""

from clusterd.model.cib import CibPrimitive, HistoryResource
from clusterd.model.score import INFINITY
from clusterd.policy.unpack.builders import build_primitive, register
from clusterd.policy.unpack.nodes import remote_node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.scores import add_score_everywhere
from clusterd.policy.world.world import World


def new_removed(w: World, history: HistoryResource) -> Resource:
    """Create a removed resource from a history entry, after all others (PLC-28).

    It is banned everywhere, or unmanaged if `stop-removed-resources` is false. A
    removed remote connection also creates its node, marked as shutting down.
    """
    cib = CibPrimitive(
        id=history.id,
        standard=history.get("class") or "",
        provider=history.get("provider") or "",
        type=history.get("type") or "",
        operations=history.definitions,
        line=history.line,
    )
    if (cib.standard, cib.provider, cib.type) == ("ocf", "pacemaker", "remote"):
        remote_node(w, cib.id).shutdown = True
    resource = build_primitive(w, cib, None)
    resource.removed = True
    resource.removed_launched = history.get("container") is not None
    w.resources.append(resource)
    register(w, resource)
    if w.options.stop_removed_resources:
        why = Label("no longer configured", "HIS-14")
        add_score_everywhere(w, resource, -INFINITY, why)
    else:
        resource.managed = False
    return resource
