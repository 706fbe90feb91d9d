"""The stop order of a node without a lease."""

from clusterd.config.loader import load
from clusterd.model.stop_plan import slowest_related, stop_plan


def configuration(text, names="abcd"):
    resources = "".join(
        f"  {name}: {{agent: 'test:T', operations: {{stop: {{timeout: 5s}}}}}}\n"
        for name in names
    )
    loaded = load(
        f"cluster: {{name: c}}\nresources:\n{resources}{text}",
        file="c.yaml",
        metadata=None,
    )
    assert loaded.configuration is not None, loaded.diagnostics
    return loaded.configuration


def plan(text, names="abcd"):
    steps = stop_plan(configuration(text, names))
    return {name: (each.level, each.within) for name, each in steps.items()}


def test_group_stops_in_reverse_and_timeouts_add_up():
    found = plan("groups:\n  g: {members: [a, b, c]}\n")

    assert found == {"c": (0, 5), "b": (1, 10), "a": (2, 15), "d": (0, 5)}


def test_order_between_groups_applies_to_all_their_members():
    found = plan(
        "groups:\n  g: {members: [a, b]}\n  h: {members: [c, d]}\n"
        "constraints:\n  order: [{first: g, then: h}]\n"
    )

    assert found == {"d": (0, 5), "c": (1, 10), "b": (2, 15), "a": (3, 20)}


def test_parallel_dependents_count_once():
    found = plan("constraints:\n  order: [{first: a, then: b}, {first: a, then: c}]\n")

    assert found["a"] == (1, 10)


def test_clone_that_keeps_running_passes_the_order_on_and_costs_no_time():
    found = plan(
        "clones:\n  bs: {resource: b}\n"
        "constraints:\n  order: [{first: a, then: bs}, {first: bs, then: c}]\n"
    )

    assert found == {"c": (0, 5), "a": (1, 10), "d": (0, 5)}


def test_promotable_clone_has_time_to_demote():
    found = plan("clones:\n  bs: {resource: b, promotable: true}\n")

    assert found["b"] == (0, 25)


def test_long_chain_needs_no_recursion():
    names = [f"r{number}" for number in range(1500)]

    found = plan(f"groups:\n  g: {{members: [{', '.join(names)}]}}\n", names)

    assert found["r0"] == (1499, 7500)


def test_failover_waits_for_dependents_and_for_those_of_its_prerequisites():
    text = "constraints:\n  order: [{first: a, then: b}, {first: a, then: c}]\n"

    found = slowest_related(configuration(text), {"a": 1, "b": 2, "c": 20, "d": 1})

    assert found == {"a": "c", "b": "c", "c": "c", "d": "d"}
