"""The items of the production checklist on which `cluster health` only advises.

A cluster can be sound without them, or they are met outside it. So the verdict is
always `ok`, and an item that the operator has to follow up has a suggested step. Each
text says what was not verified.
"""

from collections.abc import Iterator, Sequence
from typing import TypeAlias

from clusterd.model.agent import ALERT
from clusterd.model.backoff import has_failed_stop
from clusterd.model.inheritance import longest_timeout
from clusterd.model.membership import MemberState
from clusterd.model.names import InstanceName, ResourceName, history_name
from clusterd.model.resource import Release
from clusterd.state.activity import is_active
from clusterd.state.documents import ProtectionDocument
from clusterd.state.held_resources import has_fence_device, trusted_watchdog
from clusterd.state.hosts import hosts_of
from clusterd.state.name_lists import abbreviate
from clusterd.state.replicated import Replicated
from clusterd.views.certificates import days_text
from clusterd.views.fencing import nodes_with_failing_devices
from clusterd.views.legacy_text import is_backup_request, old_operation
from clusterd.views.replication import replication_advice
from clusterd.views.self_reset import (
    hosts_without_reset,
    reset_obstacle,
    unenforced_resources,
)

Advice: TypeAlias = tuple[str, str]
"""What is known, and the suggested step; that is empty if there is nothing to do."""

_FIREWALL: Advice = (
    "not checked: UDP heartbeats, and the ports of services without a load balancer",
    "compare the firewall rules with docs/howto/install.md",
)


def checklist_advice(
    state: Replicated, protection: Sequence[ProtectionDocument], now_wall: float
) -> Iterator[tuple[str, Advice]]:
    """Yield the name and result of each check. It needs a full member's state."""
    yield "watchdog", _watchdog(state, protection, now_wall)
    if names := unenforced_resources(protection):
        cause, hint = reset_obstacle(state, hosts_without_reset(state, names))
        text = f"{abbreviate(names)} can run twice if a stop fails without quorum"
        yield "self-reset", (f"{text}: {cause}", hint)
    for advice in replication_advice(state):
        yield "replication", advice
    yield "stops", _stops(state)
    yield "alerts", _alerts(state)
    yield "backup", _backup(state, now_wall)
    yield "firewall", _FIREWALL


def _watchdog(
    state: Replicated, protection: Sequence[ProtectionDocument], now_wall: float
) -> Advice:
    names = {e["resource"] for e in protection if e["release"] != Release.KERNEL.value}
    if not names:
        return "no resource needs a watchdog", ""
    hosts = {e.name: e for name in names for e in hosts_of(state, ResourceName(name))}
    bare = sorted(
        name
        for name, each in hosts.items()
        if not trusted_watchdog(state, each) and not has_fence_device(state, name)
    )
    if bare:
        text = f"no trusted watchdog and no fence device for {abbreviate(bare)}"
        return text, "add one in case a node hangs; see docs/explanation/fencing.md"
    failing = (e for e in nodes_with_failing_devices(state, now_wall) if e in hosts)
    if bare := [each for each in failing if not trusted_watchdog(state, hosts[each])]:
        text = f"no trusted watchdog and no working fence device for {abbreviate(bare)}"
        return text, "clusterctl fencing status"
    return "a watchdog or fence device is set up where needed; no reset was tested", ""


def _stops(state: Replicated) -> Advice:
    """Compare the stops in the history with the timeouts that are now configured."""
    configuration = state.configuration
    timeouts = {
        each.name: longest_timeout(configuration.operation_defaults, each, "stop")
        for each in configuration.primitives()
    }
    if not timeouts:
        return "no resource is configured", ""
    histories = filter(has_failed_stop, state.status.history.values())
    if failed := sorted({history_name(each.instance) for each in histories}):
        return f"the stop of {abbreviate(failed)} has failed", "clusterctl status"
    slow: dict[ResourceName, float] = {}
    stopped: set[ResourceName] = set()
    for each in state.history:
        name = history_name(InstanceName(each.resource))
        operation = each.operation or old_operation(each.kind, each.text)
        if operation != "stop" or name not in timeouts:
            continue
        if each.kind == "stopped":
            stopped.add(name)
        if each.duration > slow.get(name, timeouts[name] / 2):
            slow[name] = each.duration
    if slow:
        times = (f"{n} ({took:.1f} of {timeouts[n]:g} s)" for n, took in slow.items())
        return (
            f"a recent stop took more than half of its timeout: {abbreviate(times)}",
            "clusterctl resource update NAME --op stop timeout=DURATION",
        )
    if unknown := [name for name in timeouts if name not in stopped]:
        return (
            f"timeout not checked, for lack of a recent stop: {abbreviate(unknown)}",
            "before production, put each node in standby once under load",
        )
    return "every resource's recent stops took at most half of its timeout", ""


def _alerts(state: Replicated) -> Advice:
    names = [e.name for e in state.configuration.primitives() if e.agent == ALERT]
    if not names:
        return (
            "no Alert resource; external monitoring is not checked",
            "set up alerts; see docs/howto/monitor.md",
        )
    online = [each.name for each in state.hosts if each.state is MemberState.ONLINE]
    for name in names:
        if not any(is_active(state.status.of(node, name)) for node in online):
            return f"{name} is not running", f"clusterctl explain {name}"
    return f"running: {abbreviate(names)}; delivery was not tested", ""


def _backup(state: Replicated, now_wall: float) -> Advice:
    hint = "clusterctl cluster backup FILE"
    last = next(filter(is_backup_request, reversed(state.history)), None)
    if last is None:
        return "none in the recent history; older ones are not known", hint
    text = f"last requested {days_text(max(0.0, now_wall - last.at_wall))} ago"
    if any(e.kind == "configured" and e.index > last.index for e in state.history):
        return f"{text}; the configuration has changed since", hint
    return f"{text}, with the current configuration; the file was not checked", ""
