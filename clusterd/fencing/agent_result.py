"""What the end of a fence agent means."""

from dataclasses import dataclass
from enum import Enum

from clusterd.model.fencing import FenceAction

_MAX_OUTPUT_CHARS = 300


class Power(Enum):
    """What `status` says of a target."""

    ON = "on"
    OFF = "off"
    UNKNOWN = "unknown"


@dataclass(frozen=True, slots=True, kw_only=True)
class Answer:
    """How one call of an agent ended.

    `status`: its exit code; None if it was killed, timed out (`timed_out`) or could
    not be executed (`error`). Output is bounded and without secrets.
    """

    status: int | None = None
    timed_out: bool = False
    error: str = ""
    stdout: str = ""
    stderr: str = ""
    duration: float = 0.0


def has_succeeded(action: FenceAction, answer: Answer) -> bool:
    """Tell whether the action was done: exit code 0, nothing else.

    A status succeeds also with 2 (off): the device could be asked.
    """
    if action is FenceAction.STATUS:
        return answer.status in (0, 2)
    return answer.status == 0


def power(answer: Answer) -> Power:
    """Read the answer to `status`."""
    return {0: Power.ON, 2: Power.OFF}.get(
        -1 if answer.status is None else answer.status, Power.UNKNOWN
    )


def describe_failure(answer: Answer) -> str:
    """Return in one line why a call failed."""
    if answer.error:
        return answer.error
    words = " ".join((answer.stderr or answer.stdout).split())[-_MAX_OUTPUT_CHARS:]
    if answer.timed_out:
        text = f"no answer within {answer.duration:.0f} s, killed"
    elif answer.status is None:
        text = "killed"
    else:
        text = f"exit code {answer.status}"
    return f"{text}: {words}" if words else text
