"""Change secrets atomically (log format 3), and compare them between the members.

A value is staged on the full members, and takes effect when the log names its stamp. If
that commit fails, no member uses it; of concurrent changes, the last in the log wins.
"""

import asyncio
import contextlib
import secrets
from collections.abc import Collection

from clusterd.api.context import RequestContext
from clusterd.api.errors import RequestRefusedError
from clusterd.api.peers import ask
from clusterd.api.responses import ListedSecretDocument
from clusterd.model.names import NodeName
from clusterd.model.secret_use import nodes_by_value, secret_users
from clusterd.state.command import SetSecret
from clusterd.wire.peer_calls import (
    AWAIT_SECRETS,
    FETCH_SECRET,
    SECRET_DIGESTS,
    STAGE_SECRET,
    Secret,
    SecretsQuery,
)

INSTALL_TIMEOUT = 2.0


def secret_holders(context: RequestContext) -> list[NodeName]:
    """Return the members that store all secrets."""
    return [e.name for e in context.state().full_members if not e.is_witness]


async def commit_secret(
    context: RequestContext, name: str, value: str | None
) -> tuple[NodeName, ...]:
    """Commit a new revision; return the members that have not confirmed it."""
    context.require_quorum()
    backend, stamp, missed = context.backend, "", set[NodeName]()
    nodes = {each.name for each in context.state().full_members}
    repeats = None
    if value is not None:
        repeats = await repeated_stamp(context, name, value)
        stamp, missed = await context.await_change(stage_secret(context, value))
        nodes = set(secret_holders(context)) - missed
    command = SetSecret(
        name=name,
        stamp=stamp,
        node=backend.live().node,
        author=context.request.author,
        wall=backend.now_wall(),
        repeats=repeats,
    )
    index = (await context.commit(command)).index
    return tuple(sorted(missed | await await_secrets(context, index, nodes)))


async def stage_secret(
    context: RequestContext, value: str
) -> tuple[str, set[NodeName]]:
    """Return the stamp of a new value, and the members that missed it.

    Raises OSError, before any other node is asked, if this node cannot store it.
    """
    backend, staged = context.backend, Secret(name=secrets.token_hex(16), value=value)
    own = backend.live().node
    await ask(backend, STAGE_SECRET, own, staged)
    others = {each: staged for each in secret_holders(context) if each != own}
    return staged.name, set((await backend.gather(STAGE_SECRET, others)).failures)


async def repeated_stamp(context: RequestContext, name: str, value: str) -> str | None:
    """Return the secret's stamp ("" if it has none) if `value` is its current value."""
    backend, current = context.backend, context.state().secrets.get(name)
    if current is None:
        with contextlib.suppress(RequestRefusedError):  # An unreadable file.
            if (await backend.backup_support().read_secrets()).get(name) == value:
                return ""
        return None
    found = await ask(backend, FETCH_SECRET, backend.live().node, current.stamp)
    return current.stamp if isinstance(found, Secret) and found.value == value else None


def install_query(context: RequestContext, index: int = 0) -> SecretsQuery:
    """Return a query that leaves the request half of its remaining time."""
    left = context.deadline - asyncio.get_running_loop().time()
    return SecretsQuery(index=index, seconds=max(0.0, min(INSTALL_TIMEOUT, left / 2)))


async def await_secrets(
    context: RequestContext, index: int, nodes: Collection[NodeName]
) -> set[NodeName]:
    """Wait until `nodes` have the revisions committed at `index`; return the others."""
    queries = dict.fromkeys(nodes, install_query(context, index))
    found = await context.backend.gather(AWAIT_SECRETS, queries)
    return {node for node, behind in found.by_node.items() if behind != ()}


async def compare_secrets(context: RequestContext) -> list[ListedSecretDocument]:
    """Describe each secret that is stored or used, by the files of all members."""
    queries = dict.fromkeys(secret_holders(context), secrets.token_hex(16))
    found = await context.await_read(
        context.backend.gather(SECRET_DIGESTS, queries),
        "the nodes did not report their secrets",
    )
    state, digests = context.state(), found.results
    users = secret_users(state.configuration)
    revisions = {name: each.index for name, each in state.secrets.items() if each.stamp}
    return [
        {
            "name": name,
            "revision": revisions.get(name),
            "used_by": sorted(users.get(name, ())),
            "nodes": nodes_by_value(digests, name),
            "missing": sorted(node for node, own in digests.items() if name not in own),
            "unknown": sorted(found.failures),
        }
        for name in sorted({*users, *revisions}.union(*digests.values()))
    ]


async def adopt_secrets(context: RequestContext) -> None:
    """Give a revision to each secret in use that lacks one, and is equal everywhere."""
    state = context.state()
    if not (names := secret_users(state.configuration).keys() - state.secrets.keys()):
        return
    for each in await compare_secrets(context):
        is_equal = len(each["nodes"]) == 1 and not each["missing"] + each["unknown"]
        if each["name"] in names and is_equal:
            values = await context.backend.backup_support().read_secrets()
            await commit_secret(context, each["name"], values[each["name"]])
