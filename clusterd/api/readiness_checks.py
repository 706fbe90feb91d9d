"""Ask the nodes whether they could take resources over, for `apply` and health."""

import asyncio
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace

from clusterd.api.agent_validation import validate_changes
from clusterd.api.config_checks import managed_addresses
from clusterd.api.context import RequestContext
from clusterd.api.last_home import confirmed_unready
from clusterd.config.diagnostic import Code, Severity
from clusterd.config.late_diagnostics import add_diagnostics
from clusterd.config.loader import Loaded
from clusterd.model.agent import VIP
from clusterd.model.configuration import Configuration
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import primitives_of
from clusterd.model.user import Role
from clusterd.state.bans import Bans
from clusterd.state.documents import HealthCheckDocument
from clusterd.state.hosts import hosts_of
from clusterd.state.local.readiness import (
    ENDPOINTS_MAX,
    NOT_INSTALLED,
    Program,
    ProgramKind,
    Readiness,
    ReadinessQuery,
    ValidationResult,
    can_take_over,
    is_closed_on_purpose,
    listener_ports,
    mount_points,
)
from clusterd.state.name_lists import abbreviate, with_node
from clusterd.state.protection import is_in_maintenance
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import why_stopped
from clusterd.state.unready import active_nodes, unready_standbys
from clusterd.views.health import Finding, check_documents
from clusterd.views.node_needs import new_subnet_needs, program_needs
from clusterd.views.readiness import MANAGER_HINT, port_hint, port_text, program_text
from clusterd.wire.peer_calls import READINESS

REMOTES_MAX = 32
"""Remote members that are asked about a configuration; `cluster health` asks all."""
_TIME_SHARE = 0.5
_PROGRAM_HINT = "correct that, or ban the resource from those nodes"
_INVALID_HINT = "the change would stop a running resource; correct the parameter"
_SUBNET_HINT = "correct the address; if it is routed to the nodes, set `nic`"
_UNCHECKED_HINT = (
    "to check on the node itself: clusterctl agent validate AGENT NAME=VALUE..."
    " --level 10"
)
_PASSED = {
    "programs": "every node can execute the programs of its resources",
    "managers": "neither keepalived nor Pacemaker competes for the resources",
    "ports": "peers reach the cluster's and the listeners' TCP ports",
}


@dataclass(frozen=True, slots=True)
class _Problem:
    """What is wrong on one or more nodes; `check` is a key of `_PASSED`."""

    check: str
    text: str
    cause: str
    hint: str
    resource: str = ""

    def describe(self, nodes: Collection[NodeName]) -> str:
        text = f"{self.text} on {abbreviate(nodes)}"
        return f"{text}: {self.cause}" if self.cause else text


