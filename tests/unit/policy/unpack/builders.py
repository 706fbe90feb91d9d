"""Builders for working sets from CIB fragments, for the tests of `policy.unpack`."""

from datetime import datetime

from clusterd.policy.unpack.configuration import (
    unpack_configuration,
    unpack_constraints,
)
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World
from tests.cibs import read_cib

NOW = datetime.fromisoformat("2024-02-29T12:00:00+00:00").timestamp()
TWO_NODES = '<node id="1" uname="n1"/><node id="2" uname="n2"/>'
DUMMY = 'class="ocf" provider="pacemaker" type="Dummy"'


def unpacked(
    resources: str = "",
    *,
    constraints: str = "",
    options: dict[str, str] | None = None,
    nodes: str = TWO_NODES,
    extra: str = "",
    status: str = "",
) -> World:
    """Return the world before its status was read.

    `extra`: further sections of the configuration. `constraints` are not read yet.
    """
    pairs = "".join(
        f'<nvpair id="o-{name}" name="{name}" value="{value}"/>'
        for name, value in (options or {}).items()
    )
    text = f"""<cib validate-with="pacemaker-3.9" have-quorum="1" dc-uuid="1">
      <configuration>
        <crm_config>
          <cluster_property_set id="cib-bootstrap-options">
            {pairs}
          </cluster_property_set>
        </crm_config>
        <nodes>{nodes}</nodes>
        <resources>{resources}</resources>
        <constraints>{constraints}</constraints>
        {extra}
      </configuration>
      <status>{status}</status>
    </cib>"""
    w = World(cib=read_cib(text.encode()), now=NOW)
    unpack_configuration(w)
    return w


def constrained(
    resources: str,
    constraints: str,
    *,
    options: dict[str, str] | None = None,
    nodes: str = TWO_NODES,
    extra: str = "",
) -> World:
    """Return the world with its constraints read."""
    w = unpacked(
        resources, constraints=constraints, options=options, nodes=nodes, extra=extra
    )
    unpack_constraints(w)
    return w


def primitive(name: str, inside: str = "", *, agent: str = DUMMY) -> str:
    """Return a `<primitive>`."""
    return f'<primitive id="{name}" {agent}>{inside}</primitive>'


def meta(owner: str, **values: str) -> str:
    """Return meta-attributes; `_` in names stands for `-`."""
    return _block("meta_attributes", owner, values)


def params(owner: str, **values: str) -> str:
    """Return instance attributes; `_` in names stays."""
    pairs = "".join(
        f'<nvpair id="{owner}-p-{name}" name="{name}" value="{value}"/>'
        for name, value in values.items()
    )
    return f'<instance_attributes id="{owner}-p">{pairs}</instance_attributes>'


def scores(w: World, resource: str) -> dict[str, int]:
    """Return a resource's table by names of nodes."""
    table = w.by_id[resource].table
    return {node.name: score for node, score in table.scores.items()}


def node(w: World, name: str) -> Node:
    """Return a node that exists."""
    found = w.node(name)
    assert found is not None
    return found


def ids(resources: list[Resource]) -> list[str]:
    """Return the ids."""
    return [resource.id for resource in resources]


def _block(tag: str, owner: str, values: dict[str, str]) -> str:
    pairs = "".join(
        f'<nvpair id="{owner}-m-{name}" name="{name.replace("_", "-")}"'
        f' value="{value}"/>'
        for name, value in values.items()
    )
    return f'<{tag} id="{owner}-m">{pairs}</{tag}>'
