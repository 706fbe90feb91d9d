"""Build and run the simulation scenario that a given random seed determines.

This is called in a worker process. A mutant, which is clusterd with a deliberate bug,
may replace the real code.
"""

from dataclasses import replace

from clusterd.sim.mutants import MUTANTS
from clusterd.sim.rng import SeededRandom
from clusterd.sim.run import Product, RunResult, run_scenario
from clusterd.sim.scenario import Scenario, draw

STREAM_SHARE = 0.15
"""The fraction of seeds with a stream of attribute updates."""


def run_seed(nodes: int, mutant: str, seed: int) -> RunResult:
    """Run a seed with the named mutant, or without one if the name is empty."""
    product = product_of(mutant)
    return run_scenario(scenario_of(nodes, product, seed), product)


def product_of(mutant: str | None) -> Product:
    """Return the code under test: the real product or one of `MUTANTS`."""
    return MUTANTS[mutant] if mutant else Product()


def scenario_of(nodes: int, product: Product, seed: int) -> Scenario:
    """Return a seed's scenario; a mutant may fix its theme, size and faults."""
    # Features that a mutant does not need would only slow down the search for it.
    is_real = product == Product()
    has_remotes = None if is_real else product.needs_remotes
    scenario = draw(
        seed, product.nodes or nodes, product.theme, has_remotes=has_remotes
    )
    is_drawn = is_real and SeededRandom(seed, "attribute stream").chance(STREAM_SHARE)
    return replace(
        scenario,
        focus=product.focus,
        has_attribute_stream=is_drawn or product.needs_attribute_stream,
        has_combinations=scenario.has_combinations and is_real,
        has_balancer=scenario.has_balancer and (is_real or product.needs_balancer),
    )
