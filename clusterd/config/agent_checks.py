"""Validate resources against agent metadata: agents, parameters and operations."""

import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from difflib import get_close_matches

from clusterd.config.diagnostic import Code
from clusterd.config.refused_agents import check_refused_agents
from clusterd.config.report import Report, list_choices, suggestion
from clusterd.config.vip_addresses import bare_address
from clusterd.model.address_agents import with_scoped_address
from clusterd.model.agent import LINUX_HA_BRIDGE, AgentMetadata, AgentName, Parameter
from clusterd.model.booleans import BOOLEANS
from clusterd.model.configuration import Configuration
from clusterd.model.inheritance import plain_params, possible_params
from clusterd.model.names import ResourceName
from clusterd.model.replicas import addresses_of
from clusterd.model.resource import Bundle, Primitive, primitives_of
from clusterd.model.secrets import is_secret

COMMON_PARAMETERS = frozenset({"trace_ra", "trace_file", "OCF_CHECK_LEVEL"})
"""Parameters that the OCF shell library accepts for every agent."""

_UNSCHEDULED_ACTIONS = frozenset({"meta-data", "validate-all"})
"""Actions that only tools and administrators call."""

"""Boolean spellings that agents accept. Source: OCF agent API 1.1."""

_PATTERNS = {
    "integer": (r"[+-]?[0-9]+", "an integer"),
    "percentage": (r"[0-9]+%?", "a percentage"),
    "score": (r"[+-]?([0-9]+|INFINITY)", "a score"),
    "time": (r"[0-9]+ *(us|usec|ms|msec|s|sec|m|min|h|hr)?", "a time such as `10s`"),
    "duration": (r"[0-9]+ *(us|usec|ms|msec|s|sec|m|min|h|hr)?|P.+", "a duration"),
}

_OTHER_NAMES = {
    "cidr_netmask": "prefix",
    "netmask": "prefix",
    "ipv6addr": "ip",
    "address": "ip",
    "interface": "nic",
    "iflabel": "label",
    "network_namespace": "netns",
}
"""What the shipped agents call the parameters that other agents know by these names."""

_DECLARED_TYPE_HINT = "it is passed on: many agents accept more than they declare"


def check_agents(
    configuration: Configuration,
    metadata: Mapping[str, AgentMetadata],
    installed: Collection[str],
    unusable: Mapping[str, str],
    report: Report,
) -> None:
    """Report unknown agents, invalid parameters and unsupported operations."""
    check_refused_agents(configuration, report)
    known = sorted({*metadata, *installed})
    for each in _host_primitives(configuration):
        agent_metadata = metadata.get(str(each.agent))
        if agent_metadata is None:
            _unknown_agent(each, unusable.get(str(each.agent)), known, report)
            continue
        _check_params(each, agent_metadata, report)
        _check_required(configuration, each, agent_metadata, report)
        _check_inherited(configuration, each, agent_metadata, report)
        _check_inherited_names(configuration, each, agent_metadata, report)
        _check_operations(each, agent_metadata, report)
    for top in configuration.resources:
        if isinstance(top, Bundle):
            _check_bundle_child(configuration, top, metadata, report.lenient())
    _check_unique(configuration, metadata, report)
    _check_addresses(configuration, report)


def _check_bundle_child(
    configuration: Configuration,
    bundle: Bundle,
    metadata: Mapping[str, AgentMetadata],
    report: Report,
) -> None:
    """Check a bundle's resource against the host's agent of that name, if any.

    The agent that actually runs is in the image and may be another version.
    """
    if bundle.child is None:
        return
    agent_metadata = metadata.get(str(bundle.child.agent))
    if agent_metadata is not None:
        params = {**bundle.params, **bundle.child.params}
        child = replace(bundle.child, params=params)
        _check_params(child, agent_metadata, report)
        _check_required(configuration, child, agent_metadata, report)


def _host_primitives(configuration: Configuration) -> Iterator[Primitive]:
    """Yield the primitives whose agents run on the host, not inside a bundle."""
    for top in configuration.resources:
        if not isinstance(top, Bundle):
            yield from primitives_of(top)


