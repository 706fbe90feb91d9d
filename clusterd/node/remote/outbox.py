"""Submit a remote member's results and commands to its relay until they are answered.

One batch of results and one command are in flight at a time, which keeps each kind in
order.
"""

import math
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, replace
from itertools import islice

from clusterd.executor.reports import COUNT_MAX, logged_id
from clusterd.model.names import NodeName
from clusterd.model.result import NOTICED, OperationResult
from clusterd.node.effects import Effect, Respond, SendVoter
from clusterd.node.proposer import MAX_PENDING_PROPOSALS, PROPOSAL_TIMEOUT
from clusterd.node.remote.messages import Submit, Submitted
from clusterd.state.command import Command, Record
from clusterd.state.remotes.authorization import RESULTS_MAX
from clusterd.state.reply import Refusal, Refused, Reply

RETRY_INTERVAL = 2.0
"""Seconds after which an unanswered request is sent again."""

_TIMED_OUT = Refused(
    why=Refusal.NO_QUORUM, text="timed out waiting for a quorum to commit the change"
)
_FULL = Refused(why=Refusal.BUSY, text="too many changes are waiting to be committed")

_ResultKey = tuple[str, float]


@dataclass(frozen=True, slots=True)
class _Request:
    request: str
    command: Command
    correlation_id: int | None
    expires_at: float


class Outbox:
    """The results and commands of this remote member that are not committed yet."""

    def __init__(self, prefix: str) -> None:
        """`prefix` starts each request ID and must be unique to this daemon start."""
        self._prefix = prefix
        self._serial = 0
        self._relay: NodeName | None = None
        self._results: dict[_ResultKey, OperationResult] = {}
        self._batches: dict[str, tuple[_ResultKey, ...]] = {}
        """The latest attempts to submit the oldest results, by request ID."""
        self._results_at = -math.inf
        self._commands: deque[_Request] = deque()
        self._command_at = -math.inf

    def add_result(self, result: OperationResult) -> None:
        """Queue a result, unless it is queued already."""
        can_recur = result.interval or result.operation_id.endswith(f"@{NOTICED}")
        key = (result.operation_id, result.finished_wall if can_recur else 0.0)
        if len(self._results) < COUNT_MAX:  # The executor reports the others again.
            self._results.setdefault(key, result)

    def withdraw_results(self, is_outdated: Callable[[OperationResult], bool]) -> None:
        """Remove these queued results."""
        self._results = {k: e for k, e in self._results.items() if not is_outdated(e)}

    def add_command(
        self, command: Command, correlation_id: int | None, now: float
    ) -> Refused | None:
        """Queue a command; `correlation_id` identifies the waiting client, if any."""
        if len(self._commands) >= MAX_PENDING_PROPOSALS:
            return _FULL
        expires_at = now + PROPOSAL_TIMEOUT
        self._commands.append(
            _Request(self._next_id(), command, correlation_id, expires_at)
        )
        return None

    def deadline(self) -> float:
        """Return when `flush` must be called next; infinity if nothing is queued."""
        due = self._commands[0].expires_at if self._commands else math.inf
        if self._relay is not None and self._commands:
            due = min(due, self._command_at)
        if self._relay is not None and self._results:
            due = min(due, self._results_at)
        return due

    def flush(self, relay: NodeName | None, index: int, now: float) -> list[Effect]:
        """Send what is due; `index` is that of this node's view."""
        if relay != self._relay:
            self._relay = relay
            self._results_at = self._command_at = now
        effects: list[Effect] = []
        while self._commands and self._commands[0].expires_at <= now:
            effects.extend(self._finish_command(_TIMED_OUT))
        if relay is None:
            return effects
        if self._commands and self._command_at <= now:
            self._command_at = now + RETRY_INTERVAL
            first = self._commands[0]
            submit = Submit(request=first.request, command=first.command, index=index)
            effects.append(SendVoter(to=relay, message=submit))
        if self._results and self._results_at <= now:
            self._results_at = now + RETRY_INTERVAL
            effects.append(SendVoter(to=relay, message=self._next_batch(index)))
        return effects

    def on_reply(self, reply: Submitted) -> tuple[list[OperationResult], list[Effect]]:
        """Return the results that are now settled, and the responses to clients."""
        if isinstance(reply.reply, Refused) and reply.reply.why is Refusal.BUSY:
            return [], []
        if self._commands and self._commands[0].request == reply.request:
            return [], self._finish_command(reply.reply)
        keys = self._batches.get(reply.request)
        if keys is None:
            return [], []
        self._batches, self._results_at = {}, -math.inf
        return [self._results.pop(key) for key in keys if key in self._results], []

    def _next_batch(self, index: int) -> Submit:
        request = self._next_id()
        keys = tuple(islice(self._results, RESULTS_MAX))
        # A slow relay may still answer an earlier attempt.
        self._batches = dict([*self._batches.items(), (request, keys)][-16:])
        results = tuple(
            replace(each, operation_id=logged_id(each.operation_id))
            for each in map(self._results.__getitem__, keys)
        )
        return Submit(request=request, command=Record(results=results), index=index)

    def _finish_command(self, reply: Reply) -> list[Effect]:
        correlation_id = self._commands.popleft().correlation_id
        self._command_at = -math.inf
        if correlation_id is None:
            return []
        return [Respond(correlation_id=correlation_id, reply=reply)]

    def _next_id(self) -> str:
        self._serial += 1
        return f"{self._prefix}/{self._serial}"
