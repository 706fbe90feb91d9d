"""Run `explain` and `simulate` in this process, so that they never occupy the planner.

As in `clusterctl`, they need role `operate`: the scheduler's input has the parameters.
"""

import asyncio
from collections.abc import Callable, Sequence
from typing import TypeVar, cast

from clusterd.analysis.explanation import PlacementReport, explain_resource
from clusterd.analysis.scenario import LiveScenario, scenario_from
from clusterd.analysis.simulation import (
    SimulationDocument,
    run_simulation,
    simulation_document,
)
from clusterd.api.client import ApiError
from clusterd.api.errors import unknown_node, unknown_resource
from clusterd.api.protocol import Json
from clusterd.api.state_parts import join_state
from clusterd.policy.events import Event, NodeEvent, OperationEvent, UnknownObjectError
from clusterd.state.documents import StatusDocument
from clusterd.web.auth import WebCaller
from clusterd.web.errors import WebError

T = TypeVar("T")

TIMEOUT = 30.0


async def analyze(
    caller: WebCaller, work: Callable[[LiveScenario], T], state: Json = None
) -> T:
    """Run `work` on `state` or else the current one, in a thread and one at a time.

    Raises ApiError, also for an unknown node or resource.
    """
    async with caller.services.analyses.place(TIMEOUT):
        parts: list[Json] = [] if state is None else [state]
        method = "scheduler-state" if state is None else "status"
        found = await caller.call(method, None, TIMEOUT, parts.append)
        status = cast("StatusDocument", found)
        try:
            return await asyncio.to_thread(
                lambda: work(scenario_from(status, join_state(parts)))
            )
        except UnknownObjectError as error:
            if error.what not in ("node", "resource"):
                raise WebError(404, "E-UNKNOWN", str(error)) from None
            unknown = unknown_node if error.what == "node" else unknown_resource
            raise ApiError(unknown(error.name, error.known).fault) from None


async def explain(
    caller: WebCaller, resource: str, why_not: str | None = None
) -> PlacementReport:
    """Explain a resource's placement, or why it is not on the node `why_not`."""

    def work(scenario: LiveScenario) -> PlacementReport:
        sample = scenario.with_sample([why_not] if why_not else [])
        return explain_resource(sample, resource, why_not, with_what_if=why_not is None)

    return await analyze(caller, work)


async def simulate(caller: WebCaller, events: Sequence[Event]) -> SimulationDocument:
    """Return what the cluster would do after `events`."""
    nodes = [e.node for e in events if isinstance(e, NodeEvent | OperationEvent)]

    def work(scenario: LiveScenario) -> SimulationDocument:
        return simulation_document(run_simulation(scenario.with_sample(nodes), events))

    return await analyze(caller, work)
