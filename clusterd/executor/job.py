"""One run of an agent that is to come, and what kinds of operations there are."""

from dataclasses import dataclass, replace

from clusterd.agents.invocation import agent_input
from clusterd.executor.effects import RunAgent
from clusterd.executor.recurring import Recurrence
from clusterd.model.names import NodeName
from clusterd.model.status import Operation

CHANGES = frozenset(
    {
        *("start", "stop", "promote", "demote"),
        *("reload", "reload-agent", "migrate_to", "migrate_from"),
    }
)
"""Operations that change the resource: its monitors end before them."""

ACTIVATING = frozenset({"start", "promote", "migrate_from"})
"""Operations after which the resource is active where it was not before."""

ON_FAIL_WITHOUT_KILL = frozenset({"ignore", "block"})
"""What `on-fail` of a stop may say against more than asking the agent."""

DEACTIVATING = frozenset({"stop", "migrate_to"})
"""Operations after which it is no failure that the resource is gone."""

DELAYS_MAX = 5
"""A busy runner comes to an order later than it may be begun, although the lease is
renewed all the time. So often it is given anew; without a lease that costs nothing."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Job:
    """One run to come or under way.

    `recurrence` None: ordered once. `boot` is set for what an earlier start of
    the daemon may have begun with the runner of that boot.
    """

    run: str
    operation: Operation
    recurrence: Recurrence | None = None
    forced_by: str = ""
    """Why a stop is called once more after its resource was killed."""
    delays: int = 0
    """How often it was not begun because its order had waited too long."""
    ready_at: float = 0.0
    boot: str | None = None

    def delayed(self) -> "Job | None":
        """Return the job for one more try; None after `DELAYS_MAX`."""
        if self.delays >= DELAYS_MAX:
            return None
        return replace(self, delays=self.delays + 1)

    @property
    def runs(self) -> tuple[str, ...]:
        """Return all runs of a job that is done once, the last one at the end."""
        first = self.operation.operation_id
        return (first, self.run) if self.forced_by else (self.run,)

    def run_effect(self, operation: Operation, node: NodeName) -> RunAgent:
        """Return what the runner is asked for; `operation` has agent and parameters."""
        invocation = agent_input(operation, node)
        return RunAgent(
            run=self.run,
            agent=operation.agent,
            action=operation.operation,
            instance=operation.instance,
            environment=invocation.environment,
            stdin=invocation.stdin,
            timeout=operation.timeout,
            watch=operation.watch and operation.operation not in DEACTIVATING,
            forced=bool(self.forced_by),
            exclusive=operation.exclusive and operation.operation in ACTIVATING,
            leased=operation.exclusive,
            inspect=operation.exclusive
            and operation.finds_evidence
            and self.recurrence is None,
        )


RUNNER_GRACE = 10.0
"""Seconds the runner has, after an agent's own limit, to tell that it killed it."""


@dataclass(frozen=True, slots=True)
class RunningJob:
    """An agent under way; without an answer by `overdue_at` it is given up."""

    job: Job
    overdue_at: float

    @classmethod
    def started(cls, job: Job, now: float) -> "RunningJob":
        """Return the flight of a job that the runner is asked for at `now`."""
        return cls(job, now + job.operation.timeout + RUNNER_GRACE)
