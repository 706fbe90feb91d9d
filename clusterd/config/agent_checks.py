"""Whether each agent exists and takes the parameters it is given."""

import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from difflib import get_close_matches

from clusterd.config.diagnostic import Code
from clusterd.config.report import Report, list_choices
from clusterd.model.agent import (
    AgentMetadata,
    AgentName,
    Parameter,
)
from clusterd.model.configuration import Configuration
from clusterd.model.names import ResourceName
from clusterd.model.replicas import addresses_of
from clusterd.model.resource import Bundle, Primitive, primitives_of

COMMON_PARAMETERS = frozenset({"trace_ra", "trace_file", "OCF_CHECK_LEVEL"})
"""Parameters that the shell library of OCF agents takes for all of them."""

_UNSCHEDULED_ACTIONS = frozenset({"meta-data", "validate-all"})
"""Actions for tools and people; a cluster never schedules them."""

_FLAG_WORDS = frozenset({"true", "yes", "on", "y", "1", "false", "no", "off", "n", "0"})
"""What `ocf_is_true` and its opposite know. Source: OCF agent API 1.1."""

_PATTERNS = {
    "integer": (r"[+-]?[0-9]+", "a whole number"),
    "percentage": (r"[0-9]+%?", "a percentage"),
    "score": (r"[+-]?([0-9]+|INFINITY)", "a score"),
    "time": (r"[0-9]+ *(us|usec|ms|msec|s|sec|m|min|h|hr)?", "a time such as `10s`"),
    "duration": (r"[0-9]+ *(us|usec|ms|msec|s|sec|m|min|h|hr)?|P.+", "a duration"),
}


@dataclass(frozen=True, slots=True)
class AgentInventory:
    """What is known of agents without metadata.

    `installed` are names for suggestions; `unusable` says why one that is there
    cannot be used.
    """

    installed: Collection[str]
    unusable: Mapping[str, str]


def check_agents(
    configuration: Configuration,
    metadata: Mapping[str, AgentMetadata],
    inventory: AgentInventory,
    report: Report,
) -> None:
    """Compare every resource with what its agent says of itself."""
    known = sorted({*metadata, *inventory.installed})
    for each in _host_primitives(configuration):
        agent_metadata = metadata.get(str(each.agent))
        if agent_metadata is None:
            _unknown_agent(each, inventory.unusable.get(str(each.agent)), known, report)
            continue
        _check_params(each, agent_metadata, report)
        _check_operations(each, agent_metadata, report)
    for top in configuration.resources:
        if isinstance(top, Bundle):
            _check_bundle_child(top, metadata, report.lenient())
    _check_unique(configuration, metadata, report)
    _check_addresses(configuration, report)


def _check_bundle_child(
    bundle: Bundle, metadata: Mapping[str, AgentMetadata], report: Report
) -> None:
    """Compare what is in a bundle with the agent of that name here, if there is one.

    The one that counts is in the image, and may be another version.
    """
    if bundle.child is None:
        return
    agent_metadata = metadata.get(str(bundle.child.agent))
    if agent_metadata is not None:
        params = {**bundle.params, **bundle.child.params}
        _check_params(replace(bundle.child, params=params), agent_metadata, report)


def _host_primitives(configuration: Configuration) -> Iterator[Primitive]:
    """Yield the resources whose agents are here: those in a bundle are its image's."""
    for top in configuration.resources:
        if not isinstance(top, Bundle):
            yield from primitives_of(top)


def _unknown_agent(
    primitive: Primitive, problem: str | None, known: list[str], report: Report
) -> None:
    at = report.span_of("resources", primitive.name, "agent")
    name = primitive.agent
    if problem is not None:
        text = f"the agent `{name}` cannot be used: {problem}"
        hint = "run its file by hand with the one word `meta-data`"
        report.error(Code.UNKNOWN_AGENT, text, at, hint)
        return
    text = f"no agent `{name}` is installed"
    report.error(Code.UNKNOWN_AGENT, text, at, _suggest_agents(name, known))


def _suggest_agents(agent: AgentName, known: list[str]) -> str | None:
    """Name the agents whose type is nearest; the provider is the smaller half."""
    types = {each.rpartition(":")[2].lower(): each for each in known}
    near = get_close_matches(agent.type.lower(), types, n=1)
    if near:
        same = [each for each in known if each.lower().endswith(f":{near[0]}")]
        return f"did you mean {' or '.join(f'`{each}`' for each in same[:3])}?"
    return list_choices(known)


