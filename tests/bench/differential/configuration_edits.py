"""Random edits of a CIB's configuration section.

Each returns a description of the edit, or "" if there was nothing to edit.
"""

from random import Random
from xml.etree.ElementTree import Element, SubElement

from tests.bench.differential.legacy_cib import set_option

_OPTIONS = {
    "no-quorum-policy": ("stop", "freeze", "ignore", "demote", "suicide"),
    "symmetric-cluster": ("true", "false"),
    "stonith-enabled": ("true", "false"),
    "stonith-action": ("off", "reboot"),
    "have-watchdog": ("true",),
    "startup-fencing": ("false", "true"),
    "priority-fencing-delay": ("10s",),
    "stop-all-resources": ("true",),
    "stop-orphan-resources": ("false",),
    "stop-orphan-actions": ("false",),
    "maintenance-mode": ("true",),
    "enable-startup-probes": ("false",),
    "shutdown-lock": ("true",),
    "placement-strategy": ("utilization", "minimal", "balanced", "default"),
    "node-health-strategy": ("migrate-on-red", "only-green", "progressive"),
    "concurrent-fencing": ("true", "false"),
    "start-failure-is-fatal": ("false",),
}
_META = {
    "target-role": ("Stopped", "Started", "Unpromoted", "Promoted"),
    "is-managed": ("false", "true"),
    "maintenance": ("true",),
    "priority": ("5", "100", "-5"),
    "resource-stickiness": ("0", "1", "100", "INFINITY", "-10"),
    "migration-threshold": ("1", "3"),
    "failure-timeout": ("10", "2000000"),
    "multiple-active": ("stop_only", "block", "stop_unexpected", "stop_start"),
    "allow-migrate": ("true", "false"),
    "requires": ("nothing", "quorum", "fencing"),
    "critical": ("false",),
    "allow-unhealthy-nodes": ("true",),
}
_META_OF_CLONES = {
    "clone-max": ("1", "2", "3", "0"),
    "interleave": ("true", "false"),
    "ordered": ("true", "false"),
    "globally-unique": ("true", "false"),
    "promotable": ("true",),
    "promoted-max": ("1", "2", "0"),
    "notify": ("true", "false"),
    "clone-min": ("1", "2"),
}
_OF_CONSTRAINTS = {
    "rsc_order": (
        *(("kind", "Mandatory"), ("kind", "Optional"), ("kind", "Serialize")),
        *(("symmetrical", "false"), ("symmetrical", "true")),
    ),
    "rsc_colocation": (
        *(("score", "INFINITY"), ("score", "-INFINITY"), ("score", "100")),
        *(("score", "-100"), ("influence", "false")),
    ),
    "rsc_location": (
        *(("score", "INFINITY"), ("score", "-INFINITY"), ("score", "100")),
        *(("resource-discovery", "never"), ("resource-discovery", "exclusive")),
    ),
    "rsc_ticket": tuple(
        ("loss-policy", each) for each in ("stop", "demote", "fence", "freeze")
    ),
}
_OF_OPERATIONS = (
    *(("on-fail", "block"), ("on-fail", "fence"), ("on-fail", "standby")),
    *(("on-fail", "ignore"), ("on-fail", "stop"), ("on-fail", "restart")),
    *(("interval", "7s"), ("enabled", "false"), ("timeout", "33s")),
)


def option(root: Element, rng: Random) -> str:
    """Set a cluster option."""
    name = rng.choice(list(_OPTIONS))
    value = rng.choice(_OPTIONS[name])
    set_option(root, name, value)
    return f"{name}={value}"


def quorum(root: Element, rng: Random) -> str:
    """Win or lose quorum."""
    root.set("have-quorum", rng.choice(("0", "0", "1")))
    return f"have-quorum={root.get('have-quorum')}"


def meta(root: Element, rng: Random) -> str:
    """Set a meta-attribute of a resource."""
    resources = _resources(root)
    if not resources:
        return ""
    resource = rng.choice(resources)
    is_clone = resource.tag in {"clone", "master"}
    table = _META_OF_CLONES if is_clone and rng.random() < 0.7 else _META
    name = rng.choice(list(table))
    value = rng.choice(table[name])
    _set_meta(resource, name, value)
    return f"{resource.get('id')}: {name}={value}"


