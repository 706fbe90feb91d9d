"""Warn of shell operators in the commands of agents that use no shell."""

import re

from clusterd.config.diagnostic import Code
from clusterd.config.report import Report
from clusterd.model.agent import ALERT, SCRIPT, AgentName
from clusterd.model.configuration import Configuration
from clusterd.model.inheritance import possible_params

_COMMANDS = {
    AgentName("ocf", "clusterd", "Check"): ("command",),
    AgentName("ocf", "clusterd", "Process"): (
        "command",
        "check_command",
        "stop_command",
    ),
    SCRIPT: ("start_command", "stop_command", "monitor_command"),
    ALERT: ("command",),
}
_QUOTED = re.compile(r"""\\.|'[^']*'|"(?:\\.|[^"\\])*\"""", re.DOTALL)
_OPERATOR = re.compile(
    r"&&|\|\||;(?!\S)|(?<!\S)(?:[&<](?!\S)|[12&]?>>?(?![^\s/&]))"
    r"|(?<!\S)\||\|(?!\S)|&$|(?<=\w)>>?(?=/)|\$\("
    r"|[|;](?=[\w/.-]+\s+\S)"
)
"""A `|` or `;` inside a word counts only if it can begin a command with arguments.

Otherwise it is usually part of a pattern, as a single `&` is of a URL.
"""
_HINT = "to use a shell, write `sh -c '...'`; to pass it as an argument, quote it"


def check_shell_operators(configuration: Configuration, report: Report) -> None:
    """Warn of each own or inherited command with an unquoted shell operator.

    It is no error, because the program may ignore it or pass it to a shell, as `ssh`
    does.
    """
    for resource in configuration.primitives():
        for name in _COMMANDS.get(resource.agent, ()):
            possible = possible_params(configuration, resource)
            commands = (each.get(name, "") for each in (resource.params, *possible))
            for command in dict.fromkeys(commands):
                if found := _OPERATOR.search(_QUOTED.sub("x", command)):
                    report.warn(
                        Code.BAD_PARAMETER,
                        f"`{name}` of `{resource.name}` runs without a shell, so"
                        f" `{found[0]}` and the rest are arguments of its program",
                        report.span_of("resources", resource.name, "params", name),
                        _HINT,
                    )
