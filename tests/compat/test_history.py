"""The scenario from which the next release's fixtures will be recorded."""

import typing

from clusterd.state.command import Command
from tests.compat.history import record_history


def test_scenario_uses_every_log_command():
    log, _ = record_history()

    assert {type(each.command) for each, _ in log} == set(typing.get_args(Command))
