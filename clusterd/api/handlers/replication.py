"""API methods by which a database's agent records its synchronous replicas."""

from typing import TypedDict

from clusterd.api.arguments import Texts, known_resource
from clusterd.api.change import Change, commit_change
from clusterd.api.context import RequestContext
from clusterd.api.errors import not_finalized, usage_error
from clusterd.api.registry import MethodGroup
from clusterd.api.responses import ChangeAnswer
from clusterd.model.attribute import VALUE_MAX
from clusterd.model.data_loss import forced_promotions, leaving_nodes
from clusterd.model.format_changes import (
    OUTDATED_SERVERS_FORMAT,
    REPLICATION_RECORD_FORMAT,
)
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.replication import ReplicationRecord
from clusterd.model.resource import Clone
from clusterd.model.user import Role
from clusterd.state.command import ReportReplication
from clusterd.state.hosts import hosts_of
from clusterd.state.replicated import Replicated
from clusterd.state.replication import replicated_primitive

methods = MethodGroup("Replication")


class _Replication(TypedDict):
    revision: int
    primary: str
    synchronous: list[str]
    copies: int
    connected: list[str]
    required: int
    data: str
    outdated: list[str]
    available: list[str]
    forced: list[str]
    moves: int


@methods.add("replication", Role.READ)
async def read_replication(context: RequestContext, *, resource: str) -> _Replication:
    """Return a promotable clone's replication record; revision 0 if it has none.

    `available` are its online nodes that are neither banned nor in standby. `forced`
    has the target of a `move --override outdated`, and `moves` counts all moves in
    progress.
    """
    state = context.state()
    clone, agent = _clone_and_agent(state, resource)
    record = state.status.replication_of(clone.name) or ReplicationRecord(
        clone=clone.name, agent=agent, revision=0, primary=NodeName("")
    )
    hosts = hosts_of(state, clone.name)
    online = {each.name for each in hosts if each.state is MemberState.ONLINE}
    return {
        "revision": record.revision,
        "primary": record.primary,
        "synchronous": list(record.synchronous),
        "copies": record.copies,
        "connected": list(record.connected),
        "required": record.required,
        "data": record.data,
        "outdated": list(record.outdated),
        "available": sorted(online - leaving_nodes(state, clone)),
        "forced": sorted(forced_promotions(state, clone)),
        "moves": sum(each.resource == clone.name for each in state.status.moves),
    }


@methods.add("replication-set", Role.ADMIN)
async def set_replication(
    context: RequestContext,
    *,
    resource: str,
    revision: int,
    primary: str,
    synchronous: Texts = (),
    copies: int = 1,
    connected: Texts = (),
    required: int = 1,
    data: str = "",
    outdated: Texts = (),
) -> ChangeAnswer:
    """Replace the record if it still has `revision`. Only for the clone's agent.

    This node must be the primary, or its promotion must be running. Any node may add
    to `outdated`.
    """
    state = context.state()
    if outdated and state.format < OUTDATED_SERVERS_FORMAT:
        raise not_finalized()
    clone, agent = _clone_and_agent(state, resource)
    replicas = tuple(sorted(map(NodeName, set(synchronous))))
    if primary in replicas or not 1 <= copies <= max(1, len(replicas)):
        raise usage_error(
            "`synchronous` must not name the primary, and `copies` must be between 1"
            " and its length"
        )
    if len(data) > VALUE_MAX:
        raise usage_error(f"`data` must have at most {VALUE_MAX} characters")
    record = ReplicationRecord(
        clone=clone.name,
        agent=agent,
        revision=revision + 1,
        primary=NodeName(primary),
        synchronous=replicas,
        copies=copies,
        connected=tuple(sorted(map(NodeName, set(connected)))),
        required=required,
        data=data,
        outdated=tuple(sorted(map(NodeName, set(outdated)))),
    )
    node, wall = context.backend.live().node, context.backend.now_wall()
    command = ReportReplication(node=node, record=record, wall=wall)
    summary = f"replication record of {clone.name} changed"
    change = Change(commands=(command,), summary=(summary,))
    return await commit_change(context, state, change)


def _clone_and_agent(state: Replicated, resource: str) -> tuple[Clone, str]:
    if state.format < REPLICATION_RECORD_FORMAT:
        raise not_finalized()
    known_resource(resource, state)
    clone = state.configuration.top_of(ResourceName(resource))
    primitive = replicated_primitive(state.configuration, clone.name) if clone else None
    if not isinstance(clone, Clone) or primitive is None:
        raise usage_error(
            f"{resource} must be the only resource of a promotable clone with one"
            " primary"
        )
    return clone, str(primitive.agent)
