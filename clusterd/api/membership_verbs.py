"""Founding, joining and leaving a cluster, and the tokens that let others in."""

import asyncio

from clusterd.api.arguments import Arguments
from clusterd.api.asked import Asked
from clusterd.api.door import Belonging, Founding, Joining
from clusterd.api.faults import (
    RequestRefused,
    in_cluster,
    no_quorum,
    refused,
    usage,
)
from clusterd.api.homes import refuse_last_home, refuse_lost_quorum
from clusterd.api.protocol import Exit, Fault, Json
from clusterd.model.names import NodeName
from clusterd.state.command import Audit
from clusterd.state.destruction import destroy_refusal
from clusterd.state.formats import FORMAT_2
from clusterd.state.reply import Refused

TOKEN_SECONDS = 3600.0
TOKEN_SECONDS_MAX = 7 * 86_400.0
_POLL_INTERVAL = 0.05


async def init(asked: Asked) -> Json:
    """Found a cluster here."""
    _refuse_member(asked)
    arguments = asked.arguments
    founding = Founding(
        node=_node(arguments),
        cluster=arguments.name("cluster") or "cluster",
        address=arguments.optional_text("address") or "",
        timing=arguments.optional_text("timing") or "",
        author=asked.request.author,
    )
    return _belonging(await asked.confirmed(asked.door.cluster_init(founding)))


async def join(asked: Asked) -> Json:
    """Join the cluster that issued the token."""
    _refuse_member(asked)
    arguments = asked.arguments
    joining = Joining(
        token=arguments.text("token").strip(),
        node=_node(arguments),
        address=arguments.optional_text("address") or "",
        author=asked.request.author,
        is_witness=arguments.flag("witness"),
    )
    return _belonging(await asked.confirmed(asked.door.cluster_join(joining)))


async def leave(asked: Asked) -> Json:
    """Leave for good, unless quorum or the last home of something would be lost.

    A node that was already removed only deletes its local data.
    """
    await _wait_for_election(asked)
    state, live = asked.state(), asked.door.live()
    overrides = asked.arguments.texts("override")
    if "quorum" not in overrides and not live.removal:
        asked.expect_majority()
        refuse_lost_quorum(live)
    is_alone = not live.may_decide
    if "last-home" not in overrides and not is_alone:
        refuse_last_home(frozenset({live.node}), state)
    leaving = asked.door.cluster_leave(asked.request.author, is_alone=is_alone)
    reply = await asked.confirmed(leaving)
    if isinstance(reply, Refused):
        raise refused(reply)
    return {
        "index": reply.index,
        "node": live.node,
        "cluster": state.cluster,
        "alone": is_alone and not live.removal,
    }


async def recover(asked: Asked) -> Json:
    """Go on with this node alone: a majority is gone for good."""
    state, live = asked.state(), asked.door.live()
    others = [each.name for each in state.members if each.name != live.node]
    if live.removal:  # The cluster goes on, so everything would run twice.
        raise no_quorum(live)
    if live.has_quorum:
        text = "a majority is there: nothing is to be recovered"
        raise _unsafe(text, "clusterctl node remove NAME lets a dead node go")
    heard = [each for each in others if live.reaches(each)]
    if heard:
        are = "is" if len(heard) == 1 else "are"
        text = f"{', '.join(heard)} {are} on, and would be left behind"
        raise _unsafe(text, "there first: clusterctl cluster leave --override quorum")
    reply = await asked.confirmed(asked.door.cluster_recover(asked.request.author))
    if isinstance(reply, Refused):
        raise refused(reply)
    return {"index": reply.index, "node": live.node, "removed": [*map(str, others)]}


async def destroy(asked: Asked) -> Json:
    """Destroy the cluster. Requires a quorum, and that all resources are stopped."""
    await _wait_for_election(asked)
    state = asked.state()
    asked.expect_majority()
    refusal = destroy_refusal(state)
    if refusal is not None:
        raise refused(refusal)
    missed = await asked.confirmed(asked.door.cluster_destroy(asked.request.author))
    return {"cluster": state.cluster, "missed": [str(each) for each in missed]}


async def set_secret(asked: Asked) -> Json:
    """Give every member a secret for parameters `secret:NAME`, or take it away."""
    asked.state()
    name = asked.arguments.name("name")
    if name is None:
        raise usage("`name` is missing")
    value = asked.arguments.optional_text("value")
    await _audit(asked, f"secret {'delete' if value is None else 'set'} {name}")
    missed = await asked.confirmed(asked.door.set_secret(name, value))
    return {"name": name, "missed": [str(each) for each in missed]}


async def rotate_keys(asked: Asked) -> Json:
    """Exchange the authority that all certificates come from."""
    state = asked.state()
    await _audit(asked, "CA rotation")
    made = await asked.confirmed(asked.door.rotate_keys())
    return {"fingerprint": made, "users": [each.name for each in state.users]}


async def token(asked: Asked) -> Json:
    """Make a token for one machine."""
    asked.state()
    asked.expect_majority()
    valid_for = asked.arguments.number("valid_for") or TOKEN_SECONDS
    if not 0 < valid_for <= TOKEN_SECONDS_MAX:
        raise usage("a token is valid for at most 7 days")
    made = await asked.confirmed(asked.door.token(valid_for, asked.request.author))
    return {"token": made.text, "expires_wall": made.expires_wall}


async def _audit(asked: Asked, action: str) -> None:
    """Require a quorum for an operation outside the log, and record it in the log.

    Older daemons cannot read the entry, so before format 2 only journals record it.
    """
    await _wait_for_election(asked)
    asked.expect_majority()
    if asked.state().format >= FORMAT_2:
        node, wall = asked.door.live().node, asked.door.now_wall()
        author = asked.request.author
        await asked.commit(Audit(action=action, node=node, author=author, wall=wall))


async def _wait_for_election(asked: Asked) -> None:
    """Wait until this node either knows a leader or knows that it has no quorum.

    Just after its start a node counts all voters as reachable. That is harmless for a
    proposal, but not for an operation that takes effect without a commit.
    """

    async def wait() -> None:
        while (live := asked.door.live()).may_decide and not live.has_quorum:  # noqa: ASYNC110
            await asyncio.sleep(_POLL_INTERVAL)

    await asked.within(wait(), "no coordinator was elected")


def _refuse_member(asked: Asked) -> None:
    state = asked.door.state()
    if state.cluster:
        raise in_cluster(state.cluster)


def _unsafe(text: str, hint: str) -> RequestRefused:
    fault = Fault(code="E-NOT-SAFE", text=text, hint=hint, exit=Exit.NOT_SAFE)
    return RequestRefused(fault)


def _node(arguments: Arguments) -> NodeName | None:
    name = arguments.name("name")
    return None if name is None else NodeName(name)


def _belonging(belonging: Belonging) -> Json:
    return {
        "cluster": belonging.cluster,
        "node": belonging.node,
        "fingerprint": belonging.fingerprint,
        "members": [str(each) for each in belonging.members],
    }
