"""Random edits of a CIB's status section.

Each returns a description of the edit, or "" if there was nothing to edit.
"""

from copy import deepcopy
from random import Random
from xml.etree.ElementTree import Element, SubElement

_PRESENCES = {
    "is lost": ("false", "offline", "down", "member"),
    "is off": ("false", "offline", "down", "down"),
    "has no manager": ("true", "offline", "member", "member"),
    "is joining": ("true", "online", "pending", "member"),
    "rejoins": ("true", "online", "down", "member"),
    "is refused": ("true", "online", "banned", "member"),
    "is not expected": ("true", "online", "member", "down"),
    "is there": ("true", "online", "member", "member"),
}
"""What happens to a node: in_ccm, crmd, join, expected."""
_ATTRIBUTES = (
    *(("standby", "on"), ("maintenance", "true"), ("shutdown", "1500000000")),
    *(("terminate", "true"), ("#health-one", "red"), ("#health-two", "yellow")),
    ("resource-discovery-enabled", "false"),
)
_CODES = ("0", "1", "2", "3", "4", "5", "6", "7", "8", "9", "190", "191")


def node_changes(root: Element, rng: Random) -> str:
    """Change a cluster node's membership."""
    states = [s for s in _states(root) if s.get("remote_node") is None]
    if not states:
        return ""
    state = rng.choice(states)
    what = rng.choice(list(_PRESENCES))
    names = ("in_ccm", "crmd", "join", "expected")
    state.attrib.update(zip(names, _PRESENCES[what], strict=True))
    return f"{state.get('uname')} {what}"


def node_attribute(root: Element, rng: Random) -> str:
    """Set an attribute that means something to the scheduler."""
    return _set_transient(root, rng, *rng.choice(_ATTRIBUTES))


def promotion_score(root: Element, rng: Random) -> str:
    """Set a promotion score."""
    name = _primitive(root, rng)
    score = rng.choice(("5", "10", "100", "-1", "0", "INFINITY", "-INFINITY"))
    return _set_transient(root, rng, f"master-{name}", score) if name else ""


def failures(root: Element, rng: Random) -> str:
    """Set a fail count."""
    name = _primitive(root, rng)
    operation = rng.choice(("start_0", "monitor_10000", "stop_0"))
    count = rng.choice(("1", "3", "INFINITY"))
    if not name:
        return ""
    return _set_transient(root, rng, f"fail-count-{name}#{operation}", count)


def result(root: Element, rng: Random) -> str:
    """Change an operation's result, or make it pending."""
    operations = list(root.iter("lrm_rsc_op"))
    if not operations:
        return ""
    operation = rng.choice(operations)
    key = operation.get("transition-key") or "1:1:0:nobody"
    code, status = rng.choice(_CODES), "4"
    match rng.randrange(6):
        case 0:
            code, status = "193", "-1"
            operation.set("call-id", "-1")
        case 1:
            code, status = "1", "2"
        case _ if [code] == key.split(":")[2:3]:
            status = "0"
        case _:
            pass
    operation.attrib |= {"rc-code": code, "op-status": status}
    operation.set("transition-magic", f"{status}:{code};{key}")
    return f"{operation.get('id')}: status {status}, exit code {code}"


def forgotten(root: Element, rng: Random) -> str:
    """Delete an operation or a resource from a node's history."""
    tag = rng.choice(("lrm_resource", "lrm_resources"))
    parents = [each for each in root.iter(tag) if len(each)]
    if not parents:
        return ""
    parent = rng.choice(parents)
    gone = rng.choice(list(parent))
    parent.remove(gone)
    return f"forgot {gone.get('id')}"


def seen_twice(root: Element, rng: Random) -> str:
    """Copy a resource's history to another node."""
    homes = [each for each in root.iter("lrm_resources") if len(each)]
    others = list(root.iter("lrm_resources"))
    if not homes or len(others) < 2:
        return ""
    home = rng.choice(homes)
    there = rng.choice([each for each in others if each is not home])
    seen = rng.choice(list(home))
    for known in there.findall("lrm_resource"):
        if known.get("id") == seen.get("id"):
            there.remove(known)
    there.append(deepcopy(seen))
    return f"{seen.get('id')} is seen twice"


def ticket(root: Element, rng: Random) -> str:
    """Grant, revoke or suspend a ticket."""
    names = sorted({each.get("ticket", "") for each in root.iter("rsc_ticket")})
    status = root.find("status")
    if not names or status is None:
        return ""
    name = rng.choice(names)
    tickets = status.find("tickets")
    if tickets is None:
        tickets = Element("tickets")
        status.insert(0, tickets)
    for known in tickets.findall("ticket_state"):
        if known.get("id") == name:
            tickets.remove(known)
    granted, standby = rng.choice(
        (("true", "false"), ("false", "false"), ("true",) * 2)
    )
    attributes = {"id": name, "granted": granted, "standby": standby}
    SubElement(tickets, "ticket_state", attributes)
    return f"ticket {name}: granted {granted}, standby {standby}"


def _states(root: Element) -> list[Element]:
    return root.findall("status/node_state")


def _primitive(root: Element, rng: Random) -> str:
    names = [
        e.get("id", "") for e in root.findall("configuration/resources//primitive")
    ]
    return rng.choice(names) if names else ""


def _set_transient(root: Element, rng: Random, name: str, value: str) -> str:
    states = _states(root)
    if not states:
        return ""
    state = rng.choice(states)
    mine = state.get("id") or ""
    attributes = state.find("transient_attributes")
    if attributes is None:
        attributes = SubElement(state, "transient_attributes", {"id": mine})
    block = attributes.find("instance_attributes")
    if block is None:
        named = {"id": f"edit-{mine}"}
        block = SubElement(attributes, "instance_attributes", named)
    for pair in block.findall("nvpair"):
        if pair.get("name") == name:
            block.remove(pair)
    named = {"id": f"edit-{mine}-{name}", "name": name, "value": value}
    SubElement(block, "nvpair", named)
    return f"{name}={value} on {state.get('uname') or mine}"
