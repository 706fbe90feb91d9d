"""Configuration files with includes, and hostile text, on the command line."""

import json
from pathlib import Path

import pytest

from tests.fakes.api_server import ApiServerThread
from tests.fakes.console import console


def _write(directory: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (directory / name).parent.mkdir(exist_ok=True)
        (directory / name).write_text(text)
    return directory / "main.yaml"


@pytest.mark.parametrize(
    ("entry", "name"), [("common.yaml", "inner"), ("site/common.yaml", "inner")]
)
def test_include_is_found_beside_its_file_or_else_the_outermost(
    server: ApiServerThread, tmp_path: Path, entry: str, name: str
) -> None:
    files = {
        "main.yaml": "include: site/all.yaml\n",
        "common.yaml": "resources: {outer: {agent: clusterd:Dummy}}\n",
        "site/all.yaml": f"include: {entry}\n",
        "site/common.yaml": "resources: {inner: {agent: clusterd:Dummy}}\n",
    }

    (applied,) = console(
        server.path, tmp_path, f"config apply {_write(tmp_path, files)}"
    )

    assert applied.code == 0, applied.stderr
    resources = server.backend.replicated.configuration.resources
    assert [each.name for each in resources] == [name]


@pytest.mark.parametrize(
    "command",
    [
        "config validate",
        "config validate --offline",
        "config diff",
        "config apply",
        "simulate --config",
    ],
)
@pytest.mark.parametrize("value", ["banana", "${undefined}"])
def test_error_is_reported_in_the_included_file(
    server: ApiServerThread, tmp_path: Path, command: str, value: str
) -> None:
    part = f"\n\ndefaults:\n    priority: {value}\n"
    main = _write(tmp_path, {"main.yaml": "include: part.yaml\n", "part.yaml": part})

    (result,) = console(server.path, tmp_path, f"{command} {main}")

    assert result.code == 64
    assert f"--> {tmp_path}/part.yaml:4:15" in result.stderr
    assert len(server.backend.replicated.versions) == 1


def test_cycle_is_found_under_another_spelling_of_the_path(tmp_path: Path) -> None:
    files = {"main.yaml": "include: a/b.yaml\n", "a/b.yaml": "include: ../main.yaml\n"}

    (result,) = console(
        "", tmp_path, f"config validate {_write(tmp_path, files)} -o json"
    )

    (found,) = json.loads(result.stdout)["diagnostics"]
    assert (found["code"], found["file"]) == ("C116", f"{tmp_path}/a/b.yaml")


def test_unknown_variable_is_a_usage_error(tmp_path: Path) -> None:
    main = _write(tmp_path, {"main.yaml": "cluster: {name: c}\n"})

    (result,) = console("", tmp_path, f"config apply {main} --var wrod=x")

    assert result.code == 64
    assert "`wrod`" in result.stderr


def test_control_characters_do_not_reach_the_terminal(
    server: ApiServerThread, tmp_path: Path
) -> None:
    main = _write(tmp_path, {"main.yaml": '"\\e[31mred": 1\n'})

    results = console(
        server.path,
        tmp_path,
        "node attr set n1 note '\x1b[31mred\rover'",
        "node attr list -o tsv",
        f"config validate {main}",
    )

    for each in results:
        output = each.stdout + each.stderr
        assert "[31mred" in output
        assert not {"\x1b", "\r"} & set(output)
