"""Warn about unknown or misplaced elements in a CIB."""

from collections.abc import Mapping

from clusterd.config.cib.document import Document, Element
from clusterd.config.diagnostic import Code

_RULES = ("expression", "date_expression", "rsc_expression", "op_expression", "rule")
_BLOCK = ("nvpair", "rule")
_SETTINGS = ("instance_attributes", "meta_attributes")
_RESOURCES = ("primitive", "group", "clone", "master", "bundle", "template")
_OPAQUE = frozenset({"acls", "select_attributes"})
"""Elements that the import reports as a whole; their content is not checked."""

CHILDREN: Mapping[str, frozenset[str]] = {
    tag: frozenset(children)
    for tag, children in {
        "cib": ("configuration", "status"),
        "configuration": (
            *("crm_config", "nodes", "resources", "constraints", "rsc_defaults"),
            *("op_defaults", "tags", "fencing-topology", "acls", "alerts"),
        ),
        "status": ("node_state", "tickets"),
        "crm_config": ("cluster_property_set",),
        "nodes": ("node",),
        "node": ("instance_attributes", "utilization"),
        "resources": _RESOURCES,
        "constraints": ("rsc_location", "rsc_colocation", "rsc_order", "rsc_ticket"),
        "rsc_defaults": ("meta_attributes",),
        "op_defaults": ("meta_attributes",),
        "tags": ("tag",),
        "tag": ("obj_ref",),
        "cluster_property_set": _BLOCK,
        "instance_attributes": _BLOCK,
        "meta_attributes": _BLOCK,
        "utilization": _BLOCK,
        "rule": _RULES,
        "lifetime": ("rule",),
        "date_expression": ("duration", "date_spec"),
        "primitive": (*_SETTINGS, "utilization", "operations"),
        "template": (*_SETTINGS, "utilization", "operations"),
        "operations": ("op",),
        "op": _SETTINGS,
        "group": (*_SETTINGS, "primitive"),
        "clone": (*_SETTINGS, "primitive", "group"),
        "master": (*_SETTINGS, "primitive", "group"),
        "bundle": (
            *_SETTINGS,
            "primitive",
            "docker",
            "podman",
            "rkt",
            "network",
            "storage",
        ),
        "network": ("port-mapping",),
        "storage": ("storage-mapping",),
        "rsc_location": ("rule", "resource_set", "lifetime"),
        "rsc_colocation": ("resource_set", "lifetime"),
        "rsc_order": ("resource_set", "lifetime"),
        "rsc_ticket": ("resource_set",),
        "resource_set": ("resource_ref",),
        "fencing-topology": ("fencing-level",),
        "alerts": ("alert",),
        "alert": (*_SETTINGS, "recipient", "select"),
        "recipient": _SETTINGS,
        "select": (
            *("select_nodes", "select_fencing"),
            *("select_resources", "select_attributes"),
        ),
        "node_state": ("lrm", "transient_attributes"),
        "transient_attributes": ("instance_attributes", "utilization"),
        "lrm": ("lrm_resources",),
        "lrm_resources": ("lrm_resource",),
        "lrm_resource": ("lrm_rsc_op",),
        "tickets": ("ticket_state",),
    }.items()
}


def warn_unknown_elements(document: Document) -> None:
    """Warn about each element that its parent does not allow."""
    waiting: list[Element] = [document.root]
    while waiting:
        parent = waiting.pop()
        known = CHILDREN.get(parent.tag, frozenset())
        for each in parent:
            if each.tag not in known:
                effect = "evaluates to false" if parent.tag == "rule" else "is ignored"
                text = f"unexpected element `<{each.tag}>` in `<{parent.tag}>`"
                document.warn(Code.CIB_ELEMENT, f"{text}; it {effect}", each)
            elif each.tag not in _OPAQUE:
                waiting.append(each)
