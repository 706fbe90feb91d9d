"""Cycle detection."""

from clusterd.config.cycles import Edge, find_cycles


def edges(text: str) -> list[Edge[str]]:
    """Return the edges of `ab bc`."""
    return [Edge(pair[0], pair[1], pair) for pair in text.split()]


def shown(loops: list[list[Edge[str]]]) -> list[str]:
    """Return each cycle as a string of its vertices."""
    return ["".join(edge.source for edge in loop) for loop in loops]


def test_diamond_has_no_cycle() -> None:
    assert find_cycles(edges("ab ac bd cd")) == []


def test_cycle_excludes_entry_and_exit_edges() -> None:
    (loop,) = find_cycles(edges("xa ab bc ca cy"))

    assert {edge.source for edge in loop} == {"a", "b", "c"}
    assert all(
        a.target == b.source for a, b in zip(loop, [*loop[1:], loop[0]], strict=True)
    )


def test_disjoint_cycles_are_all_found() -> None:
    assert sorted(map(len, find_cycles(edges("ab ba cd dc")))) == [2, 2]


def test_self_edge_is_a_cycle() -> None:
    assert shown(find_cycles(edges("aa"))) == ["a"]


def test_long_chains_need_no_recursion() -> None:
    """A thousand resources in a row, closed to a circle."""
    chain = [Edge(n, n + 1) for n in range(5000)]

    assert find_cycles(chain) == []
    assert [len(loop) for loop in find_cycles([*chain, Edge(5000, 0)])] == [5001]