def constraint(root: Element, rng: Random) -> str:
    """Change a constraint, or take it away."""
    section = root.find("configuration/constraints")
    if section is None or not len(section):
        return ""
    one = rng.choice(list(section))
    if rng.random() < 0.2:
        section.remove(one)
        return f"without {one.get('id')}"
    name, value = rng.choice(_OF_CONSTRAINTS.get(one.tag, (("", ""),)))
    rule = one.find("rule")
    holder = rule if rule is not None and name == "score" else one
    if not name or (name == "score" and "score" not in holder.attrib):
        return ""
    if name == "kind":
        holder.attrib.pop("score", None)
    holder.set(name, value)
    return f"{one.get('id')}: {name}={value}"


def new_constraint(root: Element, rng: Random) -> str:
    """Constrain a later resource to an earlier one, so that no cycle forms."""
    section = root.find("configuration/constraints")
    bundled = set(root.findall("configuration/resources/bundle/primitive"))
    resources = [each for each in _resources(root) if each not in bundled]
    if section is None or len(resources) < 2:
        return ""
    first, second = sorted(rng.sample(range(len(resources)), 2))
    earlier, later = resources[first], resources[second]
    if later in set(earlier.iter()):
        return ""
    name, mine, other = (
        f"edit-{len(section)}",
        later.get("id", ""),
        earlier.get("id", ""),
    )
    if rng.random() < 0.5:
        score = rng.choice(("INFINITY", "INFINITY", "-INFINITY", "100", "-100"))
        ends = {"id": name, "rsc": mine, "with-rsc": other, "score": score}
        SubElement(section, "rsc_colocation", ends)
        return f"{mine} with {other}: {score}"
    kind = rng.choice(("Mandatory", "Mandatory", "Optional", "Serialize"))
    ends = {"id": name, "first": other, "then": mine, "kind": kind}
    SubElement(section, "rsc_order", ends)
    return f"{other} then {mine}: {kind}"


def operation(root: Element, rng: Random) -> str:
    """Change a configured operation."""
    operations = root.findall("configuration/resources//op")
    if not operations:
        return ""
    one = rng.choice(operations)
    name, value = rng.choice(_OF_OPERATIONS)
    one.set(name, value)
    return f"{one.get('id')}: {name}={value}"


def parameter(root: Element, rng: Random) -> str:
    """Change a resource parameter, and so its digest."""
    pairs = root.findall("configuration/resources//instance_attributes/nvpair")
    if not pairs:
        return ""
    one = rng.choice(pairs)
    one.set("value", f"{one.get('value')}x")
    return f"{one.get('id')} changed"


def removal(root: Element, rng: Random) -> str:
    """Remove a top-level resource with its constraints; its history stays."""
    section = root.find("configuration/resources")
    if section is None or len(section) < 2 or section.find("template") is not None:
        return ""
    gone = rng.choice(list(section))
    section.remove(gone)
    names = {each.get("id") for each in gone.iter()}
    constraints = root.find("configuration/constraints")
    if constraints is None:
        return f"without {gone.get('id')}"
    for each in list(constraints):
        if any(names & set(part.attrib.values()) for part in each.iter()):
            constraints.remove(each)
    return f"without {gone.get('id')}"


def _resources(root: Element) -> list[Element]:
    tags = {"primitive", "group", "clone", "master", "bundle"}
    section = root.find("configuration/resources")
    return [e for e in (section.iter() if section is not None else ()) if e.tag in tags]


def _set_meta(resource: Element, name: str, value: str) -> None:
    """Set it in the first plain block; without one, in a new block."""
    plain = [
        block
        for block in resource.findall("meta_attributes")
        if block.find("rule") is None and block.get("id-ref") is None
    ]
    mine = resource.get("id")
    if not plain:
        plain = [Element("meta_attributes", {"id": f"edit-{mine}"})]
        resource.insert(0, plain[0])
    for pair in plain[0].findall("nvpair"):
        if pair.get("name") == name:
            plain[0].remove(pair)
    named = {"id": f"edit-{mine}-{name}", "name": name, "value": value}
    SubElement(plain[0], "nvpair", named)
