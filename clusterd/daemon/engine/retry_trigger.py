"""Retry failed starts early when a network link, IP address or agent file appears.

See docs/explanation/failure-recovery.md. The host is sampled only while a resource has
a failure streak on this node, so a healthy node does no work here.
"""

import asyncio
import contextlib
import socket
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

from clusterd.daemon.engine.full import Engine
from clusterd.host.agent_files import find_agent
from clusterd.host.clock import steady_time
from clusterd.model.agent import AgentName
from clusterd.model.backoff import MAX_PAUSE, paused_starts
from clusterd.model.note import Level, Note
from clusterd.netlink.route import RouteSocket, format_ip
from clusterd.state.command import Backoff

SAMPLE_INTERVAL = 0.5
FIRST_GAP = 2.0
"""Seconds between the first two triggers. The gap doubles up to `MAX_PAUSE`."""


class RetryTrigger:
    """Decides from successive samples of the host when to retry early.

    The growing gap keeps a flapping link from defeating the backoff. Something that
    appears within a gap, or during an attempt, counts later if it is still there.
    """

    def __init__(self) -> None:
        self._known: frozenset[str] | None = None
        self._appeared: frozenset[str] = frozenset()
        self._gap = FIRST_GAP
        self._not_before = 0.0

    def observe(self, present: frozenset[str]) -> None:
        """Record a sample; the first one is the baseline."""
        new = present - (present if self._known is None else self._known)
        self._known, self._appeared = present, (self._appeared | new) & present

    def take(self, now: float) -> list[str]:
        """Return what has appeared, if a retry is allowed now; otherwise nothing."""
        if not self._appeared or now < self._not_before:
            return []
        found, self._appeared = sorted(self._appeared), frozenset()
        self._not_before, self._gap = now + self._gap, min(2 * self._gap, MAX_PAUSE)
        return found


def sample_host(agents: Iterable[AgentName], paths: Sequence[Path]) -> frozenset[str]:
    """Name the links that are up, their addresses and the agent files.

    An agent file that is replaced or made executable gets a new name. Raises OSError.
    """
    with contextlib.closing(RouteSocket()) as kernel:
        links = {e.index: e.name for e in kernel.links() if e.is_operational}
        found = {f"link {name}" for name in links.values()}
        for family in (socket.AF_INET, socket.AF_INET6):
            found |= {
                f"address {format_ip(each.ip)} on {links[each.index]}"
                for each in kernel.addresses(family)
                if each.index in links
            }
    for agent in agents:
        if (file := find_agent(agent, paths)) is not None:
            found.add(f"agent {agent} (ctime {file.stat().st_ctime:.3f})")
    return frozenset(found)


async def trigger_retries(
    engine: Engine, paths: Sequence[Path], log: Callable[[Note], None]
) -> None:
    """Run until cancelled. `paths` is the search path for OCF agents."""
    trigger = RetryTrigger()
    while True:
        await asyncio.sleep(SAMPLE_INTERVAL)
        state, member = engine.state(), engine.local_member()
        node = member.name if member else None
        if not any(e.streak and e.node == node for e in state.status.fail_counts):
            trigger = RetryTrigger()
            await engine.runtime.changed(state.index)
            continue
        agents = {each.agent for each in state.configuration.primitives()}
        with contextlib.suppress(OSError):  # The timed retries do not depend on this.
            trigger.observe(await asyncio.to_thread(sample_host, agents, paths))
        paused = tuple(
            e for e in paused_starts(engine.state().status) if e.node == node
        )
        if paused and (appeared := trigger.take(steady_time())):
            names = ", ".join(each.instance for each in paused)
            text = f"{appeared[-1]} appeared; retrying the failed start of {names} now"
            log(Note(name="retry-trigger", level=Level.INFO, text=text))
            await engine.propose(Backoff(expired=paused))
