"""Convert notify scripts to the parameters of two `clusterd:Script` resources.

One moves with the address. The other runs on every node, for startup and shutdown.
"""

import shlex
from collections.abc import Iterator, Sequence

from clusterd.config.import_report import ImportReport
from clusterd.config.keepalived.commands import Account, Command, in_shell
from clusterd.config.keepalived.instances import Hooks, Unit

_RECHECK_SECONDS = 2
"""For a check that decides between BACKUP and FAULT."""
_IN_BACKGROUND = {"ignore_errors": "true", "timeout": "500ms", "keep_running": "true"}
"""keepalived waits for no script. The short wait keeps quick ones in order."""


def transition_params(hooks: Hooks, unit: Unit) -> dict[str, str]:
    """Return the parameters for gaining and losing the address; empty if none."""
    master, backup, fault = (_commands(hooks, e) for e in ("MASTER", "BACKUP", "FAULT"))
    tests = list(_health_tests(unit)) if fault != backup else []
    account = _common_account([*master, *backup, *fault, *(e for _, e in tests if e)])
    stop = _sequence(backup, account)
    if tests:
        healthy = " && ".join(
            f"{prefix}{_script([each], account) if each else ''}"
            for prefix, each in tests
        )
        stop = in_shell(
            f"if {healthy}; then {_script(backup, account) or ':'};"
            f" else {_script(fault, account) or ':'}; fi"
        )
    return _params(_sequence(master, account), stop, account)


def lifecycle_params(hooks: Hooks, unit: Unit) -> dict[str, str]:
    """Return the parameters for the startup and shutdown of a node; empty if none."""
    backup, stop = _commands(hooks, "BACKUP"), _commands(hooks, "STOP")
    account = _common_account([*backup, *stop])
    start = _sequence(backup, account)
    if start and unit.addresses:  # The holder of an adopted address is no backup.
        is_holder = f"ip -o address show to {unit.addresses[0].ip} | grep -q ."
        start = in_shell(f"{is_holder} || {{ {_script(backup, account)}; }}")
    elif (
        start and unit.master_since is not None
    ):  # Nor is the master, until it reboots.
        is_master = (
            f"test $(grep btime /proc/stat | cut -c7-) -lt {unit.master_since:.0f}"
        )
        start = in_shell(f"{is_master} || {{ {_script(backup, account)}; }}")
    return _params(start, _sequence(stop, account), account)


def report_differences(hooks: Hooks, unit: Unit, report: ImportReport) -> None:
    """Say when the scripts run, where that differs from keepalived."""
    parts = ["a failover from a lost node waits for their stop timeout"]
    if _commands(hooks, "MASTER"):
        parts.append("MASTER is notified again at the takeover")
    if _commands(hooks, "FAULT") and any(_health_tests(unit)):
        parts.append(
            "a node that has no address is not notified of FAULT and of the return to"
            " BACKUP"
        )
    elif _commands(hooks, "FAULT"):
        parts.append("FAULT is never notified, because no check is required")
    if _commands(hooks, "BACKUP"):
        parts.append("a holder that shuts down is notified of BACKUP")
    if "notify" in hooks.commands:
        parts.append("the priority argument does not include weights")
    report.review(hooks.place, f"notify scripts of `{hooks.name}`: {'; '.join(parts)}")


def _commands(hooks: Hooks, state: str) -> list[Command]:
    found = []
    if own := hooks.commands.get(f"notify_{state.lower()}"):
        found.append(own)
    if general := hooks.commands.get("notify"):
        arguments = (hooks.kind, hooks.name, state, str(hooks.priority))
        found.append(general.with_arguments(*arguments))
    return found


def _health_tests(unit: Unit) -> Iterator[tuple[str, Command | None]]:
    """Yield shell code, and the command after it, for each cause of a FAULT.

    The checks are repeated because a node without quorum cannot read attributes.
    """
    for each in (each for each in unit.tracks if not each.weight):
        params = each.check.params
        negation = "! " if each.on_pass != ("invert" in params) else ""
        if interface := params.get("interfaces"):
            yield f"{negation}ip link show {interface} | grep -q LOWER_UP", None
        else:
            account = Account(params.get("user", ""), params.get("group", ""))
            command = Command(params["command"], account)
            yield f"{negation}timeout {_RECHECK_SECONDS} ", command


def _common_account(commands: Sequence[Command]) -> Account:
    accounts = {each.account for each in commands}
    return accounts.pop() if len(accounts) == 1 else Account()


def _script(commands: Sequence[Command], account: Account) -> str:
    return "; ".join(shlex.join(shlex.split(e.run_by(account))) for e in commands)


def _sequence(commands: Sequence[Command], account: Account) -> str:
    if len(commands) > 1:
        return in_shell(_script(commands, account))
    return commands[0].run_by(account) if commands else ""


def _params(start: str, stop: str, account: Account) -> dict[str, str]:
    given = {k: v for k, v in (("start_command", start), ("stop_command", stop)) if v}
    return given and given | account.params() | _IN_BACKGROUND