def _unknown_agent(
    primitive: Primitive, problem: str | None, known: list[str], report: Report
) -> None:
    at = report.span_of("resources", primitive.name, "agent")
    name = primitive.agent
    if problem is not None:
        text = f"agent `{name}` cannot be used: {problem}"
        hint = "to see the error, run the agent by hand with the argument `meta-data`"
        # A fence agent takes no such argument.
        report.error(Code.UNKNOWN_AGENT, text, at, None if name.is_fence else hint)
        return
    text = f"agent `{name}` is not installed"
    report.error(Code.UNKNOWN_AGENT, text, at, _suggest_agents(name, known))


def _suggest_agents(agent: AgentName, known: list[str]) -> str | None:
    """Suggest the agents with the most similar type, first those of its standard."""
    types = {each.rpartition(":")[2].lower(): each for each in known}
    near = get_close_matches(agent.type.lower(), types, n=1)
    if near:
        same = [each for each in known if each.lower().endswith(f":{near[0]}")]
        same.sort(key=lambda each: not each.startswith(f"{agent.standard}:"))
        return f"did you mean {' or '.join(f'`{each}`' for each in same[:3])}?"
    return list_choices(known)


def _check_params(primitive: Primitive, agent: AgentMetadata, report: Report) -> None:
    for name, value in primitive.params.items():
        at = report.span_of("resources", primitive.name, "params", name)
        parameter = agent.parameter(name)
        if parameter is not None:
            problem = _expected_type(parameter, value)
            if problem:
                is_hidden = parameter.private or is_secret(name, value, ())
                shown = "this value" if is_hidden else f"`{value[:60]}`"
                message = f"`{name}`: {shown} is not {problem}"
                if primitive.agent.provider == "clusterd" or primitive.agent.is_fence:
                    report.error(Code.BAD_PARAMETER, message, at)
                else:
                    report.warn(Code.BAD_PARAMETER, message, at, _DECLARED_TYPE_HINT)
        elif not _may_be_undeclared(primitive.agent, name):
            report.unknown_name(
                Code.UNKNOWN_PARAMETER,
                f"`{primitive.agent}` has no parameter `{name}`",
                report.key_span_of("resources", primitive.name, "params", name),
                name=_intended_name(name, agent),
                known=[each.name for each in agent.parameters],
            )


def _intended_name(name: str, agent: AgentMetadata) -> str:
    """Return the agent's own name for another agent's parameter; else `name`."""
    other = _OTHER_NAMES.get(name)
    return other if other and agent.parameter(other) is not None else name


def _may_be_undeclared(agent: AgentName, name: str) -> bool:
    """Tell whether a parameter is valid although the agent's metadata lacks it."""
    if agent.is_fence and name.startswith("pcmk_"):
        return True  # The `fencing` package validates these.
    # The bridge's metadata does not describe the plugin's parameters.
    return agent == LINUX_HA_BRIDGE or name in COMMON_PARAMETERS


def _check_inherited_names(
    configuration: Configuration,
    primitive: Primitive,
    agent: AgentMetadata,
    report: Report,
) -> None:
    """Report undeclared parameters that come from a rule, a group or a clone.

    Most agents ignore them, so they may be meant for another member. The shipped agents
    refuse to start with one, which stops the resource on every node.
    """
    known = [each.name for each in agent.parameters]
    is_strict = primitive.agent.provider == "clusterd"
    record = report.error if is_strict else report.warn
    possible = possible_params(configuration, primitive)
    for name in dict.fromkeys(name for each in possible for name in each):
        if name in primitive.params or agent.parameter(name) is not None:
            continue
        if not _may_be_undeclared(primitive.agent, name):
            record(
                Code.UNKNOWN_PARAMETER,
                f"`{primitive.agent}` has no parameter `{name}`, which"
                f" `{primitive.name}` gets from a rule, group or clone",
                report.span_of("resources", primitive.name),
                suggestion(_intended_name(name, agent), known),
            )


def _check_inherited(
    configuration: Configuration,
    primitive: Primitive,
    agent: AgentMetadata,
    report: Report,
) -> None:
    """Warn of invalid values that come from a rule, a group or a clone."""
    possible = possible_params(configuration, primitive)
    for name, value in dict.fromkeys(p for each in possible for p in each.items()):
        parameter = agent.parameter(name)
        if parameter is None or primitive.params.get(name) == value:
            continue
        problem = _expected_type(parameter, value)
        if problem:
            report.warn(
                Code.BAD_PARAMETER,
                f"parameter `{name}` of `{primitive.name}` is not {problem}; the value"
                " is set by a rule or inherited from a group or clone",
                report.span_of("resources", primitive.name),
            )


