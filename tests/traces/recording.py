"""Read and write `pacemaker.txt`, the steps that real Pacemaker took in each scenario.

Each paragraph names one or more scenarios in brackets, and then lists their steps.
"""

from functools import cache
from pathlib import Path

from tests.traces.scenarios import SCENARIOS
from tests.traces.steps import Step

FILE = Path(__file__).with_name("pacemaker.txt")


def pacemaker_steps(scenario):
    return list(_recorded()[f"[{scenario}]"])


def store_pacemaker_steps(scenario, steps):
    recorded = _recorded()
    recorded[f"[{scenario}]"] = tuple(steps)
    titles = {}
    for title in (f"[{each}]" for each in SCENARIOS):
        if title in recorded:
            titles.setdefault(recorded[title], []).append(title)
    paragraphs = ("".join(f"{e}\n" for e in (*v, *k)) for k, v in titles.items())
    FILE.write_text("\n".join(paragraphs))


@cache
def _recorded():
    recorded = {}
    for paragraph in FILE.read_text().split("\n\n"):
        lines = paragraph.splitlines()
        titles = [each for each in lines if each.startswith("[")]
        steps = tuple(map(Step.parse, lines[len(titles) :]))
        recorded |= dict.fromkeys(titles, steps)
    return recorded
