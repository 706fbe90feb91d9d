"""Explain placements and simulate node failures for the resource and node pages.

Both need the agents' parameters and so the role `operate`, as in `clusterctl`. Other
viewers get the scores and reasons of the daemon's own plan.
"""

from collections.abc import Collection, Hashable, Iterable
from dataclasses import dataclass
from typing import Any

from clusterd.analysis.explanation import explain_resource
from clusterd.analysis.explanation_text import is_surplus
from clusterd.analysis.scenario import LiveScenario
from clusterd.analysis.simulation import (
    SimulationDocument,
    run_simulation,
    simulation_document,
)
from clusterd.model.names import NodeName
from clusterd.model.reason import Reason, ScorePart
from clusterd.policy.events import NodeChange, NodeEvent
from clusterd.policy.explain.findings import InstanceFinding, NodeFinding
from clusterd.policy.explain.what_if import WhatIf
from clusterd.web.analysis import analyze
from clusterd.web.dashboard.live import PageContext, period
from clusterd.web.dashboard.lookups import Result
from clusterd.web.dashboard.resource_details import ResourceDetails, resource_details

REFRESH = 30.0
"""Seconds; rules and retries depend on the time as well as on the state."""


@dataclass(frozen=True, slots=True)
class Placements:
    """Why the instances of a resource are where they are."""

    instances: list[InstanceFinding]
    what_if: tuple[WhatIf, ...] = ()
    notes: tuple[str, ...] = ()
    details: ResourceDetails | None = None
    """From the same state, so that a page fetches that only once."""


async def explain_placement(
    page: PageContext, name: str, parts: Collection[str]
) -> Result[Placements]:
    """Explain a resource and describe its `parts`, as far as the role allows."""

    def explain(scenario: LiveScenario) -> Placements:
        sample = scenario.with_sample()
        report = explain_resource(sample, name, None, with_what_if=True)
        found = report.explanation.instances
        is_clone = report.explanation.kind == "clone"
        taken = {each.node for each in found if each.node}
        needed = [e for e in found if not (is_clone and is_surplus(e, taken))]
        notes = (*report.recovery, *sample.warnings)
        details = resource_details(scenario.state, parts)
        return Placements(needed, report.what_if, notes, details)

    async def fetch(_: Placements | None) -> Placements:
        if page.may_operate:
            return await analyze(page.caller, explain)
        plan: Any = await page.caller.call("plan", {"resource": name})
        return Placements([_finding(each) for each in plan["placements"]])

    return await page.lookup(("explain", name), _stamp(page), fetch)


async def simulate_failure(page: PageContext, node: str) -> Result[SimulationDocument]:
    """Return what the cluster would do if a node failed now."""

    def simulate(scenario: LiveScenario) -> SimulationDocument:
        event = NodeEvent(change=NodeChange.FAIL, node=node)
        return simulation_document(
            run_simulation(scenario.with_sample([node]), [event])
        )

    return await page.lookup(
        ("fail", node), _stamp(page), lambda _: analyze(page.caller, simulate)
    )


def _stamp(page: PageContext) -> Hashable:
    return page.status["index"], page.status["quorum"]["has"], period(REFRESH)


def _finding(placement: dict[str, Any]) -> InstanceFinding:
    """Convert a placement of the API method `plan`, which does not name roles."""
    return InstanceFinding(
        instance=placement["instance"],
        agent="",
        now=tuple((each, "Running") for each in placement["current"]),
        node=placement["node"],
        role="Running",
        because=tuple(Reason(**each) for each in placement["reasons"]),
        nodes=tuple(
            NodeFinding(
                node=NodeName(each["node"]),
                total=each["total"],
                parts=_parts(each["parts"]),
                blocking=None,
            )
            for each in placement["scores"]
        ),
        promotion=(),
        actions=(),
    )


def _parts(parts: Iterable[dict[str, Any]]) -> tuple[ScorePart, ...]:
    return tuple(ScorePart(**each) for each in parts)
