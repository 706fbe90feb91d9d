"""Shorten the recovery of a resource whose processes have exited and whose agent hangs.

`pgsqlms` waits without end for a server that has died during crash recovery. Each
notification, the demote and both stops would use up its timeout before the failover.
"""

from dataclasses import replace

from clusterd.executor.inputs import AgentExited
from clusterd.executor.job import Job
from clusterd.model.names import InstanceName, ResourceName, history_name


class HungAgents:
    """The resources whose monitor and every later call timed out without a process."""

    def __init__(self) -> None:
        self._monitor_timeouts: dict[ResourceName, float] = {}

    def record_exit(self, job: Job, exited: AgentExited) -> None:
        """Note how a call has ended. A response or a process restores the timeouts."""
        operation = job.operation
        if not exited.is_resource_gone:
            self.forget(operation.instance)
        elif operation.operation == "monitor":
            self._monitor_timeouts[history_name(operation.instance)] = operation.timeout

    def forget(self, instance: InstanceName) -> None:
        """Restore the configured timeouts of a resource."""
        self._monitor_timeouts.pop(history_name(instance), None)

    def limit_timeout(self, job: Job) -> Job:
        """Return the job with at most the monitor's timeout, if its agent hangs.

        The first stop keeps its own: it may end what the node cannot see, and its
        failure may fence the node. So may that of an operation with `on-fail`.
        """
        operation = job.operation
        limit = self._monitor_timeouts.get(history_name(operation.instance))
        is_dispensable = bool(job.forced_by) or (
            operation.operation in ("notify", "demote")
            and "on_fail" not in operation.meta
        )
        if limit is None or limit >= operation.timeout or not is_dispensable:
            return job
        return replace(job, operation=replace(operation, timeout=limit))
