"""Generate large CIBs with a full operation history, for benchmarks.

A fifth of the resources are clone instances (one per node), three fifths are in groups
of three, and a fifth are standalone. Every node has history for every resource: a start
and a monitor where it runs, and a probe elsewhere.
"""

import hashlib
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum
from xml.etree import ElementTree as ET
from xml.etree.ElementTree import Element, SubElement


class Scenario(Enum):
    """The cluster situation to schedule."""

    COLD = "cold start"
    LOST = "one node lost"
    QUIET = "nothing to do"


def _digest(parameters: str) -> str:
    text = f" <parameters{parameters}/>\n".encode()
    return hashlib.md5(text, usedforsecurity=False).hexdigest()


ONCE = _digest("")
RECURRING = _digest(' CRM_meta_timeout="20000"')


@dataclass(frozen=True, slots=True)
class Placement:
    """A primitive's name and the indices of the nodes it runs on."""

    name: str
    nodes: frozenset[int]


def load(nodes: int, resources: int, scenario: Scenario) -> bytes:
    """Return the CIB of a cluster of this size. The output is deterministic."""
    cib = Element(
        "cib",
        {
            "crm_feature_set": "3.16.1",
            "validate-with": "pacemaker-3.7",
            "admin_epoch": "0",
            "epoch": "1",
            "num_updates": "0",
            "have-quorum": "1",
            "dc-uuid": "1",
        },
    )
    parts = SubElement(cib, "configuration")
    _options(SubElement(parts, "crm_config"))
    names = SubElement(parts, "nodes")
    for index in range(nodes):
        SubElement(names, "node", {"id": str(index + 1), "uname": f"node{index}"})
    placements = list(_resources(SubElement(parts, "resources"), nodes, resources))
    SubElement(parts, "constraints")
    defaults = SubElement(parts, "rsc_defaults")
    _pairs(defaults, "meta_attributes", "defaults", {"resource-stickiness": "100"})
    _status(SubElement(cib, "status"), nodes, placements, scenario)
    return ET.tostring(cib)


def _pairs(parent: Element, tag: str, name: str, values: dict[str, str]) -> None:
    block = SubElement(parent, tag, {"id": name})
    for key, value in values.items():
        pair = {"id": f"{name}-{key}", "name": key, "value": value}
        SubElement(block, "nvpair", pair)


def _options(config: Element) -> None:
    options = {"stonith-enabled": "true", "have-watchdog": "true"}
    _pairs(config, "cluster_property_set", "cib-bootstrap-options", options)


def _resources(parent: Element, nodes: int, resources: int) -> Iterator[Placement]:
    everywhere = frozenset(range(nodes))
    clones = max(1, resources // 5 // nodes)
    for number in range(clones):
        clone = SubElement(parent, "clone", {"id": f"clone{number}"})
        yield _primitive(clone, f"copy{number}", everywhere)
    groups = max(1, resources // 5)
    for number in range(groups):
        group = SubElement(parent, "group", {"id": f"group{number}"})
        for place in range(3):
            placement = frozenset({number % nodes})
            yield _primitive(group, f"member{number}-{place}", placement)
    for number in range(max(1, resources // 5)):
        yield _primitive(parent, f"single{number}", frozenset({number % nodes}))


def _primitive(parent: Element, name: str, nodes: frozenset[int]) -> Placement:
    agent = {"class": "ocf", "provider": "heartbeat", "type": "Dummy"}
    element = SubElement(parent, "primitive", {"id": name} | agent)
    operations = SubElement(element, "operations")
    monitor = {"id": f"{name}-monitor", "name": "monitor", "interval": "10s"}
    SubElement(operations, "op", monitor)
    return Placement(name, nodes)


def _status(
    status: Element, nodes: int, placements: list[Placement], scenario: Scenario
) -> None:
    for index in range(nodes):
        lost = scenario is Scenario.LOST and index == 0
        state = SubElement(
            status,
            "node_state",
            {
                "id": str(index + 1),
                "uname": f"node{index}",
                "in_ccm": "false" if lost else "true",
                "crmd": "offline" if lost else "online",
                "join": "down" if lost else "member",
                "expected": "member",
            },
        )
        lrm = SubElement(state, "lrm", {"id": str(index + 1)})
        known = SubElement(lrm, "lrm_resources")
        if scenario is Scenario.COLD:
            continue
        for placement in placements:
            _history(known, placement, runs=index in placement.nodes)


def _history(parent: Element, placement: Placement, *, runs: bool) -> None:
    agent = {"class": "ocf", "provider": "heartbeat", "type": "Dummy"}
    entry = SubElement(parent, "lrm_resource", {"id": placement.name} | agent)
    if not runs:
        _operation(entry, placement.name, "monitor", call=1, code=7, interval=0)
        return
    _operation(entry, placement.name, "start", call=2, code=0, interval=0)
    _operation(entry, placement.name, "monitor", call=3, code=0, interval=10_000)


def _operation(
    entry: Element, name: str, task: str, *, call: int, code: int, interval: int
) -> None:
    key = f"{call}:1:{code}:00000000-0000-0000-0000-000000000000"
    SubElement(
        entry,
        "lrm_rsc_op",
        {
            "id": f"{name}_{'last' if not interval else task}_{interval}",
            "operation_key": f"{name}_{task}_{interval}",
            "operation": task,
            "interval": str(interval),
            "crm_feature_set": "3.16.1",
            "transition-key": key,
            "transition-magic": f"0:{code};{key}",
            "call-id": str(call),
            "rc-code": str(code),
            "op-status": "0",
            "last-rc-change": "1700000000",
            "op-digest": RECURRING if interval else ONCE,
        },
    )
