"""Generate random configurations with the features that Pacemaker 2.1.5 supports."""

import random
from collections.abc import Callable
from xml.etree import ElementTree as ET
from xml.etree.ElementTree import Element, SubElement

from tests.bench.differential.draft import Draft, pairs
from tests.bench.differential.features import add_features

INTERVALS = ("10s", "20s", "30s")
SCORES = ("INFINITY", "-INFINITY", "100", "500", "-100", "1", "-1", "10000")


def configuration(rng: random.Random, *, rare: bool = False) -> Draft:
    """Return a random cluster of 2 to 16 nodes without any history.

    `rare`: with templates, tags, patterns, remote and guest nodes, bundles, ... too.
    """
    cib = Element(
        "cib",
        {
            "crm_feature_set": "3.16.1",
            "validate-with": "pacemaker-3.7",
            "admin_epoch": "0",
            "epoch": "1",
            "num_updates": "0",
            "have-quorum": "1" if rng.random() < 0.9 else "0",
            "dc-uuid": "1",
        },
    )
    parts = SubElement(cib, "configuration")
    for name in ("crm_config", "nodes", "resources", "constraints"):
        SubElement(parts, name)
    SubElement(cib, "status")
    draft = Draft(rng, cib)
    _nodes(draft)
    _options(draft)
    _resources(draft)
    for make in (_locations, _colocations, _orders, _tickets):
        make(draft)
    if rare:
        add_features(draft)
    return draft


def _nodes(draft: Draft) -> None:
    rng = draft.rng
    count = rng.choice((2, 2, 3, 3, 3, 4, 5, 6, 8, 16))
    draft.utilization = draft.chance(0.12)
    for number in range(1, count + 1):
        node = SubElement(
            draft.section("configuration/nodes"),
            "node",
            {"id": str(number), "uname": f"node{number}"},
        )
        draft.nodes.append(f"node{number}")
        attributes: dict[str, str] = {}
        if draft.chance(0.06):
            attributes["standby"] = "on"
        if draft.chance(0.04):
            attributes["maintenance"] = "true"
        if draft.chance(0.25):
            attributes["rack"] = rng.choice(("a", "b"))
        if draft.chance(0.05):
            attributes["#health-disk"] = rng.choice(("red", "yellow", "green"))
        if attributes:
            pairs(draft, node, "instance_attributes", attributes)
        if draft.utilization:
            pairs(draft, node, "utilization", {"cpu": str(rng.randint(2, 8))})


def _options(draft: Draft) -> None:
    rng = draft.rng
    fencing = draft.chance(0.5)
    options = {"stonith-enabled": "true" if fencing else "false"}
    # The default changed from false to true in 3.0.
    options["concurrent-fencing"] = "false" if draft.chance(0.07) else "true"
    rare: dict[str, tuple[str, ...]] = {
        "no-quorum-policy": ("stop", "freeze", "ignore", "demote", "suicide"),
        "symmetric-cluster": ("true", "true", "false"),
        "stop-all-resources": ("false", "false", "true"),
        "maintenance-mode": ("false", "true"),
        "start-failure-is-fatal": ("true", "false"),
        "enable-startup-probes": ("true", "false"),
        "node-health-strategy": ("migrate-on-red", "only-green", "progressive"),
        "stonith-action": ("reboot", "off"),
        "priority-fencing-delay": ("0", "15s"),
        "shutdown-lock": ("false", "true"),
    }
    for name, values in rare.items():
        if draft.chance(0.07):
            options[name] = rng.choice(values)
    if draft.utilization:
        options["placement-strategy"] = rng.choice(
            ("utilization", "minimal", "balanced")
        )
    config = draft.section("configuration/crm_config")
    pairs(draft, config, "cluster_property_set", options, block="cib-bootstrap-options")
    if fencing and draft.chance(0.9):
        primitive(
            draft,
            draft.section("configuration/resources"),
            draft.unique("fence"),
            standard="stonith",
        )
    if draft.chance(0.15):
        defaults = SubElement(draft.section("configuration"), "rsc_defaults")
        pairs(
            draft, defaults, "meta_attributes", {"resource-stickiness": _number(draft)}
        )


