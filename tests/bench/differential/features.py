"""Rarer features, added to a configuration that is otherwise complete."""

from collections.abc import Callable
from xml.etree.ElementTree import Element, SubElement

from tests.bench.differential.draft import Draft, pairs


def add_features(draft: Draft) -> None:
    """Add each rare feature with its probability."""
    for likely, add in _FEATURES:
        if draft.chance(likely):
            add(draft)


def _template(draft: Draft) -> None:
    """Let two new primitives share a template, named as a whole in a constraint."""
    resources, name = draft.section("configuration/resources"), draft.unique("tpl")
    template = SubElement(resources, "template", {"id": name} | _DUMMY)
    _monitor(draft, template, name)
    for _ in range(2):
        one = draft.unique("rsc")
        element = SubElement(resources, "primitive", {"id": one, "template": name})
        if draft.chance(0.3):
            _monitor(draft, element, one)
        draft.tops.append(one)
    _constrain_many(draft, name)


def _tag(draft: Draft) -> None:
    """Tag two resources, and name the tag in a constraint."""
    if len(draft.tops) < 3:
        return
    name = draft.unique("tag")
    tags = SubElement(draft.section("configuration"), "tags")
    tag = SubElement(tags, "tag", {"id": name})
    for each in draft.rng.sample(draft.tops, 2):
        SubElement(tag, "obj_ref", {"id": each})
    _constrain_many(draft, name)


def _constrain_many(draft: Draft, name: str) -> None:
    constraints = draft.section("configuration/constraints")
    if draft.chance(0.5):
        attributes = {"rsc": name, "node": draft.rng.choice(draft.nodes)}
        attributes["score"] = draft.rng.choice(("100", "-100", "-INFINITY"))
        identified = {"id": draft.unique("loc")} | attributes
        SubElement(constraints, "rsc_location", identified)
    else:
        other = draft.rng.choice(draft.tops[:1])
        attributes = {"id": draft.unique("ord"), "first": other, "then": name}
        SubElement(constraints, "rsc_order", attributes)


def _pattern(draft: Draft) -> None:
    """Locate by a pattern of names."""
    attributes = {
        "id": draft.unique("pat"),
        "rsc-pattern": draft.rng.choice(("^rsc-", "^cln-[0-9]$", "^(grp|cln)-.*1")),
        "node": draft.rng.choice(draft.nodes),
        "score": draft.rng.choice(("50", "-50", "INFINITY")),
    }
    SubElement(draft.section("configuration/constraints"), "rsc_location", attributes)


def _influence(draft: Draft) -> None:
    """Say of every colocation whether the dependent weighs on the primary."""
    for each in draft.section("configuration/constraints").findall("rsc_colocation"):
        if each.get("rsc") is not None:
            each.set("influence", draft.rng.choice(("true", "false")))


def _node_score(draft: Draft) -> None:
    """Give a node a score of its own."""
    nodes = draft.section("configuration/nodes")
    score = draft.rng.choice(("20", "-20", "-INFINITY"))
    draft.rng.choice(list(nodes)).set("score", score)


def _operation_defaults(draft: Draft) -> None:
    """Give operations defaults, some by rule."""
    defaults = SubElement(draft.section("configuration"), "op_defaults")
    name, value = draft.rng.choice((("timeout", "45s"), ("on-fail", "standby")))
    pairs(draft, defaults, "meta_attributes", {name: value})
    rule = _rule(draft)
    SubElement(rule, "op_expression", {"id": draft.unique("ope"), "name": "monitor"})
    defaults[0].insert(0, rule)


def _resource_defaults(draft: Draft) -> None:
    """Give Stateful resources a default of their own."""
    path = "configuration/rsc_defaults"
    defaults = draft.cib.find(path)
    if defaults is None:
        defaults = SubElement(draft.section("configuration"), "rsc_defaults")
    pairs(draft, defaults, "meta_attributes", {"resource-stickiness": "7"})
    # Blocks of equal score take their turn in another order since 3.0.
    defaults[-1].set("score", "1")
    rule, kind = _rule(draft), draft.rng.choice(("Stateful", "Dummy"))
    SubElement(rule, "rsc_expression", {"id": draft.unique("rse"), "type": kind})
    defaults[-1].insert(0, rule)


