"""On the coordinator, compare the members' secret files and report those that differ.

Revisions keep the files equal, but a secret may have been set before the upgrade that
introduced them, or written by hand.
"""

import asyncio
import contextlib
import secrets

from clusterd.daemon.engine.secret_keeper import INSTALL_TIMEOUT, KeeperEngine
from clusterd.host.clock import wall_time
from clusterd.model.format_changes import SECRET_COMPARISON_FORMAT
from clusterd.model.membership import MemberState
from clusterd.model.secret_use import nodes_by_value, secret_users
from clusterd.state.command import SetAttributes
from clusterd.state.replicated import Replicated
from clusterd.views.secrets import difference_report
from clusterd.wire.peer_calls import SECRET_DIGESTS

COMPARE_INTERVAL = 60.0
"""Seconds after which a change of a file is noticed."""


async def compare_secrets(engine: KeeperEngine) -> None:
    """Keep this node's report current, until the task is cancelled."""
    node, previous = engine.identity.name, None
    while True:
        state = engine.state()
        found = await _differences(engine, state)
        change = difference_report(engine.state(), node, found)
        # A new revision makes the files differ for a moment.
        if change and engine.has_leader() and (not found or found == previous):
            command = SetAttributes(changes=(change,), wall=wall_time())
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(engine.propose(command), INSTALL_TIMEOUT)
        previous, pause = (
            found,
            INSTALL_TIMEOUT if found or change else COMPARE_INTERVAL,
        )
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(pause):
                while _has_same_inputs(engine.state(), state):
                    await engine.runtime.next_change()


def _has_same_inputs(one: Replicated, other: Replicated) -> bool:
    return (
        one.secrets is other.secrets
        and (one.version, one.format) == (other.version, other.format)
        and (one.coordinator, one.full_members)
        == (other.coordinator, other.full_members)
    )


async def _differences(engine: KeeperEngine, state: Replicated) -> dict[str, list[str]]:
    """Return, by secret in use, the nodes that lack its most common value."""
    if (
        state.coordinator != engine.identity.name
        or state.format < SECRET_COMPARISON_FORMAT
    ):
        return {}
    if not (used := secret_users(state.configuration)):
        return {}
    nodes = (
        each.name
        for each in state.full_members
        if each.state is MemberState.ONLINE and not each.is_witness
    )
    queries = dict.fromkeys(nodes, secrets.token_hex(16))
    digests = (await engine.calls.gather(SECRET_DIGESTS, queries)).results
    return {
        name: [node for group in groups[1:] for node in group]
        for name in used
        if len(groups := nodes_by_value(digests, name)) > 1
    }