def _number(draft: Draft) -> str:
    return draft.rng.choice(("1", "10", "100", "1000", "INFINITY"))


def _meta(draft: Draft, *, collective: bool) -> dict[str, str]:
    choices: dict[str, tuple[float, tuple[str, ...]]] = {
        "target-role": (0.08, ("Stopped", "Started")),
        "is-managed": (0.04, ("false",)),
        "maintenance": (0.02, ("true",)),
        "priority": (0.12, ("1", "5", "10")),
        "resource-stickiness": (0.15, ("0", "1", "50", "200", "INFINITY")),
        "migration-threshold": (0.12, ("1", "2", "3")),
        "failure-timeout": (0.06, ("60s", "1h")),
        "multiple-active": (0.04, ("stop_only", "block")),
        "requires": (0.06, ("nothing", "quorum", "fencing")),
        "critical": (0.04, ("false",)),
    }
    if not collective:
        choices["allow-migrate"] = (0.08, ("true",))
    return {
        name: draft.rng.choice(values)
        for name, (likely, values) in choices.items()
        if draft.chance(likely)
    }


def primitive(
    draft: Draft,
    parent: Element,
    name: str,
    *,
    standard: str = "ocf",
    stateful: bool = False,
) -> Element:
    """Add one primitive with operations, parameters and meta attributes."""
    attributes = {"id": name, "class": standard}
    if standard == "stonith":
        attributes["type"] = "fence_dummy"
    else:
        attributes["provider"] = "pacemaker" if stateful else "heartbeat"
        attributes["type"] = "Stateful" if stateful else "Dummy"
    element = SubElement(parent, "primitive", attributes)
    if meta := _meta(draft, collective=False):
        pairs(draft, element, "meta_attributes", meta)
    if draft.chance(0.4):
        pairs(draft, element, "instance_attributes", {"state": f"/run/{name}"})
    if draft.utilization and standard == "ocf":
        pairs(draft, element, "utilization", {"cpu": str(draft.rng.randint(1, 4))})
    _operations(draft, element, name, stateful=stateful)
    return element


def _operations(draft: Draft, element: Element, name: str, *, stateful: bool) -> None:
    if not draft.chance(0.8):
        return
    operations = SubElement(element, "operations")
    intervals = list(INTERVALS)
    draft.rng.shuffle(intervals)

    def op(task: str, interval: str, **more: str) -> None:
        SubElement(
            operations,
            "op",
            {"id": f"{name}-{task}-{interval}", "name": task, "interval": interval}
            | {key.replace("_", "-"): value for key, value in more.items()},
        )

    on_fail = ("restart", "ignore", "block", "stop", "standby", "fence")
    extra = {"timeout": "30s"} if draft.chance(0.3) else {}
    if draft.chance(0.12):
        extra["on_fail"] = draft.rng.choice(on_fail)
    op("monitor", intervals[0], **extra)
    if stateful:
        op("monitor", intervals[1], role="Promoted")
    elif draft.chance(0.05):
        op("monitor", intervals[1], role="Stopped")
    if draft.chance(0.1):
        op("start", "0", timeout="60s")
    if draft.chance(0.1):
        op("stop", "0", on_fail=draft.rng.choice(("block", "ignore", "fence")))


def _resources(draft: Draft) -> None:
    makers: tuple[tuple[float, Callable[[Draft], None]], ...] = (
        (0.4, _single),
        (0.6, _group),
        (0.8, _clone),
        (0.9, _promotable),
        (0.96, _cloned_group),
        (1.0, _unique_clone),
    )
    for _ in range(draft.rng.randint(1, 7)):
        thrown = draft.rng.random()
        next(make for limit, make in makers if thrown <= limit)(draft)


def _single(draft: Draft) -> None:
    name = draft.unique("rsc")
    primitive(draft, draft.section("configuration/resources"), name)
    draft.tops.append(name)


