"""Describe how resources stop if their node is cut off, and how long failover waits.

These short texts for `clusterctl status` cover the expiry of the node's lease.
"""

from collections.abc import Iterable, Iterator
from operator import itemgetter

from clusterd.state.documents import ProtectionDocument

_NAMES_MAX = 8
_FAILED_STOP = {
    "reset": "; if that stop fails, the node resets itself",
    "twice": "; if that stop fails, it can run twice",
}


def may_run_twice(document: ProtectionDocument) -> bool:
    """Tell whether its node found that the resource's `release:` is too optimistic."""
    return "needs" in document


def changed_protection(
    before: Iterable[ProtectionDocument], after: Iterable[ProtectionDocument]
) -> list[str]:
    """Return the resources whose protection is new or different, on whichever node."""
    key = itemgetter(
        "resource", "release", "mechanism", "wait", "has_fencing", "advice"
    )
    known = {(key(each), each.get("failed_stop")) for each in before}
    return [e["resource"] for e in after if (key(e), e.get("failed_stop")) not in known]


def wait_text(document: ProtectionDocument) -> str:
    """Describe how long a failover waits after the last heartbeat."""
    if document["basis"] == "maintenance":
        return "no failover"
    if document.get("needs_operator"):
        return "failover needs an operator, because the loss of its node ends quorum"
    if document["wait"] is None:
        has_fencing = document["has_fencing"]
        return "failover waits for " + (
            "fencing" if has_fencing else "`clusterctl node confirm-off`"
        )
    fenced = ", or until the node is fenced" if document["has_fencing"] else ""
    return f"failover waits {document['wait']:.1f} s{fenced}"


def summaries(documents: Iterable[ProtectionDocument]) -> Iterator[tuple[str, str]]:
    """Yield a sentence and its advice for each set of equally protected resources."""
    groups: dict[tuple[str, str], dict[str, None]] = {}
    for each in documents:
        text = (
            f"{each['mechanism']} (release class {each['release']}); {wait_text(each)}"
        )
        if each["waits_for"]:
            text += f", because of {each['waits_for']}"
        if each.get("unfreezable") == each["resource"]:
            text += "; it cannot be frozen"
        elif "unfreezable" in each:
            text += f"; they are killed, because {each['unfreezable']} cannot be frozen"
        text += _FAILED_STOP.get(each.get("failed_stop", ""), "")
        groups.setdefault((text, each["advice"]), {})[each["resource"]] = None
    for (text, advice), resources in groups.items():
        names = list(resources)
        more = f" and {len(names) - _NAMES_MAX} more" if names[_NAMES_MAX:] else ""
        yield f"{', '.join(names[:_NAMES_MAX])}{more}: {text}", advice
