"""Convert keepalived's scripts to commands for the agents `Check` and `Script`."""

import re
import shlex
from collections.abc import Sequence
from dataclasses import dataclass, replace

from clusterd.config.import_report import ImportReport
from clusterd.config.keepalived.syntax import (
    Statement,
    placeholder_error,
    refuse_placeholder,
)
from clusterd.config.keepalived.values import report_surplus

_SHELL_SYNTAX = re.compile(
    r"^\s*(?:[<(!]|\[\[|(?:if|for|exit|exec|cd|\w+=\S*)\s)"
    r"|\s(?:&&?|[0-9&]?>|<)|\||;(?:\s|$)|\$\(|`"
)
_BASH_SYNTAX = re.compile(r"/dev/(tcp|udp)/|\[\[|&>")
_ACCOUNT = re.compile(r"[A-Za-z_][\w.-]*", re.ASCII)


@dataclass(frozen=True, slots=True)
class Account:
    """The user and group of a command; empty for the default."""

    user: str = ""
    group: str = ""

    def params(self) -> dict[str, str]:
        """Return the agent parameters."""
        return {k: v for k, v in (("user", self.user), ("group", self.group)) if v}


@dataclass(frozen=True, slots=True)
class Command:
    """A command line with shell quoting, and who runs it."""

    text: str
    account: Account = Account()
    has_shell: bool = False
    """The import has wrapped it in `sh -c` or `bash -c`."""

    def with_arguments(self, *arguments: str) -> "Command":
        """Return the command with further arguments."""
        if self.has_shell:
            shell, _, script = shlex.split(self.text)
            return replace(
                self, text=in_shell(f"{script} {shlex.join(arguments)}", shell)
            )
        return replace(self, text=f"{self.text} {shlex.join(arguments)}")

    def run_by(self, account: Account) -> str:
        """Return the text for an agent that runs as `account`: its own, or root."""
        if account == self.account or not self.account.user:
            return self.text
        group = f" -g {self.account.group}" if self.account.group else ""
        return f"runuser -u {self.account.user}{group} -- {self.text}"


def in_shell(script: str, shell: str = "sh") -> str:
    """Return a command line that runs a shell script."""
    if "'" in script and not re.search(r'["$`\\]', script):
        return f'{shell} -c "{script}"'
    return f"{shell} -c {shlex.quote(script)}"


def read_account(statement: Statement | None, report: ImportReport) -> Account | None:
    """Read `user` or `script_user`."""
    if statement is None:
        return None
    refuse_placeholder(statement.place, " ".join(statement.values))
    report_surplus(statement, 2, report)
    account = _account(statement.values[:2])
    if account is None:
        report.left_behind(
            statement.place, f"`{statement.keyword}` names no valid user"
        )
    return account


def has_shell_syntax(command: str) -> bool:
    """Tell whether the result needs a shell to run this command of a script."""
    return bool(_SHELL_SYNTAX.search(re.sub(r"""'[^']*'|"[^"]*\"""", "x", command)))


def read_script(
    statement: Statement, account: Account, report: ImportReport
) -> Command | None:
    """Read the command in the first value. Raises KeepalivedError."""
    text = statement.name.strip()
    if (
        re.search(r"\{\{ *(?!json )[^. ]|<%|^(\$|<\w+>|@\w+@|%\w+%)", text)
        and "$(" not in text
    ):
        raise placeholder_error(
            statement.place, text.split()[0] if "{{" not in text else text
        )
    try:
        words = shlex.split(text)
    except ValueError:  # keepalived lets an open quote end with the string.
        words = text.replace("'", "").replace('"', "").split()
        text = shlex.join(words)
    if not any(words):
        report.left_behind(statement.place, f"`{statement.keyword}` has no command")
        return None
    if has_shell_syntax(text):
        shell = "bash" if _BASH_SYNTAX.search(text) else "sh"
        report.review(
            statement.place,
            f"`{statement.keyword}` has shell syntax, so `{shell}` runs it;"
            " keepalived 2 passes such syntax to the program, so if it is an argument"
            " or part of a password, quote it",
        )
        return Command(in_shell(text, shell), account, has_shell=True)
    return Command(text, account)


def read_notify(
    statement: Statement, default: Account, report: ImportReport
) -> Command | None:
    """Read `notify* COMMAND [USER [GROUP]]`. Raises KeepalivedError."""
    command = read_script(statement, default, report)
    rest = statement.values[1:]
    if command is None or not rest:
        return command
    hint = "put the command and its arguments in one pair of quotes"
    account = _account(rest[:2])
    if account is None:
        report.left_behind(
            statement.place,
            f"`{statement.keyword}`: `{' '.join(rest)}` is not a user and group, so"
            f" keepalived does not run it either; {hint}",
        )
        return None
    report_surplus(statement, 3, report)
    if account.user != "root":
        report.review(
            statement.place,
            f"`{statement.keyword}` runs as user `{account.user}`, as in keepalived; if"
            f" that is an argument, {hint}",
        )
    return replace(command, account=account)


def _account(words: Sequence[str]) -> Account | None:
    is_valid = words and all(map(_ACCOUNT.fullmatch, words))
    return Account(*words) if is_valid else None
