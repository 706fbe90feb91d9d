"""Refuse shell operators in the commands of agents that use no shell."""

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
_OPERATOR = re.compile(r"(?<!\S)(?:(?:&&?|\|\|?|<)(?!\S)|[12&]?>>?(?![^\s/&]))")
_HINT = "to use a shell, write `sh -c '...'`; to pass it as an argument, quote it"


def check_shell_operators(configuration: Configuration, report: Report) -> None:
    """Refuse a resource's own command with one, and warn of one that it inherits."""
    for resource in configuration.primitives():
        for name in _COMMANDS.get(resource.agent, ()):
            own = resource.params.get(name, "")
            possible = (
                e.get(name, "") for e in possible_params(configuration, resource)
            )
            for command in dict.fromkeys((own, *possible)):
                if found := _OPERATOR.search(_QUOTED.sub("x", command)):
                    add = report.refuse_if_new if command == own else report.warn
                    add(
                        Code.BAD_PARAMETER,
                        f"`{name}` of `{resource.name}` runs without a shell, so"
                        f" `{found[0]}` and the rest would be arguments of its program",
                        report.span_of("resources", resource.name, "params", name),
                        _HINT,
                    )