def _group_in(draft: Draft, parent: Element) -> str:
    name = draft.unique("grp")
    group = SubElement(parent, "group", {"id": name})
    meta = _meta(draft, collective=True)
    if draft.chance(0.08):
        meta["ordered"] = "false"
    if draft.chance(0.06):
        meta["collocated"] = "false"
    if meta:
        pairs(draft, group, "meta_attributes", meta)
    for _ in range(draft.rng.randint(1, 4)):
        primitive(draft, group, draft.unique("mem"))
    return name


def _group(draft: Draft) -> None:
    name = _group_in(draft, draft.section("configuration/resources"))
    draft.tops.append(name)
    draft.groups.append(name)
    draft.members.extend(
        each.get("id", "")
        for each in draft.section("configuration/resources").findall(
            f"group[@id='{name}']/primitive"
        )
    )


def _clone_around(draft: Draft, extra: dict[str, str]) -> Element:
    name = draft.unique("cln")
    clone = SubElement(draft.section("configuration/resources"), "clone", {"id": name})
    meta = _meta(draft, collective=True) | extra
    for key, likely in (("interleave", 0.4), ("ordered", 0.15), ("notify", 0.12)):
        if draft.chance(likely):
            meta[key] = "true"
    if draft.chance(0.15):
        meta["clone-max"] = str(draft.rng.randint(1, 4))
    if draft.chance(0.08):
        meta["clone-min"] = str(draft.rng.randint(1, 3))
    if meta:
        pairs(draft, clone, "meta_attributes", meta)
    draft.tops.append(name)
    draft.clones.append(name)
    return clone


def _clone(draft: Draft) -> None:
    primitive(draft, _clone_around(draft, {}), draft.unique("ins"))


def _promotable(draft: Draft) -> None:
    meta = {"promotable": "true"}
    if draft.chance(0.2):
        meta["promoted-max"] = str(draft.rng.randint(1, 3))
    clone = _clone_around(draft, meta)
    primitive(draft, clone, draft.unique("sta"), stateful=True)
    draft.promotable.append(clone.get("id", ""))


def _cloned_group(draft: Draft) -> None:
    _group_in(draft, _clone_around(draft, {}))


def _unique_clone(draft: Draft) -> None:
    extra = {"globally-unique": "true", "clone-node-max": str(draft.rng.randint(1, 3))}
    primitive(draft, _clone_around(draft, extra), draft.unique("uni"))


def _locations(draft: Draft) -> None:
    constraints = draft.section("configuration/constraints")
    for _ in range(draft.rng.randint(0, 4)):
        attributes = {
            "id": draft.unique("loc"),
            "rsc": draft.rng.choice(draft.tops + draft.members),
        }
        if draft.chance(0.2):
            location = SubElement(constraints, "rsc_location", attributes)
            _rule(draft, location, attributes["rsc"])
            continue
        attributes["node"] = draft.rng.choice(draft.nodes)
        attributes["score"] = draft.rng.choice(SCORES)
        if draft.chance(0.1):
            attributes["resource-discovery"] = draft.rng.choice(("never", "exclusive"))
        SubElement(constraints, "rsc_location", attributes)


def _rule(draft: Draft, location: Element, resource: str) -> None:
    attributes = {
        "id": draft.unique("rule"),
        "score": draft.rng.choice(SCORES),
        "boolean-op": draft.rng.choice(("and", "or")),
    }
    if resource in draft.promotable and draft.chance(0.5):
        attributes["role"] = "Promoted"
    rule = SubElement(location, "rule", attributes)
    for _ in range(draft.rng.randint(1, 2)):
        _expression(draft, rule)


