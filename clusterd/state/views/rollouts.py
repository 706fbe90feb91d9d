"""Report unfinished rolling updates of clones in `clusterctl status`."""

from collections.abc import Iterator

from clusterd.model.rollout import describe_instances
from clusterd.state.documents import ProblemDocument
from clusterd.state.replicated import Replicated


def rollout_problems(state: Replicated) -> Iterator[ProblemDocument]:
    """Yield an error for each halted rollout, and a warning for any other."""
    for each in state.status.rollouts:
        hint = f"clusterctl explain {each.clone}"
        if each.is_halted:
            hint = (
                "correct the configuration, or undo it with clusterctl config rollback;"
                f" to try again: clusterctl cleanup {each.failed}"
            )
        phase = "halted" if each.is_halted else "is not finished"
        outdated = describe_instances(each.outdated)
        yield {
            "severity": "error" if each.is_halted else "warning",
            "what": each.clone,
            "text": f"rollout of {each.clone} {phase}; old parameters: {outdated}",
            "cause": each.cause,
            "since_wall": None,
            "next": hint,
        }
