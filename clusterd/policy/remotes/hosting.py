"""List the resources that the scheduler must consider on a remote member."""

from clusterd.model.configuration import Configuration
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.remote_placement import RemotePlacement
from clusterd.model.status import Status
from clusterd.policy.live.fencing import is_surely_stopped


class Hosting:
    """The top-level resources that may run on each remote member, or still do."""

    def __init__(self, configuration: Configuration, status: Status) -> None:
        self._configuration = configuration
        self._status = status
        self.selected = RemotePlacement(configuration, status).resources_on

    def hosted(self, node: NodeName) -> frozenset[ResourceName]:
        """Return the selected resources, and those that may still be active.

        A removed primitive is listed under its own name, if it was exclusive: its
        successor on another node has to wait for its stop.
        """
        found = self.selected(node)
        for history in self._status.histories_on(node):
            name = history_name(history.instance)
            top = self._configuration.top_of(name)
            if top is not None:
                name = top.name
            elif history.started is None or not history.started.exclusive:
                continue
            if name not in found and not is_surely_stopped(history):
                found |= {name}
        return found
