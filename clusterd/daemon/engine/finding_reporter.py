"""Keep this node's findings about its host in the log (see `state.findings`)."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress

from clusterd.host.clock import wall_time
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.state.command import Command, SetAttributes
from clusterd.state.findings import Finding, findings_by_source, findings_change
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Reply

CHECK_INTERVAL = 3.0
"""Seconds between comparisons with the log, which drops findings with a session."""
_COMMIT_TIMEOUT = 5.0


class FindingReporter:
    """Collects the findings of each source, and proposes only those that changed."""

    def __init__(
        self,
        node: NodeName,
        state: Callable[[], Replicated],
        propose: Callable[[Command], Awaitable[Reply]],
        log: Callable[[Note], None],
    ) -> None:
        self._node = node
        self._state = state
        self._propose = propose
        self._log = log
        self._by_source: dict[str, frozenset[Finding]] = {}
        self._has_changed = asyncio.Event()

    @property
    def current(self) -> tuple[Finding, ...]:
        """The findings of all sources; the log's, until a source has reported."""
        known = {**findings_by_source(self._state(), self._node), **self._by_source}
        return tuple(each for found in known.values() for each in found)

    def has(self, source: str) -> bool:
        """Tell whether `source` has reported; until then, the log's findings stand."""
        return source in self._by_source

    def report(self, source: str, found: Iterable[Finding]) -> None:
        """Replace the findings of `source` with those of its latest observation."""
        new, old = frozenset(found), self._by_source.get(source)
        if new == old:
            return
        self._by_source[source] = new
        self._has_changed.set()
        for each in sorted(new.difference(old or ())):
            text = ": ".join(filter(None, (each.text, each.cause)))
            self._log(Note(name=each.kind, level=Level.WARNING, text=text))

    async def run(self) -> None:
        """Propose what the log lacks, until the task is cancelled."""
        while True:
            self._has_changed.clear()
            with suppress(TimeoutError):
                await asyncio.wait_for(self._commit(), _COMMIT_TIMEOUT)
            with suppress(TimeoutError):
                async with asyncio.timeout(CHECK_INTERVAL):
                    await self._has_changed.wait()

    async def _commit(self) -> None:
        state = self._state()
        own = state.member(self._node)
        if own is None or own.state is not MemberState.ONLINE:
            return
        changes = tuple(
            change
            for source, found in self._by_source.items()
            if (change := findings_change(state, self._node, source, found))
        )
        if changes:
            await self._propose(SetAttributes(changes=changes, wall=wall_time()))
