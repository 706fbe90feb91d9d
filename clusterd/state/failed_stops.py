"""Apply a cleanup to failed stops: they are repeated, unless it overrides them.

The node remembers a failed stop itself (`runner.evidence.leftovers`), because the stop
may fail while it is cut off, and because a reboot ends it.
"""

from dataclasses import replace

from clusterd.model.activity import may_be_active
from clusterd.model.backoff import has_failed_stop
from clusterd.model.format_changes import (
    FAILED_STOP_FORMAT,
    RUNNING_STOP_OVERRIDE_FORMAT,
)
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.resource import Release
from clusterd.model.status import NodeHistory
from clusterd.state.command import CleanUp
from clusterd.state.history import append_history, entry
from clusterd.state.kills import with_more_killed
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Reply
from clusterd.state.resource_state import parts_of
from clusterd.state.results import clean_up, with_waiver


def unconfirmed_stops(
    state: Replicated, resource: ResourceName, node: NodeName
) -> list[NodeHistory]:
    """Return the histories in which a stop has failed, or the probe after one."""
    is_configured = state.configuration.top_of(resource) is not None
    names = sorted(parts_of(resource, state)) if is_configured else [resource]
    return [
        each
        for each in filter(None, (state.status.of(node, name) for name in names))
        if each.failure is not None and may_be_active(each)
        if each.failure.operation == "stop" or each.failure.is_probe
    ]


def is_remembered(history: NodeHistory) -> bool:
    """Tell whether this has a failed stop that a probe does not end."""
    release = history.protection and history.protection.release
    return has_failed_stop(history) and release in (Release.STOP, Release.FENCE)


def overridable_stop(state: Replicated, history: NodeHistory) -> str:
    """Return the ID of the running stop, if an override can apply to it; else ""."""
    if state.format < RUNNING_STOP_OVERRIDE_FORMAT:
        return ""
    stops = (each for each in history.pending if each.operation == "stop")
    return next((each.operation_id for each in stops), "")


def apply_cleanup(state: Replicated, command: CleanUp) -> tuple[Replicated, Reply]:
    """Clean up, and prepare for the probes that follow failed stops."""
    if state.format < FAILED_STOP_FORMAT:
        return clean_up(state, command)
    if command.waives_stops:
        return _waive_stops(state, command)
    failed = list(filter(is_remembered, state.status.history.values()))
    state, reply = clean_up(state, command)
    for old in failed:
        name = history_name(old.instance)
        new = state.status.of(old.node, name)
        if new is None or new.needs_probe:
            # As after a kill, the probe will fail without showing a new failure.
            state = with_more_killed(state, old.node, [name])
    return state, reply


def _waive_stops(state: Replicated, command: CleanUp) -> tuple[Replicated, Reply]:
    """Clean up, and have the node believe the next probe of each failed stop."""
    resource, node = command.resource, command.node
    failed = unconfirmed_stops(state, resource, node) if resource and node else []
    state, reply = clean_up(state, command)
    for old in failed:
        name = history_name(old.instance)
        new = state.status.of(old.node, name)
        if new is None or new.needs_probe:
            new = with_waiver(state, old, new)
        elif stop := overridable_stop(state, old):
            new = replace(new, waived_stop=stop)
        else:
            continue
        status = state.status if new is None else state.status.with_history(new)
        event = entry(
            "cleanup",
            f"failed stop of {name} on {old.node} overridden",
            command.wall,
            resource=name,
            node=old.node,
            author=command.author,
        )
        state = append_history(replace(state, status=status), event)
    return state, reply