class _Survey:
    """The queries for some nodes, and the meaning of their responses."""

    def __init__(self, state: Replicated) -> None:
        self._state = state
        self._users: dict[NodeName, dict[Program, list[tuple[ResourceName, str]]]] = {}
        self._queries: dict[NodeName, ReadinessQuery] = {}
        self.reports: Mapping[NodeName, Readiness] = {}

    async def ask(
        self, context: RequestContext, nodes: Collection[NodeName], old: Configuration
    ) -> None:
        """Collect the reports; listeners that `old` lacks are tested first."""
        state, configuration = self._state, self._state.configuration
        self._users = {node: {} for node in nodes}
        addresses: set[str] = set()
        for top in configuration.resources:
            bans = Bans(top, state)
            hosts = (e.name for e in hosts_of(state, top.name) if e.name in self._users)
            allowed = [each for each in hosts if not bans.covers(each)]
            for each in primitives_of(top):
                addresses |= {ip for ip, _ in managed_addresses(configuration, each)}
                subnets = new_subnet_needs(state, old, top, each)
                for node, needs in program_needs(state, top, each, allowed):
                    for parameter, program in (*needs, *subnets):
                        users = self._users[node].setdefault(program, [])
                        users.append((each.name, parameter))
            await asyncio.sleep(0)  # Let heartbeats through.
        ports, known = listener_ports(configuration), listener_ports(old)
        listeners = sorted(ports, key=lambda each: each in known)[:ENDPOINTS_MAX]
        mounts, subjects = mount_points(configuration), tuple(sorted(addresses))
        for node, programs in self._users.items():
            commands = (e.name for e in programs if e.kind is ProgramKind.COMMAND)
            self._queries[node] = ReadinessQuery(
                programs=tuple(programs),
                mounts=mounts,
                subjects=subjects or tuple(e for e in commands if "/" in e),
                listeners=tuple(
                    each
                    for each in (() if state.is_remote(node) else listeners)
                    if can_take_over(state, node, ports[each].address)
                    and not is_closed_on_purpose(state, node, each.port)
                ),
            )
            await asyncio.sleep(0)
        left = context.deadline - asyncio.get_running_loop().time()
        with suppress(TimeoutError):
            async with asyncio.timeout(_TIME_SHARE * left):
                found = await context.backend.gather(READINESS, self._queries)
                self.reports = found.results

    def problems(self) -> dict[_Problem, list[NodeName]]:
        """Return each problem with the nodes that have it."""
        found: dict[_Problem, list[NodeName]] = {}
        for node, report in sorted(self.reports.items()):
            for each in dict.fromkeys(self._problems_of(node, report)):
                found.setdefault(each, []).append(node)
        return found

    def _problems_of(self, node: NodeName, report: Readiness) -> Iterator[_Problem]:
        programs = self._users[node].items()
        for (program, users), cause in zip(programs, report.problems, strict=False):
            for resource, parameter in users if cause else ():
                text = program_text(resource, parameter, program)
                is_subnet = program.kind is ProgramKind.SUBNET
                hint = _SUBNET_HINT if is_subnet else _PROGRAM_HINT
                yield _Problem("programs", text, cause, hint, resource)
        for each in report.managers:
            yield _Problem("managers", each, "", MANAGER_HINT)
        ports = listener_ports(self._state.configuration)
        for closed in report.closed:
            listener = ports.get(closed)
            hint = port_hint(closed.port, report.firewall, is_listener=bool(listener))
            yield _Problem("ports", port_text(closed.port, listener), "", hint)


async def warn_unready_nodes(
    context: RequestContext, loaded: Loaded, text: str, file: str
) -> Loaded:
    """Warn about the online nodes that could not take over a configured resource.

    Invalid parameters are an error if the resource, or its group or clone, is to keep
    running. Only for role `admin`: any other could learn which files a node has.
    """
    state, new = context.backend.state(), loaded.configuration
    if new is None or not new.resources or not context.caller.role.includes(Role.ADMIN):
        return loaded
    online = [each for each in state.hosts if each.state is MemberState.ONLINE]
    nodes = [each.name for each in online if not each.is_remote]
    nodes += [each.name for each in online if each.is_remote][:REMOTES_MAX]
    changed = replace(state, configuration=new)
    survey = _Survey(changed)
    absent = [each.name for each in state.hosts if each.state is not MemberState.ONLINE]
    _, results = await asyncio.gather(
        survey.ask(context, nodes, state.configuration),
        validate_changes(context, changed, state.configuration, [*nodes, *absent]),
    )
    if errors := dict.fromkeys(_invalid_changes(changed, results)):
        return add_diagnostics(
            loaded, text, file, Code.BAD_PARAMETER, errors, _INVALID_HINT
        )
    problems = _without_weaker_advice(survey.problems(), results)
    explained = {(e.resource, node) for e, found in problems.items() for node in found}
    unexplained = {key: results[key] for key in sorted(results.keys() - explained)}
    for problem, node in _validation_problems(unexplained):
        problems.setdefault(problem, []).append(node)
    for problem, affected in problems.items():
        message, hint = problem.describe(affected), with_node(problem.hint, affected)
        loaded = add_diagnostics(
            loaded, text, file, Code.UNREADY, [message], hint, Severity.WARNING
        )
    return loaded


