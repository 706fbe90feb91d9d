"""Run the agent actions that change nothing, for `resource show` and `config apply`.

They bypass the executor, so they wait for no operation, delay none, and are not
recorded. The runner knows them under a name of their own, so that no stop takes their
processes for leftovers of the resource.
"""

import asyncio
from contextlib import suppress
from dataclasses import replace

from clusterd.agent_calls.ocf import CHECK_LEVEL, exit_reason
from clusterd.daemon.engine.base import AnyEngine
from clusterd.executor.inputs import AgentExited
from clusterd.executor.results import mask_output
from clusterd.model.agent import REPORT, AgentName
from clusterd.model.names import InstanceName, NodeName, ResourceName
from clusterd.model.result import ExitCode
from clusterd.model.status import Operation
from clusterd.state.local.agent_reports import (
    RESOURCES_MAX,
    AgentReport,
    ReportQuery,
    parse_columns,
    short_note,
)
from clusterd.state.local.readiness import (
    VALIDATIONS_MAX,
    Validation,
    ValidationQuery,
    ValidationResult,
)
from clusterd.state.resource_state import Presence, presence
from clusterd.wire.peer_calls import AGENT_TIMEOUT

_CALLS_MAX = 4
"""Concurrent reports on this node, and concurrent validations of one request."""
_OUTPUT_MAX = 8192
"""Characters. The runner keeps only the end of a long output, and so could cut a secret
in two, which would then not be masked."""
_VALIDATE_MARGIN = 10.0
"""Seconds by which an agent's timeout exceeds the query's, so that an agent does not
report its own timeout as an objection."""
_VALIDATION_LATE = "the agent's check timed out; a longer `--timeout` extends it"
_LATE = "the agent's report timed out"


class AgentReporter:
    """Serves `AGENT_REPORTS`.

    The sender only names resources. Their agents and parameters are those with which
    they were started on this node.
    """

    def __init__(self, engine: AnyEngine) -> None:
        self._engine = engine
        self._slots = asyncio.Semaphore(_CALLS_MAX)
        self._running: dict[ResourceName, asyncio.Task[AgentReport]] = {}

    async def serve(self, _: NodeName, query: ReportQuery) -> tuple[AgentReport, ...]:
        """Return the reports of those resources that are active here."""
        names = (e for e in query.resources[:RESOURCES_MAX] if self._started(e))
        tasks = {each: self._task(each) for each in names}
        if tasks:
            await asyncio.wait(tasks.values(), timeout=query.seconds)
        return tuple(
            task.result() if task.done() else AgentReport(resource=name, note=_LATE)
            for name, task in tasks.items()
        )

    def _started(self, name: ResourceName) -> Operation | None:
        """Return the start of a resource that is active here, and not being stopped."""
        member = self._engine.local_member()
        history = member and self._engine.state().status.of(member.name, name)
        if member and history and presence(history, member) is Presence.ACTIVE:
            return history.started
        return None

    def _task(self, name: ResourceName) -> asyncio.Task[AgentReport]:
        """Join the call in progress, so that a hung service holds only one agent."""
        if name not in self._running:
            task = self._running[name] = asyncio.create_task(self._report(name))
            task.add_done_callback(lambda _: self._running.pop(name))
        return self._running[name]

    async def _report(self, name: ResourceName) -> AgentReport:
        async with self._slots:
            call = await self._report_call(name)
            if call is None:
                return AgentReport(resource=name)
            exited = await self._engine.call_agent(call, InstanceName(f"@{REPORT}"))
        if exited.timed_out:
            return AgentReport(resource=name, note=_LATE)
        if exited.status != 0:
            # The agent's own reason often describes a normal state, such as a start.
            note = exit_reason(exited.stderr)
            note = note or f"the agent's report failed: {_reason(exited)}"
            return AgentReport(resource=name, note=short_note(note))
        if len(exited.stdout) > _OUTPUT_MAX:
            return AgentReport(resource=name, note="the agent's report is too long")
        columns = parse_columns(mask_output(call, exited.stdout))
        return AgentReport(resource=name, columns=columns)

    async def _report_call(self, name: ResourceName) -> Operation | None:
        """Return the operation to run; None if the agent offers no report."""
        if (started := self._started(name)) is None:
            return None
        found = await self._engine.agents.read_usable([AgentName.parse(started.agent)])
        if not (found and found[0].has_report):
            return None
        advised = next(e.timeout for e in found[0].operations if e.name == REPORT)
        timeout = min(advised or AGENT_TIMEOUT, AGENT_TIMEOUT)
        return replace(started, operation=REPORT, timeout=timeout, interval=0.0)


async def validate_resources(
    engine: AnyEngine, query: ValidationQuery
) -> tuple[ValidationResult, ...]:
    """Run `validate-all` for each resource of the query, and return the results."""
    validations = query.validations[:VALIDATIONS_MAX]
    late = ValidationResult(is_finished=False, reason=_VALIDATION_LATE)
    results, slots = [late] * len(validations), asyncio.Semaphore(_CALLS_MAX)

    async def validate(position: int, validation: Validation) -> None:
        call = Operation(
            operation_id="",
            node=engine.identity.name,
            session=0,
            instance=InstanceName(validation.resource),
            operation="validate-all",
            timeout=query.seconds + _VALIDATE_MARGIN,
            agent=str(AgentName("ocf", "clusterd", validation.agent)),
            params={
                **validation.params,
                CHECK_LEVEL: "10" if validation.checks_node else "0",
            },
            private=validation.private,
        )
        async with slots:
            exited = await engine.call_agent(call, InstanceName("@validate"))
        if not exited.timed_out:
            results[position] = ValidationResult(
                is_finished=exited.status is not None,
                reason="" if exited.status == 0 else _reason(exited),
                is_invalid=exited.status == ExitCode.NOT_CONFIGURED,
            )

    with suppress(TimeoutError):
        async with asyncio.timeout(query.seconds):
            await asyncio.gather(*(validate(*each) for each in enumerate(validations)))
    return tuple(results)


def _reason(exited: AgentExited) -> str:
    reason = exit_reason(exited.stderr) or exited.error
    if exited.signal is not None:
        return reason or f"signal {exited.signal}"
    return reason or f"exit code {exited.status}"
