"""List the resources that the scheduler must consider on a remote member."""

from collections import Counter
from collections.abc import Iterable

from clusterd.model.activity import may_be_active
from clusterd.model.configuration import Configuration
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.remote_placement import RemotePlacement
from clusterd.model.status import Status
from clusterd.policy.remotes.independence import dependencies_of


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
            if name not in found and may_be_active(history):
                found |= {name}
        return found


def coupling_resources(
    configuration: Configuration, status: Status, remotes: Iterable[NodeName]
) -> Counter[ResourceName]:
    """Count the remote members that each resource keeps from being planned apart."""
    selected = RemotePlacement(configuration, status).resources_on
    independent = dependencies_of(configuration).independent
    return Counter(top for node in remotes for top in selected(node) - independent)
