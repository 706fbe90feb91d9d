"""Reading verbs: answered at once from what this node has, also without quorum."""

from dataclasses import asdict
from typing import cast

from clusterd import __version__
from clusterd.api.arguments import known_resource
from clusterd.api.asked import Asked
from clusterd.api.plan_view import plan_data
from clusterd.api.protocol import PROTOCOL, Json
from clusterd.api.setting_tables import setting_tables
from clusterd.model.agent import AgentMetadata
from clusterd.state.health_view import health_document, removed_health_document
from clusterd.state.presence import all_names
from clusterd.state.replicated import Replicated
from clusterd.state.views import history_since, status_document
from clusterd.wire.codec import to_data


async def status(asked: Asked) -> Json:
    """Return the status document."""
    state = asked.state()
    door = asked.door
    return cast("Json", status_document(state, door.live(), door.now_wall()))


async def whole_state(asked: Asked) -> Json:
    """Return everything replicated, as data; secrets of tokens are digests only."""
    return cast("Json", to_data(asked.state(), Replicated))


async def plan(asked: Asked) -> Json:
    """Return what the policy would do now, and why."""
    state = asked.state()
    resource = asked.arguments.resource("resource", state)
    return plan_data(await asked.plan(state), resource, state)


async def settings(asked: Asked) -> Json:
    """Return what counts for a resource, with what it inherits."""
    state, door = asked.state(), asked.door
    name = known_resource(asked.arguments.text("resource"), state)
    view = state.view(has_quorum=door.live().may_decide, now_wall=door.now_wall())
    return cast("Json", setting_tables(name, view))


async def history(asked: Asked) -> Json:
    """Return what happened, oldest first."""
    state = asked.state()
    arguments = asked.arguments
    limit = arguments.integer("limit")
    entries = history_since(
        state,
        since_wall=arguments.number("since_wall"),
        resource=arguments.optional_text("resource"),
        node=arguments.optional_text("node"),
        limit=100 if limit is None else limit,
    )
    return cast("Json", {"entries": entries})


async def names(asked: Asked) -> Json:
    """Return all names, for completion. Quick, and empty without a cluster."""
    state = asked.door.state()
    return {
        "nodes": [str(each.name) for each in state.members],
        "resources": [str(each) for each in all_names(state)],
    }


async def members(asked: Asked) -> Json:
    """Return who belongs to the cluster, with the numbers the field's tools show."""
    state = asked.state()
    live = asked.door.live()
    return {
        "node": live.node,
        "has_quorum": live.may_decide,
        "coordinator": state.coordinator if live.has_quorum else None,
        "members": [
            {
                "name": each.name,
                "number": str(each.raft_id),
                "state": each.state.value,
            }
            for each in state.members
        ],
    }


async def links(asked: Asked) -> Json:
    """Return the ways from this node to each other one, with their quality."""
    asked.state()
    return {"links": [asdict(each) for each in asked.door.live().links]}


async def version(asked: Asked) -> Json:
    """Return what runs here; answers without a cluster, too."""
    state = asked.door.state()
    return {
        "version": __version__,
        "protocol": PROTOCOL,
        "node": asked.door.live().node,
        "cluster": state.cluster,
    }


async def health(asked: Asked) -> Json:
    """Return what may keep this cluster from doing its work; also without one."""
    live = asked.door.live()
    if live.removal:
        document = removed_health_document(asked.state(), live.node, live.removal)
        return cast("Json", document)
    found = await asked.within(asked.door.examine(), "the nodes were not examined")
    door = asked.door
    return cast("Json", health_document(door.state(), found, door.live().timing))


async def metrics(asked: Asked) -> Json:
    """Return what `/metrics` serves, also where nothing listens."""
    found = await asked.within(asked.door.metrics(), "nothing was measured")
    return {"text": found.decode()}


async def usage(asked: Asked) -> Json:
    """Return what every resource uses, on each node that answers."""
    asked.state()
    found = await asked.within(asked.door.usage(), "nothing was measured")
    return {"usage": [asdict(each) for each in found]}


async def facts(asked: Asked) -> Json:
    """Return what each machine says of itself, for a report of a fault."""
    asked.state()
    found = await asked.within(asked.door.facts(), "the machines did not answer")
    return {"machines": cast("Json", found)}


async def agents(asked: Asked) -> Json:
    """Return the metadata of the agents of this node."""
    found = await asked.within(asked.door.agents(), "the agents were not read")
    return {"agents": [_agent(each) for each in sorted(found, key=_name)]}


def _name(metadata: AgentMetadata) -> str:
    return str(metadata.name)


def _agent(metadata: AgentMetadata) -> Json:
    return {
        "name": str(metadata.name),
        "version": metadata.version,
        "summary": metadata.summary,
        "description": metadata.description,
        "private": list(metadata.secret_parameters),
        "parameters": [
            {
                "name": each.name,
                "kind": each.kind,
                "default": None if each.private else each.default,
                "required": each.required,
                "reloadable": each.reloadable,
                "summary": each.summary,
            }
            for each in metadata.parameters
        ],
        "operations": [
            {
                "name": each.name,
                "timeout": each.timeout,
                "interval": each.interval,
                "role": each.role,
            }
            for each in metadata.operations
        ],
        "release": metadata.release,
    }
