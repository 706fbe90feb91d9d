"""Minimize a disagreeing CIB by greedily removing elements."""

import tempfile
from collections.abc import Callable
from pathlib import Path
from xml.etree import ElementTree as ET
from xml.etree.ElementTree import Element

from tests.bench.differential.compare import Outcome, compare_cib, oracle_in

REMOVABLE = {
    "primitive", "group", "clone", "meta_attributes", "instance_attributes", "nvpair",
    "op", "operations", "rsc_location", "rsc_colocation", "rsc_order", "rsc_ticket",
    "node_state", "node", "lrm_resource", "lrm_rsc_op", "rsc_defaults", "resource_ref",
    "utilization", "transient_attributes", "expression", "date_expression",
}  # fmt: skip


def smallest(outcome: Outcome) -> Outcome:
    """Shrink an unexplained input to one that is unexplained in the same parts."""
    with tempfile.TemporaryDirectory() as name:
        oracle = oracle_in(Path(name))

        def still(cib: bytes) -> bool:
            found = compare_cib(outcome.seed, cib, oracle)
            return found.unexplained and outcome.differing <= found.differing

        return compare_cib(outcome.seed, shrink(outcome.cib, still), oracle)


def shrink(cib: bytes, disagrees: Callable[[bytes], bool], limit: int = 600) -> bytes:
    """Remove what is not needed for `disagrees` to stay true, at most `limit` tries."""
    root = ET.fromstring(cib)  # noqa: S314  # Our own document.
    tries = 0
    shrunk = True
    while shrunk and tries < limit:
        shrunk = False
        for parent, child in _candidates(root):
            if tries >= limit:
                break
            if child not in list(parent):
                continue
            tries += 1
            shrunk |= _without(root, parent, child, disagrees)
    return ET.tostring(root)


def _without(
    root: Element, parent: Element, child: Element, disagrees: Callable[[bytes], bool]
) -> bool:
    """Remove a child; put it back if it was needed."""
    place = list(parent).index(child)
    parent.remove(child)
    if _holds(root, disagrees):
        return True
    parent.insert(place, child)
    return False


def _candidates(root: Element) -> list[tuple[Element, Element]]:
    return [
        (parent, child)
        for parent in root.iter()
        for child in parent
        if child.tag in REMOVABLE
    ]


def _holds(root: Element, disagrees: Callable[[bytes], bool]) -> bool:
    try:
        return disagrees(ET.tostring(root))
    except Exception:  # noqa: BLE001  # A broken input is not a smaller one.
        return False
