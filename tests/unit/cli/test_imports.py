"""`clusterd.cli` has no import cycles, not even through lazy imports."""

import ast
from collections import defaultdict
from collections.abc import Iterator
from graphlib import TopologicalSorter
from pathlib import Path

import clusterd.cli

PACKAGE = Path(clusterd.cli.__file__).parent
PREFIX = "clusterd.cli."


def _named_modules(file: Path) -> Iterator[str]:
    """Yield dotted names from all import statements and lazy command registrations."""
    for node in ast.walk(ast.parse(file.read_text())):
        match node:
            case ast.ImportFrom(module=str(module), names=names):
                yield module
                yield from (f"{module}.{each.name}" for each in names)
            case ast.Call(
                func=ast.Attribute(attr="add_lazy_commands"),
                args=[ast.Constant(value=str(module)), *_],
            ):
                yield f"{PREFIX}commands.{module}"
            case ast.Constant(value=str(text)) if file.stem == "catalog":
                yield f"{PREFIX}commands.{text.partition(':')[0]}"


def _import_graph() -> dict[str, set[str]]:
    files = {
        PREFIX + ".".join(file.relative_to(PACKAGE).with_suffix("").parts): file
        for file in PACKAGE.rglob("*.py")
    }
    return {name: set(_named_modules(file)) & {*files} for name, file in files.items()}


def test_modules_have_no_import_cycle() -> None:
    graph = _import_graph()

    assert f"{PREFIX}commands.help" in graph[f"{PREFIX}catalog"]
    assert f"{PREFIX}commands.move" in graph[f"{PREFIX}commands.resource"]
    TopologicalSorter(graph).prepare()


def test_subpackages_have_no_import_cycle() -> None:
    graph: dict[str, set[str]] = defaultdict(set)
    for name, imported in _import_graph().items():
        unit = name.split(".")[2]
        graph[unit] |= {each.split(".")[2] for each in imported} - {unit}

    assert "render" in graph["commands"]
    TopologicalSorter(graph).prepare()
