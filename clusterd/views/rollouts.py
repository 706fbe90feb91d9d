"""Report unfinished rolling updates of clones in `clusterctl status`."""

from collections.abc import Iterator

from clusterd.model.rollout import Rollout, describe_instances
from clusterd.state.documents import ProblemDocument, ProblemKind, Severity
from clusterd.state.replicated import Replicated
from clusterd.views.problem_document import problem


def rollout_problems(state: Replicated) -> Iterator[ProblemDocument]:
    """Yield an error for each halted rollout, and a warning for any other."""
    for each in state.status.rollouts:
        hint = f"clusterctl explain {each.clone}"
        if each.is_halted:
            hint = (
                f"correct the configuration{_undo_hint(each, state)};"
                f" to try again: clusterctl cleanup {each.failed}"
            )
        phase = "halted" if each.is_halted else "is not finished"
        outdated = describe_instances(each.outdated)
        if each.unlisted:
            outdated += f" and {each.unlisted} more on remote members"
        text = f"rollout of {each.clone} {phase}; old parameters: {outdated}"
        kind: ProblemKind = "rollout-halted" if each.is_halted else "rollout-unfinished"
        severity: Severity = "error" if each.is_halted else "warning"
        yield problem(kind, severity, each.clone, text, each.cause, hint)


def _undo_hint(rollout: Rollout, state: Replicated) -> str:
    base = rollout.base_version
    if all(each.version != base for each in state.versions):
        return ""  # That version is no longer stored.
    return f", or undo all changes since v{base}: clusterctl config rollback {base}"
