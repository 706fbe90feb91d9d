"""Read-only API methods about the cluster as a whole.

They are served from the local replica, so they also work without quorum.
"""

import asyncio
import json
from dataclasses import asdict, replace
from typing import cast

from clusterd import __version__
from clusterd.api.authorization import PARAMETER_ROLE
from clusterd.api.context import RequestContext
from clusterd.api.file_checks import check_files
from clusterd.api.old_cluster import old_cluster_checks
from clusterd.api.peers import ask_members, collect_builds, collect_vitals
from clusterd.api.plan_view import plan_data
from clusterd.api.protocol import PROTOCOL, Json
from clusterd.api.registry import Emit, MethodGroup, Web
from clusterd.api.state_parts import join_state, scheduler_state, split_state
from clusterd.api.status_reader import STEP_PAUSE, read_status
from clusterd.host.build import LOADED_BUILD
from clusterd.model.membership import MemberState
from clusterd.model.user import Role
from clusterd.state.builds import build_checks
from clusterd.state.resource_state import all_names
from clusterd.views.health import (
    health_document,
    removed_health_document,
    waiting_health_document,
)
from clusterd.views.status import history_since
from clusterd.wire.peer_calls import FACTS, USAGE, Failure

methods = MethodGroup("Status")

_CLUSTER_CHECKS = ("votes", "fencing", "versions", "protection")
"""The health checks that a remote member cannot make from its own part."""


@methods.request("status", Role.READ, result="StatusDocument", web=Web.PROCESS)
async def get_status(context: RequestContext) -> Json:
    """Return the status of the cluster, its nodes and its resources."""
    return cast("Json", await read_status(context.backend, context.state()))


@methods.request("state", PARAMETER_ROLE, result="Replicated")
async def get_state(context: RequestContext) -> Json:
    """Return the complete replicated state, for debugging and `explain`.

    Join tokens and user tokens appear only as digests, and managed files are left out.
    """
    parts = []
    for part in split_state(replace(context.state(), files=())):
        parts.append(part)
        await asyncio.sleep(0)  # Let heartbeats through.
    return join_state(parts)


@methods.stream(
    "scheduler-state", PARAMETER_ROLE, args="", result="StatusDocument", web=Web.CLUSTER
)
async def stream_scheduler_state(context: RequestContext, emit: Emit) -> Json:
    """Stream what `explain` and `simulate` need of the state, and return its status.

    The events are parts of a `Replicated`: unite their objects and concatenate their
    lists. Credentials, files and configuration texts are left out.
    """
    state = context.state()
    for part in split_state(scheduler_state(state)):
        await emit(part)
        await asyncio.sleep(STEP_PAUSE)
    return cast("Json", await read_status(context.backend, state))


@methods.request(
    "plan",
    Role.READ,
    args="resource?",
    result="index summary actions placements recheck_wall",
    is_isolated=True,
    web=Web.CLUSTER,
)
async def get_plan(context: RequestContext) -> Json:
    """Return the transition the scheduler computes now, with scores and reasons."""
    state = context.state()
    resource = context.arguments.resource("resource", state)
    return plan_data(await context.plan(state), resource, state)


@methods.request(
    "history",
    Role.READ,
    args="since_wall? resource? node? limit?",
    result="entries",
    web=Web.CLUSTER,
)
async def get_history(context: RequestContext) -> Json:
    """Return the event history, oldest first; by default at most 100 entries."""
    state = context.state()
    arguments = context.arguments
    limit = arguments.integer("limit")
    entries = history_since(
        state,
        since_wall=arguments.number("since_wall"),
        resource=arguments.optional_text("resource"),
        node=arguments.optional_text("node"),
        limit=100 if limit is None else limit,
    )
    return cast("Json", {"entries": entries})