def _expression(draft: Draft, rule: Element) -> None:
    test = draft.rng.choice(("rack", "defined", "name", "date"))
    if test == "date":
        attributes = {"id": draft.unique("date"), "operation": "gt"}
        attributes["start"] = draft.rng.choice(("2010-01-01", "2090-01-01"))
        SubElement(rule, "date_expression", attributes)
        return
    attributes = {"id": draft.unique("expr"), "attribute": "rack", "operation": "eq"}
    if test == "defined":
        attributes["operation"] = draft.rng.choice(("defined", "not_defined"))
    elif test == "rack":
        attributes["value"] = draft.rng.choice(("a", "b"))
    else:
        attributes |= {"attribute": "#uname", "value": draft.rng.choice(draft.nodes)}
        attributes["operation"] = draft.rng.choice(("eq", "ne"))
    SubElement(rule, "expression", attributes)


def _pair(draft: Draft, pool: list[str]) -> tuple[str, str] | None:
    if len(pool) < 2:
        return None
    first, second = draft.rng.sample(pool, 2)
    return first, second


def _colocations(draft: Draft) -> None:
    constraints = draft.section("configuration/constraints")
    for _ in range(draft.rng.choice((0, 1, 1, 2, 3))):
        if draft.chance(0.12):
            _set_constraint(draft, "rsc_colocation", {"score": "INFINITY"})
            continue
        pair = _pair(draft, draft.tops)
        if pair is None:
            return
        attributes = {"id": draft.unique("col"), "rsc": pair[0], "with-rsc": pair[1]}
        attributes["score"] = draft.rng.choice(SCORES)
        if pair[1] in draft.promotable and draft.chance(0.6):
            attributes["with-rsc-role"] = "Promoted"
        if pair[0] in draft.promotable and draft.chance(0.3):
            attributes["rsc-role"] = "Promoted"
        if draft.chance(0.08):
            attributes["node-attribute"] = "rack"
        SubElement(constraints, "rsc_colocation", attributes)


def _orders(draft: Draft) -> None:
    constraints = draft.section("configuration/constraints")
    for _ in range(draft.rng.choice((0, 1, 1, 2, 3))):
        if draft.chance(0.12):
            _set_constraint(draft, "rsc_order", {})
            continue
        pair = _pair(draft, draft.tops)
        if pair is None:
            return
        first, then = sorted(pair, key=draft.tops.index)
        attributes = {"id": draft.unique("ord"), "first": first, "then": then}
        if draft.chance(0.3):
            attributes["kind"] = draft.rng.choice(("Optional", "Serialize"))
        elif draft.chance(0.15):
            attributes["symmetrical"] = "false"
        if first in draft.promotable and draft.chance(0.5):
            attributes |= {"first-action": "promote", "then-action": "start"}
        if first in draft.clones and draft.chance(0.1):
            attributes["require-all"] = "false"
        SubElement(constraints, "rsc_order", attributes)


def _set_constraint(draft: Draft, tag: str, attributes: dict[str, str]) -> None:
    if len(draft.tops) < 3:
        return
    members = draft.rng.sample(draft.tops, 3)
    members.sort(key=draft.tops.index)
    constraint = SubElement(
        draft.section("configuration/constraints"),
        tag,
        {"id": draft.unique("set")} | attributes,
    )
    cut = draft.rng.choice((1, 2, 3))
    for part in (members[:cut], members[cut:]):
        if not part:
            continue
        inner = {"id": draft.unique("rset")}
        if draft.chance(0.5):
            inner["sequential"] = draft.rng.choice(("true", "false"))
        if tag == "rsc_order" and draft.chance(0.2):
            inner["require-all"] = "false"
        element = SubElement(constraint, "resource_set", inner)
        for each in part:
            SubElement(element, "resource_ref", {"id": each})


def _tickets(draft: Draft) -> None:
    if not draft.chance(0.06):
        return
    SubElement(
        draft.section("configuration/constraints"),
        "rsc_ticket",
        {
            "id": draft.unique("tick"),
            "rsc": draft.rng.choice(draft.tops),
            "ticket": "ticketA",
            "loss-policy": draft.rng.choice(("stop", "demote", "fence", "freeze")),
        },
    )


def text(cib: Element) -> bytes:
    """Return the document as XML."""
    return ET.tostring(cib)
