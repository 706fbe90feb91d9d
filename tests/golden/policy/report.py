"""Render the expected sections of a golden case from the scheduler's output."""

from clusterd.model.names import ResourceName
from clusterd.model.transition import Transition
from tests.golden.policy.explanation import explain
from tests.golden.policy.scenario import read_cluster
from tests.unit.policy.cluster import Cluster
from tests.unit.policy.render import render_placement, render_plan, render_summary

RULE = "----"


def expected_of(text: str) -> str:
    """Return the case with its sections regenerated."""
    head, sections = split(text)
    live = read_cluster(head)
    transition = live.plan()
    parts = [head.rstrip() + "\n"]
    parts += (
        f"{title}\n{RULE}\n{_section(title, live, transition)}" for title in sections
    )
    return "".join(parts)


def split(text: str) -> tuple[str, list[str]]:
    """Return the description and the titles of the sections below it."""
    lines = text.splitlines()
    places = [at - 1 for at, line in enumerate(lines) if line == RULE]
    titles = [lines[at] for at in places]
    return "\n".join(lines[: places[0]]), titles


def _section(title: str, live: Cluster, transition: Transition) -> str:
    match title.split():
        case ["plan"]:
            return render_plan(transition)
        case ["summary"]:
            return render_summary(transition)
        case ["recheck"]:
            return f"{transition.recheck_wall}\n"
        case ["why", name]:
            found = explain(transition, live.configuration, ResourceName(name))
            return "".join(render_placement(each) for each in found.placements)
        case _:
            raise ValueError(f"unknown section `{title}`")
