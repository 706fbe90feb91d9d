"""Interpretation of fence agent results."""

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
def test_success_is_exit_zero_or_two_for_status(
    action: FenceAction, status: int | None, *, succeeded: bool
) -> None:
    assert has_succeeded(action, Answer(status=status)) is succeeded


@pytest.mark.parametrize(
    ("status", "state"),
    [(0, Power.ON), (2, Power.OFF), (1, Power.UNKNOWN), (None, Power.UNKNOWN)],
)
def test_status_is_on_off_or_unknown(status: int | None, state: Power) -> None:
    assert power(Answer(status=status)) is state


@pytest.mark.parametrize(
    ("answer", "text"),
    [
        (Answer(error="no agent"), "no agent"),
        (Answer(status=1, stderr="login\n  failed"), "exit code 1: login failed"),
        (Answer(status=1, stdout="said here"), "exit code 1: said here"),
        (
            Answer(timed_out=True, duration=20.2),
            "the fence agent timed out after 20 s and was killed",
        ),
        (Answer(), "killed"),
    ],
)
def test_failure_is_described_in_one_line(answer: Answer, text: str) -> None:
    assert describe_failure(answer) == text


def test_failure_description_keeps_the_end_of_long_output() -> None:
    text = describe_failure(Answer(status=1, stderr="x" * 5000 + " refused"))

    assert len(text) < 400
    assert text.endswith("refused")
