"""Store the progress of rolling clone updates; add a history event when one halts."""

from dataclasses import replace

from clusterd.state.command import SetRollouts
from clusterd.state.history import accept, entry
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Reply

HALTED = "rollout-halted"
"""The kind of the history entry."""


def set_rollouts(state: Replicated, command: SetRollouts) -> tuple[Replicated, Reply]:
    """Replace all rollouts."""
    known = {(e.clone, e.target) for e in state.status.rollouts if e.is_halted}
    events = [
        entry(
            HALTED,
            f"rollout of {each.clone} halted",
            command.wall,
            resource=each.clone,
            cause=each.cause,
        )
        for each in command.rollouts
        if each.is_halted and (each.clone, each.target) not in known
    ]
    status = replace(state.status, rollouts=command.rollouts)
    return accept(replace(state, status=status), *events)
