"""Can one sequential object explain a recorded history? Nothing here knows which.

The search of Wing and Gong (1993) with the memory of Lowe (2017): choose, one after
another, an operation that no other one was finished before; go back where the model
does not allow what was answered.
"""

from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass
from typing import Generic, TypeVar

What = TypeVar("What", bound=Hashable)
State = TypeVar("State", bound=Hashable)
Step = Callable[[State, What], State | None]
"""The model: the state after an operation with its answer; None: impossible."""
UNANSWERED = float("inf")


@dataclass(frozen=True, slots=True, kw_only=True)
class Operation(Generic[What]):
    """What was asked and answered, and when.

    `returned` UNANSWERED: nobody knows whether it had an effect, nor when. `what` of
    such operations is compared: equal ones are interchangeable.
    """

    what: What
    called: float
    returned: float


def is_linearizable(
    history: Sequence[Operation[What]],
    begin: State,
    step: Callable[[State, What], State | None],
) -> bool:
    """Tell whether some order of the operations explains all answers."""
    operations = sorted(history, key=lambda each: (each.called, each.returned))
    answered = 0
    for place, each in enumerate(operations):
        if each.returned < UNANSWERED:
            answered |= 1 << place
    seen: set[tuple[int, State]] = set()
    todo: list[tuple[int, State]] = [(0, begin)]
    while todo:
        done, state = todo.pop()
        if done & answered == answered:
            return True
        # The last one pushed is tried first: what was answered before the rest.
        for place in reversed(_next(operations, done)):
            after = step(state, operations[place].what)
            if after is not None:
                found = (done | 1 << place, after)
                if found not in seen:
                    seen.add(found)
                    todo.append(found)
    return False


def _next(operations: Sequence[Operation[What]], done: int) -> list[int]:
    """Return what may come next: called before any open one has returned."""
    left = [place for place in range(len(operations)) if not done >> place & 1]
    limit = min(operations[place].returned for place in left)
    known: list[int] = []
    unknown: dict[What, int] = {}
    for place in left:
        each = operations[place]
        if each.called > limit:
            break
        if each.returned < UNANSWERED:
            known.append(place)
        else:
            # Of equal ones the first called may stand wherever a later one may.
            unknown.setdefault(each.what, place)
    return [*known, *unknown.values()]
