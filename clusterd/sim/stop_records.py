"""Simulate in memory the files that tell a node how to stop its resources unaided.

A node uses these records after its lease, the right to run resources, has expired.
"""

from collections.abc import Iterable

from clusterd.executor.effects import RunAgent
from clusterd.executor.inputs import AgentExited
from clusterd.host.runner_protocol import Exited, Run
from clusterd.host.stop_records import StopRecord, StopRecords
from clusterd.runner.stop_recorder import after_run, before_run


class MemoryStopRecords(StopRecords):
    """The records of one machine, without a directory."""

    def __init__(self) -> None:
        self._records: dict[str, tuple[int, StopRecord]] = {}
        self._writes = 0

    def before_run(self, request: RunAgent) -> None:
        """Update the records before an agent begins."""
        before_run(self, _to_run(request))

    def after_run(self, request: RunAgent, result: AgentExited) -> None:
        """Update the records after an agent has ended."""
        after_run(self, _to_run(request), Exited(run=request.run, status=result.status))

    def write(self, record: StopRecord) -> None:
        """Create or replace a record."""
        self._writes += 1
        self._records[_key(record.instance)] = (self._writes, record)

    def read(self, name: str) -> StopRecord | None:
        """Return the record of a resource or instance."""
        found = self._records.get(_key(name))
        return None if found is None else found[1]

    def remove(self, name: str) -> None:
        """Remove the record of a resource or instance, if there is one."""
        self._records.pop(_key(name), None)

    def versions(self, names: Iterable[str]) -> dict[str, int]:
        """Return, for those with a record, a number that changes when it is written."""
        records = self._records
        return {name: records[_key(name)][0] for name in names if _key(name) in records}


def _key(name: str) -> str:
    return name.partition(":")[0]


def _to_run(request: RunAgent) -> Run:
    return Run(
        run=request.run,
        argv=(request.agent, request.action),
        instance=request.instance,
        environment=request.environment,
        leased=request.leased,
        inspect=request.inspect,
    )
