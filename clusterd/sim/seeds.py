"""One seed by its number and the name of a bug: what worker processes are asked for."""

from dataclasses import replace

from clusterd.sim.mutants import MUTANTS
from clusterd.sim.run import Product, RunResult, run_scenario
from clusterd.sim.scenario import Scenario, draw


def run_seed(nodes: int, mutant: str, seed: int) -> RunResult:
    """Play a seed with that deliberate bug; empty: with none."""
    product = product_of(mutant)
    return run_scenario(scenario_of(nodes, product, seed), product)


def product_of(mutant: str | None) -> Product:
    """Return what is judged: the product, or one of its `MUTANTS`."""
    return MUTANTS[mutant] if mutant else Product()


def scenario_of(nodes: int, product: Product, seed: int) -> Scenario:
    """Return the scenario of a seed; some bugs have a theme and a size of their own."""
    scenario = draw(seed, product.nodes or nodes, product.theme)
    return replace(scenario, focus=product.focus)
