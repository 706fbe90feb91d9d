"""Convert a simulated transition graph into steps with timing and reasons."""

from collections.abc import Mapping
from typing import TypedDict

from clusterd.policy.explain.describer import Describer
from clusterd.policy.explain.timeline import Timeline
from clusterd.policy.output.graph import Synapse
from clusterd.policy.output.naming import is_notification
from clusterd.policy.output.simulation import Execution
from clusterd.policy.world.action import Action


class CauseDocument(TypedDict):
    """One reason for a step, with the ID of its scheduler rule."""

    text: str
    rule: str
    source: str


class StepDocument(TypedDict):
    """One action of a transition. Steps of the same `wave` run in parallel.

    `waits_for`: IDs of the steps that must finish first. `begins` and `ends`: seconds
    after the event; lower bounds if `measured` is false. `fails`: the exit code if the
    step was made to fail.
    """

    id: int
    wave: int
    what: str
    task: str
    resource: str | None
    node: str | None
    interval_ms: int
    waits_for: list[int]
    begins: float
    ends: float
    measured: bool
    fails: int | None
    reason: str
    reasons: list[CauseDocument]


def build_steps(
    execution: Execution,
    times: Timeline,
    describer: Describer,
    codes: Mapping[Action, int],
) -> list[StepDocument]:
    """Return the executed steps by wave. `codes` maps failing actions to exit codes."""
    waits = _step_dependencies(execution)

    def step(synapse: Synapse) -> StepDocument:
        action = synapse.action
        time, reasons = times[action], describer.reasons(action)
        first = reasons[0].text if reasons else ""
        return StepDocument(
            id=synapse.id,
            wave=execution.waves[synapse.id],
            what=_describe_action(action, describer),
            task=action.task,
            resource=_resource_name(action, describer),
            node=action.node.name if action.node is not None else None,
            interval_ms=action.interval,
            waits_for=sorted(waits[action]),
            begins=time.begin,
            ends=time.end,
            measured=time.is_known,
            fails=codes.get(action),
            reason=first or action.reason,
            reasons=[
                CauseDocument(text=each.text, rule=each.rule, source=each.source)
                for each in reasons
            ],
        )

    real = [each for each in execution.fired if is_step(each.action)]
    return sorted(map(step, real), key=lambda each: each["wave"])


def is_step(action: Action) -> bool:
    """Return whether to show an action: a real one, or a guest's implied fencing."""
    return not action.pseudo or action.task == "stonith"


def format_blocked_step(action: Action, describer: Describer) -> str:
    """Describe a step that cannot run, with its node."""
    what = _describe_action(action, describer)
    return f"{what} on {action.node.name}" if action.node is not None else what


def _resource_name(action: Action, describer: Describer) -> str | None:
    return None if action.resource is None else describer.name(action.resource)


def _step_dependencies(execution: Execution) -> dict[Action, set[int]]:
    """Return the steps each action waits for, directly or through pseudo-actions."""
    ids = {each.action: each.id for each in execution.fired if is_step(each.action)}
    waits: dict[Action, set[int]] = {}
    for synapse in execution.fired:
        found: set[int] = set()
        for edge in synapse.inputs:
            known = ids.get(edge.first)
            found |= waits.get(edge.first, set()) if known is None else {known}
        waits[synapse.action] = found
    return waits


_TASK_LABELS = {
    "do_shutdown": "shut down",
    "clear_failcount": "clear failures of",
    "lrm_delete": "clear history of",
    "delete": "clear history of",
    "migrate_to": "migrate away",
    "migrate_from": "migrate here",
    "reload-agent": "reload",
}


def _describe_action(action: Action, describer: Describer) -> str:
    """Describe an action without its node."""
    if action.task == "stonith":
        is_fenced = describer.has_fencing()
        return f"fence ({action.fence_mode})" if is_fenced else "wait for the lease"
    resource = _resource_name(action, describer)
    name = f" {resource}" if resource is not None else ""
    if action.task == "monitor" and not action.interval:
        return f"probe{name}"
    every = f" every {action.interval / 1000:g} s" if action.interval else ""
    if action.task == "cancel":
        return f"cancel {action.cancel_of or 'monitor'}{name}{every}"
    if is_notification(action):
        event = f"{action.meta['notify_type']} {action.meta['notify_operation']}"
        return f"notify{name}: {event}"
    return f"{_TASK_LABELS.get(action.task, action.task)}{name}{every}"
