"""Restart failed resources in place on the survivor of a pair, under its own lease.

Every log shows them as active here until this node reports a stop, so a restart changes
nothing that the other node relies on.
"""

from dataclasses import replace

from clusterd.executor.reports import logged_id
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.note import Note
from clusterd.model.result import OperationResult
from clusterd.node.effects import Effect, LogNote
from clusterd.node.proposer import Proposer
from clusterd.node.resource_host import ResourceHost
from clusterd.node.supervisor import LocalSupervisor, Restarted
from clusterd.state.isolation import scope_names
from clusterd.state.replicated import Replicated


class LocalRestarts:
    """Connects a `LocalSupervisor` to the executor and the log of a full member."""

    def __init__(
        self, node: NodeName, host: ResourceHost, proposer: Proposer, now: float
    ) -> None:
        self._host, self._proposer = host, proposer
        self._supervisor = LocalSupervisor(node, now)
        self._seen: Replicated | None = None

    @property
    def failed(self) -> tuple[ResourceName, ...]:
        """The resources whose monitor has failed here."""
        return self._supervisor.failed

    @property
    def is_idle(self) -> bool:
        """Whether `poll` has nothing to do."""
        return self._supervisor.is_idle

    def on_state(self, state: Replicated) -> None:
        """Record the monitors that the log has ordered."""
        if state is not self._seen:
            self._seen = state
            self._supervisor.on_view(state)

    def submit_result(self, result: OperationResult, now: float, running: int) -> None:
        """Propose a result, unless it is that of a local stop or start."""
        if self._supervisor.observe(result):
            logged = replace(result, operation_id=logged_id(result.operation_id))
            self._proposer.submit_result(logged, now, running)

    def poll(
        self,
        state: Replicated,
        boot: str,
        now: float,
        *,
        may_begin: bool,
        is_isolated: bool,
    ) -> list[Effect]:
        """Advance the restarts; `no_quorum.isolation` manages its own resources."""
        self.on_state(state)
        effects: list[Effect] = []
        while outputs := self._supervisor.poll(
            state,
            boot,
            now,
            is_alone=may_begin,
            has_lease=self._host.lease.may_start(now),
            excluded=scope_names(state.configuration) if is_isolated else (),
        ):
            for each in outputs:
                match each:
                    case Note():
                        effects.append(LogNote(note=each))
                    case Restarted():
                        self._proposer.withdraw_results(each.is_outdated)
                    case _:
                        effects += self._host.feed_executor(each)
        return effects