@methods.request("names", Role.READ, result="nodes resources load_balancers")
async def list_names(context: RequestContext) -> Json:
    """List the names of objects for shell completion; empty without a cluster."""
    state = context.backend.state()
    return {
        "nodes": [str(each.name) for each in state.members],
        "resources": [str(each) for each in all_names(state)],
        "load_balancers": [str(e.name) for e in state.configuration.load_balancers],
    }


@methods.request("version", Role.READ, result="version build protocol node cluster")
async def get_version(context: RequestContext) -> Json:
    """Return the daemon and protocol versions; works without a cluster."""
    state, live = context.backend.state(), context.backend.live()
    return {
        "version": __version__,
        "build": LOADED_BUILD,
        "protocol": PROTOCOL,
        "node": live.node,
        "cluster": state.cluster if live.waiting is None else live.waiting.cluster,
    }


@methods.request("health", Role.READ, result="HealthDocument", web=Web.CLUSTER)
async def check_health(context: RequestContext) -> Json:
    """Run the health checks on every member.

    A remote member, or a node that has no cluster, checks only itself.
    """
    live = context.backend.live()
    if live.waiting is not None:
        return cast("Json", waiting_health_document(live.node, live.waiting))
    if live.removal:
        document = removed_health_document(context.state(), live.node, live.removal)
        return cast("Json", document)
    backend = context.backend
    found, builds = await context.await_read(
        asyncio.gather(collect_vitals(backend), collect_builds(backend)),
        "the health checks did not finish",
    )
    document = health_document(backend.state(), found, backend.live().timing)
    document["checks"] += await old_cluster_checks(backend)
    document["checks"] += build_checks(builds)
    responding = {each.node for each in found if each.vitals is not None}
    document["checks"] += await context.await_read(
        check_files(backend, responding), "comparing the nodes' files did not finish"
    )
    if live.is_remote:
        checks = document["checks"]
        document["checks"] = [e for e in checks if e["check"] not in _CLUSTER_CHECKS]
    return cast("Json", document)


@methods.request("metrics", Role.READ, result="text")
async def get_metrics(context: RequestContext) -> Json:
    """Return the Prometheus metrics, even if `--metrics` is not set."""
    collecting = context.backend.metrics(context.request.timeout / 2)
    found = await context.await_read(
        collecting, "collecting the metrics did not finish"
    )
    return {"text": found.decode()}


@methods.request("usage", Role.READ, args="nodes?", result="usage")
async def get_usage(context: RequestContext) -> Json:
    """Return the CPU, memory and processes of resources on all reachable nodes.

    With `nodes`, other remote members are not asked. Those that do not respond within
    half a second are left out.
    """
    full_members = [each.name for each in context.state().full_members]
    only = None
    if "nodes" in context.request.args and context.backend.remote_name() is None:
        only = {*full_members, *context.arguments.texts("nodes")}
    found = await context.await_read(
        ask_members(context.backend, USAGE, None, only),
        "the nodes did not report the resources' CPU and memory usage",
    )
    usage = (replace(e, node=node) for node, own in found.results.items() for e in own)
    return {"usage": [asdict(each) for each in usage]}


@methods.request("facts", Role.ADMIN, result="machines")
async def collect_facts(context: RequestContext) -> Json:
    """Collect system information from all nodes for `clusterctl report`.

    `machines` maps node names to file names to text. It contains no secrets.
    """
    # Remote members are left out, because there may be a thousand; each reports itself.
    members = () if context.backend.remote_name() else context.state().full_members
    nodes = [each.name for each in members if each.state is not MemberState.OFFLINE]
    requests = dict.fromkeys((context.backend.live().node, *nodes))
    found = await context.await_read(
        context.backend.gather(FACTS, requests),
        "the nodes did not send their diagnostic data",
    )
    machines: dict[str, Json] = {
        node: {"error.txt": f"{node} did not respond: {facts.text}\n"}
        if isinstance(facts, Failure)
        else json.loads(facts)
        for node, facts in found.by_node.items()
    }
    return {"machines": machines}
