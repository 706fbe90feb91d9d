"""Rewrite a CIB with the names and defaults that Pacemaker 2.1.5 understands."""

import re
from xml.etree import ElementTree as ET
from xml.etree.ElementTree import Element, SubElement

OLD_NAMES = {
    "fencing-enabled": "stonith-enabled",
    "fencing-action": "stonith-action",
    "fencing-timeout": "stonith-timeout",
    "stop-removed-resources": "stop-orphan-resources",
    "cancel-removed-actions": "stop-orphan-actions",
}
LONG_AFTER = "2000000000"
"""The time for a CIB without a date, late enough for its failures to expire."""
_LATEST_SCHEMA = "pacemaker-3.9"
_COUNTS_BY_OPERATION = (3, 0, 13)
"""The first feature set whose fail counts name the operation."""


def to_legacy_cib(cib: bytes) -> bytes:
    """Return the same CIB with old names, old defaults written out, and a date."""
    root = ET.fromstring(cib)  # noqa: S314  # Our own document.
    for pair in root.findall("configuration/crm_config//nvpair"):
        pair.set("name", OLD_NAMES.get(pair.get("name", ""), pair.get("name", "")))
    if not any(
        pair.get("name") == "concurrent-fencing"
        for pair in root.findall("configuration/crm_config//nvpair")
    ):
        set_option(root, "concurrent-fencing", "true")
    if (root.get("validate-with") or "").startswith("pacemaker-3"):
        root.set("validate-with", _LATEST_SCHEMA)
    numbers = re.findall(r"\d+", root.get("crm_feature_set") or "0")
    if tuple(map(int, numbers)) < _COUNTS_BY_OPERATION:
        root.set("crm_feature_set", ".".join(map(str, _COUNTS_BY_OPERATION)))
    names = {e.get("id"): e.get("uname") for e in root.iter("node")}
    for state in root.findall("status/node_state"):
        # 2.1.5 overlooks the state of a node that it does not name.
        state.attrib.setdefault("uname", names.get(state.get("id")) or "")
    if root.get("execution-date") is None:
        root.set("execution-date", LONG_AFTER)
    return ET.tostring(root)


def set_option(root: Element, name: str, value: str) -> None:
    """Set a cluster option, wherever it is written already."""
    options = root.find("configuration/crm_config")
    if options is None:
        return
    for pair in options.iter("nvpair"):
        if pair.get("name") == name:
            pair.set("value", value)
            return
    block = options.find("cluster_property_set")
    if block is None:
        block = SubElement(options, "cluster_property_set", {"id": "options"})
    SubElement(block, "nvpair", {"id": f"edit-{name}", "name": name, "value": value})