def _rule(draft: Draft) -> Element:
    return Element("rule", {"id": draft.unique("rule"), "score": "0"})


def _ticket_state(draft: Draft) -> None:
    """Grant or revoke the ticket, maybe in standby."""
    granted, standby = draft.rng.choice(("true", "false")), draft.chance(0.3)
    tickets = SubElement(draft.section("status"), "tickets")
    state = {"id": "ticketA", "granted": granted, "standby": str(standby).lower()}
    SubElement(tickets, "ticket_state", state)


def _remote(draft: Draft) -> None:
    """Add a remote node."""
    resources, name = draft.section("configuration/resources"), draft.unique("remote")
    attributes = {"class": "ocf", "provider": "pacemaker", "type": "remote"}
    remote = SubElement(resources, "primitive", {"id": name} | attributes)
    _monitor(draft, remote, name)


def _guest(draft: Draft) -> None:
    """Add a resource that launches a guest node."""
    resources, name = draft.section("configuration/resources"), draft.unique("vm")
    launcher = SubElement(resources, "primitive", {"id": name} | _DUMMY)
    pairs(draft, launcher, "meta_attributes", {"remote-node": f"guest{name}"})
    _monitor(draft, launcher, name)
    draft.tops.append(name)


def _bundle(draft: Draft) -> None:
    """Add a bundle, with or without something inside."""
    resources, name = draft.section("configuration/resources"), draft.unique("bundle")
    bundle = SubElement(resources, "bundle", {"id": name})
    podman = {"image": "app:1", "replicas": str(draft.rng.randint(1, 3))}
    inside, promoted = draft.chance(0.7), draft.chance(0.4)
    if promoted:
        podman["promoted-max"] = "1"
    SubElement(bundle, "podman", podman)
    SubElement(bundle, "network", {"control-port": "3999"})
    if inside:
        kind = {"class": "ocf", "provider": "pacemaker"}
        kind["type"] = "Stateful" if promoted else "Dummy"
        one = draft.unique("in")
        _monitor(draft, SubElement(bundle, "primitive", {"id": one} | kind), one)


def _several_promoted(draft: Draft) -> None:
    """Let a promotable clone have two instances, and two promoted, on a node."""
    for clone in draft.section("configuration/resources").findall("clone"):
        if clone.get("id") in draft.promotable:
            values = {"globally-unique": "true", "clone-node-max": "2"}
            values |= {"promoted-max": "3", "promoted-node-max": "2"}
            block = clone.find("meta_attributes")
            for name in values:
                for each in list(block if block is not None else ()):
                    if block is not None and each.get("name") == name:
                        block.remove(each)
            pairs(draft, clone, "meta_attributes", values)
            clone.insert(0, clone[-1])
            del clone[-1]
            return


def _unfencing(draft: Draft) -> None:
    """Add a device that nodes must be unfenced with."""
    resources, name = draft.section("configuration/resources"), draft.unique("unf")
    device = {"id": name, "class": "stonith", "type": "fence_scsi"}
    element = SubElement(resources, "primitive", device)
    pairs(draft, element, "meta_attributes", {"provides": "unfencing"})
    _monitor(draft, element, name)


def _monitor(draft: Draft, parent: Element, name: str) -> None:
    operations = SubElement(parent, "operations")
    interval = draft.rng.choice(("10s", "30s"))
    attributes = {"id": f"{name}-monitor", "name": "monitor", "interval": interval}
    SubElement(operations, "op", attributes)


_DUMMY = {"class": "ocf", "provider": "heartbeat", "type": "Dummy"}

_FEATURES: tuple[tuple[float, Callable[[Draft], None]], ...] = (
    (0.05, _template),
    (0.05, _tag),
    (0.05, _pattern),
    (0.07, _influence),
    (0.03, _node_score),
    (0.05, _operation_defaults),
    (0.05, _resource_defaults),
    (0.05, _ticket_state),
    (0.05, _remote),
    (0.05, _guest),
    (0.05, _bundle),
    (0.05, _several_promoted),
    (0.05, _unfencing),
)
