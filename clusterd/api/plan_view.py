"""Format a scheduler transition as text lines or as JSON."""

from collections.abc import Iterator
from typing import Literal, TypeAlias

from clusterd.api.protocol import Json
from clusterd.model.names import InstanceName, history_name
from clusterd.model.reason import NodeScore, Placement, Reason
from clusterd.model.resource import names_within
from clusterd.model.rollout import RolloutPhase
from clusterd.model.score import score_text
from clusterd.model.transition import Action, Summary, Transition, Verb
from clusterd.state.replicated import Replicated

_MOVING = (Verb.MOVE, Verb.MIGRATE, Verb.RECOVER)
PlanData: TypeAlias = dict[
    Literal["index", "summary", "actions", "placements", "recheck_wall"], Json
]


def plan_lines(transition: Transition) -> list[str]:
    """Return one line for each resource that the transition affects.

    The later steps of rollouts follow.
    """
    lines = [summary_line(e) for e in (*transition.summary, *_later_steps(transition))]
    if more := max(
        [transition.represented, *(e.unlisted for e in transition.rollouts)]
    ):
        lines.append(f"and likewise on {more} more remote members")
    return lines


def _later_steps(transition: Transition) -> Iterator[Summary]:
    """Yield the waiting instances, except those that stop now for another reason."""
    stopping = {
        (each.source, history_name(InstanceName(each.subject)))
        for each in transition.summary
        if each.verb not in (Verb.PROMOTE, Verb.DEMOTE)
    }
    for rollout in transition.rollouts:
        total = len(rollout.outdated) + rollout.unlisted
        for number, each in enumerate(rollout.outdated, 1):
            if each is rollout.current or each.place in stopping:
                continue
            verb = Verb.RELOAD if each.is_reload else Verb.RESTART
            text = f"step {number} of {total} in the rollout of {rollout.clone}"
            if rollout.phase in (RolloutPhase.HALTED, RolloutPhase.PAUSED):
                verb, text = Verb.BLOCKED, rollout.wait_reason
            yield Summary(
                verb=verb,
                subject=each.instance,
                source=each.node,
                reasons=(Reason(text=text),),
            )


def summary_line(summary: Summary) -> str:
    """Return `move vip n1 → n2: n1 is in standby`."""
    ends = [str(each) for each in (summary.source, summary.target) if each]
    if summary.verb is Verb.FENCE:
        where = ""  # The subject is the node.
    elif summary.verb in _MOVING and len(ends) == 2 and ends[0] != ends[1]:
        where = f" {ends[0]} → {ends[1]}"
    else:
        where = f" on {ends[-1]}" if ends else ""
    why = f": {summary.reasons[0].text}" if summary.reasons else ""
    if len(set(ends)) == 1 and why.startswith(f": {ends[0]}: "):
        why = why.removeprefix(f": {ends[0]}")  # The line has just named the node.
    return f"{summary.verb.value} {summary.subject}{where}{why}"


def plan_data(
    transition: Transition, resource: str | None, state: Replicated
) -> PlanData:
    """Return the transition as JSON, optionally limited to one resource."""
    names = _matching_names(resource, state)
    placements = [
        each
        for each in transition.placements
        if names is None or history_name(each.instance) in names
    ]
    actions = [
        each
        for each in transition.actions
        if names is None or (each.instance and history_name(each.instance) in names)
    ]
    return {
        "index": transition.index,
        "summary": [*plan_lines(transition)],
        "actions": [_action(each) for each in actions],
        "placements": [_placement(each) for each in placements],
        "recheck_wall": transition.recheck_wall,
    }


def _matching_names(resource: str | None, state: Replicated) -> frozenset[str] | None:
    if resource is None:
        return None
    for top in state.configuration.resources:
        if top.name == resource:
            return frozenset(names_within(top))
    return frozenset({resource})


def _action(action: Action) -> Json:
    operation = action.operation
    return {
        "number": action.number,
        "kind": action.kind.value,
        "node": action.node,
        "instance": action.instance,
        "operation": operation.operation if operation else None,
        "interval": operation.interval if operation else 0.0,
        "after": list(action.after),
        "reasons": [_reason(each) for each in action.reasons],
    }


def _placement(placement: Placement) -> Json:
    return {
        "instance": placement.instance,
        "current": [str(each) for each in placement.current],
        "node": placement.node,
        "scores": [_score(each) for each in placement.scores],
        "reasons": [_reason(each) for each in placement.reasons],
    }


def _score(score: NodeScore) -> Json:
    return {
        "node": score.node,
        "total": score.total,
        "parts": [
            {"what": part.what, "score": part.score, "source": part.source}
            for part in score.parts
        ],
    }


def _reason(reason: Reason) -> Json:
    return {"text": reason.text, "rule": reason.rule, "source": reason.source}


def format_score(score: NodeScore) -> str:
    """Return `n1 total +1100 = location l-vip +1000, stickiness +100`."""
    sum_of = f" = {', '.join(map(str, score.parts))}" if score.parts else ""
    return f"{score.node} total {score_text(score.total)}{sum_of}"
