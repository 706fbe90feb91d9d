"""Check the settings for two nodes: `on-doubt: start` and the tie-breaker."""

from clusterd.config.diagnostic import Code
from clusterd.config.report import Report
from clusterd.model.agent import AgentName, Standard
from clusterd.model.configuration import Configuration
from clusterd.model.isolation import isolation_faults
from clusterd.model.resource import Clone, Group

_PROPERTIES = ("cluster", "properties")


def check_pair_settings(configuration: Configuration, report: Report) -> None:
    """Report an `on-doubt: start` that is unsafe, and an invalid tie-breaker."""
    for top, why in isolation_faults(configuration):
        sections = {Clone: "clones", Group: "groups"}
        report.error(
            Code.BAD_VALUE,
            f"`{top.name}` cannot have `on-doubt: start`: {why}",
            report.span_of(sections.get(type(top), "resources"), top.name),
            "set it only for addresses, stateless services and all that they depend on;"
            " a witness, a tie-breaker or a fence device lets the rest fail over",
        )
    _check_tiebreaker(configuration, report)


def _check_tiebreaker(configuration: Configuration, report: Report) -> None:
    location = configuration.properties.tiebreaker
    agent = configuration.properties.tiebreaker_agent
    if agent is None:
        if location is not None and not location.startswith("/"):
            report.error(
                Code.BAD_VALUE,
                f"`tiebreaker`: `{location}` is not an absolute path",
                report.span_of(*_PROPERTIES, "tiebreaker"),
                "name a directory on a mounted file share, or a shared block device",
            )
        return
    at = report.span_of(*_PROPERTIES, "tiebreaker-agent")
    if not location:
        text = "`tiebreaker-agent` needs the property `tiebreaker`"
        report.error(Code.MISSING_KEY, text, at)
    elif not _is_ocf_agent(agent):
        text = f"`tiebreaker-agent`: `{agent}` is not an OCF agent"
        report.error(Code.BAD_VALUE, text, at, "write PROVIDER:TYPE")


def _is_ocf_agent(text: str) -> bool:
    try:
        return AgentName.parse(text).standard == Standard.OCF.value
    except ValueError:
        return False
