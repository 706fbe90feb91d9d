"""Decide when the runner may remove the runtime files of a deleted resource."""

from clusterd.executor.effects import Unwatch
from clusterd.model.activity import may_be_active, proves_stopped
from clusterd.model.configuration import Configuration
from clusterd.model.names import InstanceName, NodeName, ResourceName, history_name
from clusterd.model.result import OperationResult
from clusterd.state.replicated import Replicated


class DeletedResources:
    """Tracks the resources that are stopped on this node, until they are deleted.

    Only the agent calls of this daemon count as proof. The state alone does not: while
    it catches up, it can lack a resource that was created again and is running.
    """

    def __init__(self, node: NodeName) -> None:
        self._node = node
        self._instances: dict[ResourceName, set[InstanceName]] = {}
        """The names under which each resource's agent was called."""
        self._stopped: set[ResourceName] = set()
        self._unchecked: set[ResourceName] = set()
        """The stopped resources that are not known to be in `_configuration`."""
        self._configuration: Configuration | None = None

    def on_run(self, instance: InstanceName, action: str) -> None:
        """Record an agent call."""
        name = history_name(instance)
        self._instances.setdefault(name, set()).add(instance)
        if action not in ("monitor", "notify"):
            self._stopped.discard(name)

    def on_result(self, result: OperationResult) -> None:
        """Record whether a result shows its resource to be stopped."""
        name = history_name(result.instance)
        if proves_stopped(result):
            self._stopped.add(name)
            self._unchecked.add(name)
        elif result.operation != "notify":
            self._stopped.discard(name)

    def take(self, state: Replicated) -> list[Unwatch]:
        """Return, once each, the requests for the instances that are gone."""
        if state.configuration is not self._configuration:
            self._configuration = state.configuration
            self._unchecked = set(self._stopped)
        self._unchecked = {
            name
            for name in self._unchecked
            if name in self._stopped and state.configuration.top_of(name) is None
        }
        gone = {name for name in self._unchecked if not self._is_in_use(state, name)}
        if not gone:
            return []
        self._stopped -= gone
        others = {each.name for each in state.configuration.primitives()}
        others |= self._instances.keys() - gone
        requests: list[Unwatch] = []
        for name in sorted(gone):
            spared = tuple(sorted(e for e in others if _may_share_files(name, e)))
            requests += (
                Unwatch(instance=each, is_deleted=True, spared=spared)
                for each in sorted(self._instances.pop(name, ()))
            )
        return requests

    def _is_in_use(self, state: Replicated, name: ResourceName) -> bool:
        history = state.status.of(self._node, name)
        return history is not None and (bool(history.pending) or may_be_active(history))


def _may_share_files(one: str, other: str) -> bool:
    """Tell whether a file name can match both `ONE.*` and `OTHER.*`."""
    return one.startswith(f"{other}.") or other.startswith(f"{one}.")