def _check_params(primitive: Primitive, agent: AgentMetadata, report: Report) -> None:
    for name, value in primitive.params.items():
        at = report.span_of("resources", primitive.name, "params", name)
        parameter = agent.parameter(name)
        if parameter is not None:
            problem = _expected_type(parameter, value)
            if problem:
                shown = "this value" if parameter.private else f"`{value[:60]}`"
                message = f"`{name}`: {shown} is not {problem}"
                report.error(Code.BAD_PARAMETER, message, at)
        elif name not in COMMON_PARAMETERS and not _is_for_fencer(primitive, name):
            _unknown_parameter(primitive, name, agent, report)
    for parameter in agent.parameters:
        path = ("resources", primitive.name, "params", parameter.name)
        if _is_missing(parameter, primitive) and not report.is_written(*path):
            report.error(
                Code.MISSING_PARAMETER,
                f"`{primitive.agent}` requires the parameter `{parameter.name}`",
                report.span_of("resources", primitive.name),
                _parameter_hint(parameter),
            )


def _is_for_fencer(primitive: Primitive, name: str) -> bool:
    """Tell whether the cluster itself reads it; `fencing` knows which ones exist."""
    return primitive.agent.is_fence and name.startswith("pcmk_")


def _unknown_parameter(
    primitive: Primitive, name: str, agent: AgentMetadata, report: Report
) -> None:
    report.unknown_name(
        Code.UNKNOWN_PARAMETER,
        f"`{primitive.agent}` has no parameter `{name}`",
        report.key_span_of("resources", primitive.name, "params", name),
        name=name,
        known=[each.name for each in agent.parameters],
    )


def _is_missing(parameter: Parameter, primitive: Primitive) -> bool:
    # Many agents mark a parameter as required that has a default all the same.
    needed = parameter.required and parameter.default is None
    return needed and not {parameter.name, parameter.replaces} & {*primitive.params}


def _parameter_hint(parameter: Parameter) -> str:
    return f"params: {{{parameter.name}: ...}}  {parameter.summary}".rstrip()


def _expected_type(parameter: Parameter, value: str) -> str | None:
    """Return what `value` should be ("a whole number"), or None if it is fine.

    Kinds that are not checked here (string, select) take any text.
    """
    if parameter.kind == "boolean":
        return None if value.lower() in _FLAG_WORDS else "true or false"
    if parameter.kind not in _PATTERNS:
        return None
    pattern, wanted = _PATTERNS[parameter.kind]
    return None if re.fullmatch(pattern, value.strip()) else wanted


def _check_operations(
    primitive: Primitive, agent: AgentMetadata, report: Report
) -> None:
    able = {each.name for each in agent.operations} - _UNSCHEDULED_ACTIONS
    for name in dict.fromkeys(each.name for each in primitive.operations):
        if name not in able:
            report.unknown_name(
                Code.UNKNOWN_OPERATION,
                f"`{primitive.agent}` has no operation `{name}`",
                report.span_of("resources", primitive.name, "operations", name),
                name=name,
                known=able,
            )


def _check_unique(
    configuration: Configuration, metadata: Mapping[str, AgentMetadata], report: Report
) -> None:
    """Warn when two resources claim what only one should have, such as an address."""
    claims: dict[tuple[str, str, tuple[str | None, ...]], ResourceName] = {}
    for each in _host_primitives(configuration):
        agent_metadata = metadata.get(str(each.agent))
        groups = agent_metadata.unique_groups() if agent_metadata else {}
        for group, names in groups.items():
            written = [name for name in names if name in each.params]
            if not written:
                continue
            values = tuple(each.params.get(name) for name in names)
            other = claims.setdefault((str(each.agent), group, values), each.name)
            if other != each.name:
                report.warn(
                    Code.NOT_UNIQUE,
                    f"`{other}` has the same `{written[0]}`; it should be unique",
                    report.span_of("resources", each.name, "params", written[0]),
                )


def _check_addresses(configuration: Configuration, report: Report) -> None:
    """Warn when a bundle gives its copies an address that another resource has."""
    claims = {
        each.params["ip"]: each.name
        for each in _host_primitives(configuration)
        if "ip" in each.params
    }
    for top in configuration.resources:
        for ip in _addresses(top) if isinstance(top, Bundle) else ():
            other = claims.setdefault(ip, top.name)
            if other != top.name:
                report.warn(
                    Code.NOT_UNIQUE,
                    f"`{other}` has the address {ip}, too; it should be unique",
                    report.span_of("bundles", top.name, "network", "ip-range-start"),
                )


def _addresses(bundle: Bundle) -> tuple[str, ...]:
    try:
        return addresses_of(bundle)
    except ValueError:  # Said elsewhere.
        return ()
