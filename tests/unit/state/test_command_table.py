"""Every log command is classified."""

from typing import get_args

from clusterd.state.command import Command
from clusterd.state.command_table import COMMANDS, Replan, Scope


def test_every_command_has_a_row():
    assert set(COMMANDS) == set(get_args(Command))


def test_commands_about_credentials_make_no_plan_outdated():
    words = ("Token", "User", "Login", "Audit")
    rows = [
        row for kind, row in COMMANDS.items() if any(w in kind.__name__ for w in words)
    ]

    assert len(rows) == 9
    assert {(each.replan, each.scope) for each in rows} == {(Replan.NEVER, Scope.NAMED)}
