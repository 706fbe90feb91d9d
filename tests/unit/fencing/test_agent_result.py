"""What the end of an agent means."""

import pytest

from clusterd.fencing.agent_result import (
    Answer,
    Power,
    describe_failure,
    has_succeeded,
    power,
)
from clusterd.model.fencing import FenceAction


@pytest.mark.parametrize(
    ("action", "status", "succeeded"),
    [
        (FenceAction.OFF, 0, True),
        (FenceAction.OFF, 1, False),
        (FenceAction.OFF, 2, False),
        (FenceAction.STATUS, 0, True),
        (FenceAction.STATUS, 2, True),
        (FenceAction.STATUS, 1, False),
        (FenceAction.MONITOR, 0, True),
        (FenceAction.MONITOR, 2, False),
        (FenceAction.OFF, None, False),
    ],
)
def test_only_zero_is_success_and_two_for_a_status(
    action: FenceAction, status: int | None, *, succeeded: bool
) -> None:
    """FENCE.md, actions and exit codes."""
    assert has_succeeded(action, Answer(status=status)) is succeeded


@pytest.mark.parametrize(
    ("status", "state"),
    [(0, Power.ON), (2, Power.OFF), (1, Power.UNKNOWN), (None, Power.UNKNOWN)],
)
def test_a_status_is_on_off_or_unknown(status: int | None, state: Power) -> None:
    """Never guessed: killed is unknown."""
    assert power(Answer(status=status)) is state


@pytest.mark.parametrize(
    ("answer", "text"),
    [
        (Answer(error="no agent"), "no agent"),
        (Answer(status=1, stderr="login\n  failed"), "exit code 1: login failed"),
        (Answer(status=1, stdout="said here"), "exit code 1: said here"),
        (Answer(timed_out=True, duration=20.2), "no answer within 20 s, killed"),
        (Answer(), "killed"),
    ],
)
def test_a_complaint_is_one_line(answer: Answer, text: str) -> None:
    """For the history and for people."""
    assert describe_failure(answer) == text


def test_a_complaint_is_bounded_and_keeps_the_end() -> None:
    """The last words say why."""
    text = describe_failure(Answer(status=1, stderr="x" * 5000 + " refused"))

    assert len(text) < 400
    assert text.endswith("refused")
