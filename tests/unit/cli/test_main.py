"""Help, option parsing and command suggestions, without a daemon."""

import re
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from clusterd import __version__
from clusterd.api.error_codes import ERROR_CODES
from clusterd.api.protocol import Exit
from clusterd.cli.catalog import ALL_COMMANDS, SECTIONS
from clusterd.cli.click_types import Command, OptionalValueOption, walk_commands
from clusterd.cli.command_hints import EQUIVALENTS
from clusterd.cli.errors import EXIT_MEANINGS
from clusterd.cli.main import clusterctl
from clusterd.state.reply import Refusal
from tests.fakes.console import console

PACKAGE = Path(__file__).parents[3] / "clusterd"


def _commands() -> list[tuple[str, click.Command]]:
    return [(" ".join(path), each) for path, each in walk_commands(clusterctl)]


@pytest.mark.parametrize(("name", "command"), _commands(), ids=str)
def test_every_command_shows_examples(name: str, command: click.Command) -> None:
    shown = CliRunner().invoke(clusterctl, [*name.split(), "--help"])

    assert shown.exit_code == 0, command
    assert "Examples:\n" in shown.output
    assert "clusterctl" in shown.output.partition("Examples:")[2]


def test_every_error_code_is_documented() -> None:
    used = {
        code
        for file in PACKAGE.rglob("*.py")
        for code in re.findall(r'"(E-[A-Z-]+)"', file.read_text())
    }

    assert used | {each.value for each in Refusal} == set(ERROR_CODES)


def test_every_exit_code_is_documented() -> None:
    assert set(EXIT_MEANINGS) == set(Exit)


@click.command(cls=Command)
@click.argument("names", nargs=-1)
@click.option("-w", "--wait", cls=OptionalValueOption, bare="10")
def _sample(names: tuple[str, ...], wait: str | None) -> None:
    click.echo(f"{names} {wait}")


@pytest.mark.parametrize(
    ("args", "expected"),
    [
        (["--wait", "n1"], "('n1',) 10"),
        (["--wait=5", "n1"], "('n1',) 5"),
        (["-w", "n1"], "('n1',) 10"),
        (["-w5", "n1"], "('n1',) 5"),
        (["n1"], "('n1',) None"),
        (["--", "--wait"], "('--wait',) None"),
    ],
)
def test_optional_value_must_be_attached(args: list[str], expected: str) -> None:
    assert CliRunner().invoke(_sample, args).output == f"{expected}\n"


def test_help_explains_commands_error_codes_and_exit_codes(tmp_path: Path) -> None:
    command, error, code, other, noun = console(
        str(tmp_path / "none"),
        tmp_path,
        "help resource pin",
        "help E-NOT-STAY",
        "help 7",
        "help resource pni",
        "resource",
    )

    assert "clusterctl resource pin [OPTIONS] NAME NODE" in command.stdout
    assert "would move the resource back" in error.stdout
    assert "--override" in code.stdout
    assert (other.code, noun.code) == (64, 64)
    assert noun.stderr.startswith("Usage: clusterctl resource")


def test_unknown_command_suggests_equivalent_or_closest_name(tmp_path: Path) -> None:
    ours = {name for name, _ in _commands()}
    leads = {" ".join(each.split()[:2]) for each in EQUIVALENTS.values()}

    assert ours.isdisjoint(EQUIVALENTS)
    assert {each for each in leads if not {each, each.split()[0]} & ours} == set()

    back, device, typo, near, topic = console(
        str(tmp_path / "none"),
        tmp_path,
        "node unstandby n1",
        "quorum device add",
        "resource strat vip",
        "cluster upgrade finalise",
        "help stonith",
    )

    assert (back.code, device.code, typo.code, topic.code) == (64, 64, 64, 64)
    assert "hint: clusterctl online\n" in back.stderr
    assert "hint: clusterctl cluster join TOKEN --witness\n" in device.stderr
    assert "Did you mean start?" in typo.stderr
    assert "Did you mean finalize?" in near.stderr
    assert "hint: clusterctl fencing\n" in topic.stderr


def test_bash_completion_does_not_split_at_colons(tmp_path: Path) -> None:
    (script,) = console(str(tmp_path / "none"), tmp_path, "completion bash")

    assert script.stdout.startswith("COMP_WORDBREAKS=${COMP_WORDBREAKS//:}\n")


def test_help_lists_every_command_once_under_a_heading(tmp_path: Path) -> None:
    (shown,) = console(str(tmp_path / "none"), tmp_path, "--help")
    listed = shown.stdout[shown.stdout.index("Common commands:") :]

    assert re.findall(r"^(\w.*):$", listed, re.M) == list(SECTIONS)
    assert re.findall(r"^  (\w+)  ", listed, re.M) == list(ALL_COMMANDS)


def test_version_option_needs_no_daemon(tmp_path: Path) -> None:
    (shown,) = console(str(tmp_path / "none"), tmp_path, "--version")

    assert (shown.code, shown.stdout) == (0, f"clusterctl {__version__}\n")


@pytest.mark.parametrize(
    ("typed", "hint"),
    [
        ("backup", "clusterctl cluster backup"),
        ("upgrade", "clusterctl cluster upgrade"),
        ("finalize", "clusterctl cluster upgrade finalize"),
        ("ban vip n1", "clusterctl resource ban"),
        ("node join", "clusterctl cluster join"),
        ("fencing add", "clusterctl fencing level add"),
        ("token", "clusterctl cluster token, or clusterctl user token"),
        ("help backup", "clusterctl cluster backup"),
        ("node frobnicate", "clusterctl node --help"),
    ],
)
def test_command_of_another_group_is_named(tmp_path, typed, hint):
    (done,) = console(str(tmp_path / "none"), tmp_path, typed)

    assert (done.code, done.stderr.splitlines()[-1]) == (64, f"  hint: {hint}")


def test_delete_and_remove_are_synonyms_unless_a_group_has_both():
    words, with_both = {"delete", "remove"}, set()
    for name, group in _commands():
        context = click.Context(group)
        if isinstance(group, click.Group) and words & {*group.list_commands(context)}:
            found = {group.resolve_command(context, [each])[1] for each in words}
            assert len(found) == len(words & {*group.list_commands(context)}), name
            with_both |= {name} if len(found) == 2 else set()

    assert with_both == {"group", "tag"}


def test_delete_runs_the_remove_command(server, tmp_path):
    results = console(server.path, tmp_path, "user create eve", "user delete eve")

    assert [each.code for each in results] == [0, 0]
    assert server.backend.replicated.users == ()


@pytest.mark.parametrize("incident", ["107", "2-17"])
def test_history_with_an_id_suggests_history_show(server, tmp_path, incident):
    (done,) = console(server.path, tmp_path, f"history {incident}")

    assert done.code == 5
    assert f"hint: clusterctl history show {incident}\n" in done.stderr
