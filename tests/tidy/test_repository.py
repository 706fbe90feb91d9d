"""Repository checks: READMEs, links, generated pages, imports and local paths."""

import ast
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
PACKAGES = sorted(path.parent for path in ROOT.glob("clusterd/*/__init__.py"))
OTHERS = ("examples", "resource_agents", "scripts", "tests", "docs/decisions")
DOCUMENTED = [*PACKAGES, *(ROOT / name for name in OTHERS)]
BUILD_OUTPUT = ("build", "dist", "__pycache__")
MACHINE_PATH = re.compile(r"/(work|root|home/\w+|tmp/venv)/")
"""Paths that exist on the machine of whoever wrote them, and nowhere else."""


def _files(folder: Path) -> Iterator[Path]:
    for path in sorted(folder.iterdir()):
        if path.name.startswith(".") and path.name != ".ci":
            continue
        if path.name in BUILD_OUTPUT or path.name.endswith(".egg-info"):
            continue
        if path.is_dir():
            yield from _files(path)
        elif path.suffix != ".pyc":
            yield path


@pytest.mark.parametrize(
    "directory", DOCUMENTED, ids=lambda path: str(path.relative_to(ROOT))
)
def test_directory_has_readme(directory: Path) -> None:
    assert (directory / "README.md").is_file()


def test_no_file_names_a_machine_specific_path() -> None:
    found = [
        f"{path.relative_to(ROOT)}:{number}: {line.strip()}"
        for path in _files(ROOT)
        for number, line in enumerate(_lines(path), start=1)
        if MACHINE_PATH.search(line)
    ]

    assert found == []


def test_no_file_imports_from_a_test_module() -> None:
    """Shared fixtures and helpers belong in a module without the prefix `test_`."""
    found = [
        f"{path.relative_to(ROOT)}: {name}"
        for folder in ("scripts", "tests")
        for path in _files(ROOT / folder)
        if path.suffix == ".py"
        for name in _imports_from_test_modules(path.read_text())
    ]

    assert found == []


@pytest.mark.parametrize(
    ("source", "is_found"),
    [
        ("from tests.unit.test_a import helper", True),
        ("from tests.unit import (\n    helper,\n    test_a as a,\n)", True),
        ("def late():\n    import tests.unit.test_a", True),
        ("from tests.unit.helpers import latest_a", False),
        ("from clusterd.ocf.testing import test_a", False),
    ],
    ids=["name", "module", "late", "helper", "product"],
)
def test_import_from_a_test_module_is_recognized(
    source: str, *, is_found: bool
) -> None:
    assert bool(_imports_from_test_modules(source)) == is_found


def test_generated_reference_is_up_to_date() -> None:
    done = subprocess.run(
        [sys.executable, "scripts/reference.py", "--check"],
        cwd=ROOT,
        env={"PYTHONPATH": str(ROOT), "PATH": "/usr/bin:/bin"},
        capture_output=True,
        text=True,
        check=False,
    )

    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize(
    "page",
    [path for path in _files(ROOT) if path.suffix == ".md"],
    ids=lambda page: str(page.relative_to(ROOT)),
)
def test_relative_links_resolve(page: Path) -> None:
    targets = re.findall(r"\]\(([^)#\s]+)[^)]*\)", page.read_text())
    dead = [
        target
        for target in targets
        if "://" not in target and not (page.parent / target).exists()
    ]

    assert dead == []


def test_scenarios_that_the_readme_lists_for_the_gate_exist() -> None:
    section = (ROOT / "tests/README.md").read_text().split("## The merge gate")[1]
    paths = re.findall(
        r"`((?:agents|lab|process)/[^`]+)`", section.partition("\n## ")[0]
    )

    assert paths
    assert [each for each in paths if not (ROOT / "tests" / each).exists()] == []


def test_decision_index_lists_every_record() -> None:
    folder = ROOT / "docs/decisions"
    listed = set(re.findall(r"\]\(([\w-]+\.md)\)", (folder / "README.md").read_text()))

    assert {path.name for path in folder.glob("*.md")} - {"README.md"} == listed


def _imports_from_test_modules(source: str) -> list[str]:
    names = []
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            names += [f"{node.module}.{alias.name}" for alias in node.names]
    return [name for name in names if name.startswith("tests.") and ".test_" in name]


def _lines(path: Path) -> list[str]:
    try:
        return path.read_text(encoding="utf-8").splitlines()
    except UnicodeDecodeError:
        return []  # A stored binary.