def _check_required(
    configuration: Configuration,
    primitive: Primitive,
    agent: AgentMetadata,
    report: Report,
) -> None:
    given = set().union(*possible_params(configuration, primitive))
    for parameter in agent.parameters:
        path = ("resources", primitive.name, "params", parameter.name)
        if _is_missing(parameter, given) and not report.is_written(*path):
            report.error(
                Code.MISSING_PARAMETER,
                f"`{primitive.agent}` requires the parameter `{parameter.name}`",
                report.span_of("resources", primitive.name),
                f"params: {{{parameter.name}: ...}}  {parameter.summary}".rstrip(),
            )


def _is_missing(parameter: Parameter, given: set[str]) -> bool:
    # Many agents mark a parameter as required although it has a default.
    needed = parameter.required and parameter.default is None
    return needed and not {parameter.name, parameter.replaces} & given


def _expected_type(parameter: Parameter, value: str) -> str | None:
    """Return the expected type ("an integer") if `value` is invalid, else None.

    A type that the parameter's own default contradicts says nothing about the value.
    """
    if value == parameter.default:
        return None
    if parameter.default and _mismatch(parameter.kind, parameter.default):
        return None
    return _mismatch(parameter.kind, value)


def _mismatch(kind: str, value: str) -> str | None:
    """Describe the type if the value lacks it; string and select accept any value."""
    if kind == "boolean":
        return None if value.lower() in BOOLEANS else "true or false"
    if kind not in _PATTERNS:
        return None
    pattern, expected = _PATTERNS[kind]
    return None if re.fullmatch(pattern, value.strip()) else expected


def _check_operations(
    primitive: Primitive, agent: AgentMetadata, report: Report
) -> None:
    able = {each.name for each in agent.operations} - _UNSCHEDULED_ACTIONS
    for name in dict.fromkeys(each.name for each in primitive.operations):
        if name not in able:
            report.unknown_name(
                Code.UNKNOWN_OPERATION,
                f"`{primitive.agent}` does not support the operation `{name}`",
                report.span_of("resources", primitive.name, "operations", name),
                name=name,
                known=able,
            )


def _check_unique(
    configuration: Configuration, metadata: Mapping[str, AgentMetadata], report: Report
) -> None:
    """Warn if two resources share a parameter value that the agent marks unique."""
    claims: dict[tuple[str, str, tuple[str | None, ...]], ResourceName] = {}
    # Without `nic`, a resource takes every copy of a link-local address for its own.
    without_nic = {
        bare_address(params["ip"])
        for each in _host_primitives(configuration)
        if "ip" in (params := plain_params(configuration, each)) and "nic" not in params
    }
    for each in _host_primitives(configuration):
        agent_metadata = metadata.get(str(each.agent))
        groups = agent_metadata.unique_groups() if agent_metadata else {}
        params = plain_params(configuration, each) if groups else {}
        if "ip" in params:
            params = {**params, "ip": bare_address(params["ip"])}
        if params.get("ip") not in without_nic:
            params = dict(with_scoped_address(params))
        for group, names in groups.items():
            written = [name for name in names if name in params]
            if not written:
                continue
            values = tuple(params.get(name) for name in names)
            other = claims.setdefault((str(each.agent), group, values), each.name)
            if other != each.name:
                report.warn(
                    Code.NOT_UNIQUE,
                    f"`{each.name}` and `{other}` have the same value for parameter"
                    f" `{written[0]}`, which should be unique",
                    report.span_of("resources", each.name, "params", written[0]),
                )


def _check_addresses(configuration: Configuration, report: Report) -> None:
    """Warn if a bundle replica gets an IP address that another resource uses."""
    claims = {
        bare_address(params["ip"]): each.name
        for each in _host_primitives(configuration)
        for params in possible_params(configuration, each)
        if "ip" in params
    }
    for top in configuration.resources:
        for ip in _addresses(top) if isinstance(top, Bundle) else ():
            other = claims.setdefault(ip, top.name)
            if other != top.name:
                report.warn(
                    Code.NOT_UNIQUE,
                    f"`{top.name}` and `{other}` both use the IP address {ip}",
                    report.span_of("bundles", top.name, "network", "ip-range-start"),
                )


def _addresses(bundle: Bundle) -> tuple[str, ...]:
    try:
        return addresses_of(bundle)
    except ValueError:  # Reported by `live_bundles.unsupported_reason`.
        return ()
