"""A deliberate bug in the verification of a fencing, to test the simulator."""

from dataclasses import replace

from clusterd.fencing.traits import AgentTraits
from clusterd.node.effects import Effect
from clusterd.node.inputs import FenceAgentsDescribed, Input
from clusterd.node.machine import NodeMachine


class SkipsPowerStatus(NodeMachine):
    """The fencer trusts an agent's exit code, and never calls `status`."""

    def handle(self, event: Input, now: float, wall: float) -> list[Effect]:
        """Remove `status` from the capabilities of each fence agent."""
        if isinstance(event, FenceAgentsDescribed):
            blind = AgentTraits(actions=AgentTraits().actions - {"status"})
            devices = self.state.configuration.devices
            event = replace(event, traits={each.agent: blind for each in devices})
        return super().handle(event, now, wall)
