"""After a boot, find out whether the silent partner of the only voter is serving.

An operator may have put the partner into service while this machine was off. The check
switches nothing: a partner that is on may have the newer data.
"""

from collections.abc import Iterator, Mapping

from clusterd.coordinator.membership import Context
from clusterd.fencing.agent_result import Answer, Power, power
from clusterd.fencing.configuration import read_fencing_config
from clusterd.fencing.device_check import check_calls
from clusterd.fencing.effects import CallAgent
from clusterd.fencing.registry import DeviceRegistry
from clusterd.fencing.traits import AgentTraits
from clusterd.fencing.views import preview_target
from clusterd.model.agent import AgentName
from clusterd.model.fencing import FenceAction
from clusterd.model.isolation import starts_all_without_quorum
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.pair import can_power_off
from clusterd.node.no_quorum.tiebreaker import Tiebreaker, TiebreakerOutput

RETRY_INTERVAL = 5.0


class BootCheck:
    """Asks the tie-breaker or the fence devices until there is proof."""

    def __init__(self, tiebreaker: Tiebreaker, instance: str) -> None:
        self._tiebreaker, self._instance = tiebreaker, instance
        self.traits: Mapping[AgentName, AgentTraits] | None = None
        self._levels: list[set[ResourceName]] = []
        self._running: dict[str, ResourceName] = {}
        self._off: set[ResourceName] = set()
        self._due = float("-inf")

    def proof(self, partner: NodeName, context: Context) -> str:
        """Return why this node may start resources; empty while it must wait."""
        configuration, current = context.state.configuration, context.state.tiebreaker
        if current is not None and current.token == self._tiebreaker.found:
            return "this node's round of the tie-breaker still exists"
        if any(each and each <= self._off for each in self._levels):
            return f"a fence device reports that {partner} is off"
        if starts_all_without_quorum(configuration):
            return "every resource has `on-doubt: start`"
        if configuration.properties.tiebreaker or can_power_off(configuration, partner):
            return ""
        return "there is no tie-breaker or fence device to ask"

    def ask(
        self, partner: NodeName, context: Context
    ) -> Iterator[TiebreakerOutput | CallAgent]:
        """Yield the calls that are due."""
        if context.state.tiebreaker is not None:
            # Unlike a device, it also knows of a partner that has served and is off.
            yield from self._tiebreaker.find_round(context)
            return
        if self.traits is None or context.now < self._due:
            return
        nodes = frozenset(each.name for each in context.state.members)
        setup = read_fencing_config(
            context.state.configuration, self.traits, nodes=nodes
        )
        registry = DeviceRegistry(setup.configure)
        view = preview_target(registry, partner, FenceAction.OFF)
        self._levels = [
            {e.name for e in each.tier.devices if not (e.is_auxiliary or e.unfences)}
            for each in view.chain.tiers
        ]
        prefix = f"boot-{self._instance}-{context.now:.0f}"
        calls = [
            each
            for each in check_calls(registry, view, frozenset({context.node}), prefix)
            if each.instruction.action is FenceAction.STATUS
        ]
        self._running, self._off = {each.run: each.device for each in calls}, set()
        longest = max((each.timeout for each in calls), default=0.0)
        self._due = context.now + longest + RETRY_INTERVAL
        yield from calls

    def on_agent_result(self, run: str, answer: Answer, now: float) -> None:
        """Record the result of a fence agent, if it is that of a check."""
        if (device := self._running.pop(run, None)) is None:
            return
        if power(answer) is Power.OFF:
            self._off.add(device)
        if not self._running:
            self._due = now + RETRY_INTERVAL
