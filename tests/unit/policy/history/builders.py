"""Builders for CIBs with operation histories, for the tests of `policy.history`."""

from collections.abc import Iterable, Mapping

from clusterd.model.cib import (
    Block,
    Cib,
    CibClone,
    CibNode,
    CibPrimitive,
    CibResource,
    HistoryOp,
    HistoryResource,
    NodeState,
    Op,
)
from clusterd.policy.history.status import unpack_status
from clusterd.policy.unpack.configuration import unpack_configuration
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

NOW = 10_000
_UNDERSCORED = frozenset({"on_node", "migrate_source", "migrate_target"})


def dashed(names: Mapping[str, str]) -> dict[str, str]:
    """Return the names as history entries spell them: most with dashes."""
    return {
        key if key in _UNDERSCORED else key.replace("_", "-"): text
        for key, text in names.items()
    }


def block(pairs: Mapping[str, str]) -> tuple[Block, ...]:
    """Return a block of these nvpairs."""
    return (Block(pairs=tuple(pairs.items())),)


def primitive(
    name: str,
    *,
    agent: str = "ocf:heartbeat:Dummy",
    params: Mapping[str, str] | None = None,
    ops: Iterable[Mapping[str, str]] = (),
    given: Mapping[str, str] | None = None,
    **meta: str,
) -> CibPrimitive:
    """Return a primitive; underscores in names of meta-attributes are dashes.

    `given`: more of these.
    """
    parts = agent.split(":")
    return CibPrimitive(
        id=name,
        standard=parts[0],
        provider=parts[1] if len(parts) > 2 else "",
        type=parts[-1],
        params=block(params or {}),
        meta=block(dashed({**(given or {}), **meta})),
        operations=tuple(
            Op(id=f"{name}-{number}", attributes=each)
            for number, each in enumerate(ops)
        ),
    )


def clone(child: CibPrimitive, **meta: str) -> CibClone:
    """Return a clone of it, called after it."""
    return CibClone(id=f"{child.id}-clone", child=child, meta=block(dashed(meta)))


def did(
    task: str, rc: int = 0, *, interval: int = 0, call: int = 1, **more: str
) -> HistoryOp:
    """Return an operation of `rsc` that was expected to return 0; a probe: 7."""
    expected = 7 if task == "monitor" and interval == 0 else 0
    attributes = {
        "id": f"rsc_{task}_{interval}",
        "operation": task,
        "interval": str(interval),
        "rc-code": str(rc),
        "op-status": "0" if rc == expected else "4",
        "call-id": str(call),
        "transition-key": f"1:1:{expected}:uuid",
        "last-rc-change": str(NOW - 100 + call),
    }
    return HistoryOp(attributes=attributes | dashed(more))


def history(
    name: str, *operations: HistoryOp, agent: str = "ocf:heartbeat:Dummy", **more: str
) -> HistoryResource:
    """Return one resource's history on a node."""
    standard, provider, kind = agent.split(":")
    attributes = {"class": standard, "provider": provider, "type": kind}
    return HistoryResource(
        id=name, attributes=attributes | dashed(more), operations=operations
    )


def state(
    name: str,
    *resources: HistoryResource,
    transient: Mapping[str, str] | None = None,
    given: Mapping[str, str] | None = None,
    **more: str,
) -> NodeState:
    """Return the state of a healthy member, with the given overrides."""
    attributes = {
        "id": name,
        "uname": name,
        "in_ccm": "true",
        "crmd": "online",
        "join": "member",
        "expected": "member",
    }
    return NodeState(
        attributes=attributes | dict(given or {}) | more,
        transient=block(transient or {}),
        resources=resources,
    )


def configured(
    resources: Iterable[CibResource],
    states: Iterable[NodeState],
    *,
    nodes: Iterable[str] = ("one", "two"),
    quorate: bool = True,
    panic: bool = False,
    **options: str,
) -> World:
    """Return a world whose configuration was read; fencing is on but not at startup."""
    given = {
        "stonith-enabled": "true",
        "have-watchdog": "true",
        "startup-fencing": "false",
    }
    given |= dashed(options)
    cib = Cib(
        attributes={
            "have-quorum": "1" if quorate else "0",
            "no-quorum-panic": "1" if panic else "0",
        },
        options=block(given),
        nodes=tuple(CibNode(id=each, name=each) for each in nodes),
        resources=tuple(resources),
        node_states=tuple(states),
    )
    w = World(cib=cib, now=NOW)
    unpack_configuration(w)
    return w


def read(
    resources: Iterable[CibResource],
    states: Iterable[NodeState],
    *,
    nodes: Iterable[str] = ("one", "two"),
    quorate: bool = True,
    panic: bool = False,
    **options: str,
) -> World:
    """Return a world whose configuration and status were read."""
    w = configured(
        resources, states, nodes=nodes, quorate=quorate, panic=panic, **options
    )
    unpack_status(w)
    return w


def node(w: World, name: str) -> Node:
    """Return the node of that name."""
    found = w.node(name)
    assert found is not None
    return found


def after(*operations: HistoryOp, **meta: str) -> tuple[World, Resource, Node]:
    """Return world, resource and node after these operations of `rsc` on node one."""
    rsc = primitive("rsc", given=meta)
    w = read([rsc], [state("one", history("rsc", *operations)), state("two")])
    return w, w.by_id["rsc"], node(w, "one")