def _invalid_changes(
    state: Replicated, results: Mapping[tuple[ResourceName, NodeName], ValidationResult]
) -> Iterator[str]:
    """Yield the objections to parameters that would stop a service on every node.

    If an address finds its interface on no node, its parameters are taken to be wrong,
    except in maintenance, during which the hosts' network may be changed next.
    """
    finished = {key: each for key, each in results.items() if each.is_finished}
    addresses = {
        each.name
        for each in state.configuration.primitives()
        if each.agent == VIP and not is_in_maintenance(state, each.name)
    }
    valid = {
        name
        for (name, _), each in finished.items()
        if not (each.is_invalid or (each.reason and name in addresses))
    }
    for (name, _), result in finished.items():
        top = state.configuration.top_of(name)
        if name in valid or top is None or why_stopped(top, state):
            continue
        if active_nodes(top, state):
            yield f"resource `{name}`: {result.reason}"


def _without_weaker_advice(
    problems: Mapping[_Problem, list[NodeName]],
    results: Mapping[tuple[ResourceName, NodeName], ValidationResult],
) -> dict[_Problem, list[NodeName]]:
    """Leave out the advice on subnets where the agent says that it cannot start."""
    refused = {key for key, each in results.items() if each.is_finished and each.reason}
    kept = {
        problem: [
            node
            for node in nodes
            if problem.hint != _SUBNET_HINT or (problem.resource, node) not in refused
        ]
        for problem, nodes in problems.items()
    }
    return {problem: nodes for problem, nodes in kept.items() if nodes}


def _validation_problems(
    results: Mapping[tuple[ResourceName, NodeName], ValidationResult],
) -> Iterator[tuple[_Problem, NodeName]]:
    """Yield each objection, then a node's unfinished checks, grouped by their cause."""
    unchecked: dict[tuple[NodeName, str], list[str]] = {}
    for (resource, node), result in results.items():
        if not result.is_finished:
            unchecked.setdefault((node, result.reason), []).append(f"`{resource}`")
        elif result.reason:
            text = f"resource `{resource}` cannot start"
            yield _Problem("programs", text, result.reason, _PROGRAM_HINT), node
    for (node, reason), names in sorted(unchecked.items()):
        text = f"could not check whether {abbreviate(names)} can start"
        yield _Problem("programs", text, reason, _UNCHECKED_HINT), node


async def readiness_checks(
    context: RequestContext, responding: Collection[NodeName]
) -> list[HealthCheckDocument]:
    """Return the checks `programs`, `managers` and `ports` of those nodes."""
    state, live = context.backend.state(), context.backend.live()
    own = state.member(live.node)
    if own is None or own.is_witness:
        return []
    nodes = [each.name for each in state.hosts if each.name in responding]
    survey = _Survey(state)
    await survey.ask(context, nodes, state.configuration)
    findings: dict[str, list[Finding]] = {name: [] for name in _PASSED}
    problems = survey.problems()
    # The periodic test also covers secrets and the agents' own checks.
    explained = {(e.resource, node) for e, found in problems.items() for node in found}
    others = [
        each
        for each in unready_standbys(state)
        if each.node in nodes and (each.resource, each.node) not in explained
    ]
    for each in await confirmed_unready(context, others):
        text = f"resource `{each.resource}` cannot start"
        problem = _Problem("programs", text, each.cause, _PROGRAM_HINT)
        problems.setdefault(problem, []).append(each.node)
    for problem, affected in problems.items():
        if problem.cause != NOT_INSTALLED:  # The check `agents` has that.
            text = problem.describe(affected).replace("`", "")
            is_error = problem.check == "programs"
            found: Finding = ("error" if is_error else "warning", text, problem.hint)
            findings[problem.check].append(found)
    passed = dict(_PASSED)
    untested = {e.port for each in survey.reports.values() for e in each.untested}
    if untested:
        listed = abbreviate(map(str, sorted(untested)))
        passed["ports"] = f"no closed port found; untested on some nodes: {listed}"
    if len(listener_ports(state.configuration)) > ENDPOINTS_MAX:
        passed["ports"] += f" (the first {ENDPOINTS_MAX} listeners; status covers all)"
    if silent := [each for each in nodes if each not in survey.reports]:
        text = f"no problem found; not checked on {abbreviate(silent)}"
        passed = dict.fromkeys(passed, text)
    return [
        document
        for name, found_by_check in findings.items()
        if not (live.is_remote and name == "ports")
        for document in check_documents(
            name, passed[name], found_by_check, is_limited=bool(state.remotes)
        )
    ]
