"""Describe how resources stop if their node is cut off, and how long failover waits.

These short texts for `clusterctl status` cover the expiry of the node's lease.
"""

from collections.abc import Collection, Iterable, Iterator
from operator import itemgetter

from clusterd.state.documents import ProtectionDocument

_NAMES_MAX = 8
_QUICK_CLASSES = ("kernel", "process")
"""The release classes that need neither fencing nor a wait for a stop timeout."""
_FAILED_STOP = {
    "reset": "; if that stop fails, the node resets itself",
    "twice": "; if that stop fails, it can run twice",
}


def may_run_twice(document: ProtectionDocument) -> bool:
    """Tell whether its node found that the resource's `release:` is too optimistic."""
    return "needs" in document


def is_undetected(document: ProtectionDocument) -> bool:
    """Tell whether the release class is a placeholder until the resource starts."""
    return document["basis"] == "pending" and document["node"] is None


def without_stopped(
    documents: Iterable[ProtectionDocument],
) -> list[ProtectionDocument]:
    """Leave out the resources that are stopped on purpose."""
    return [each for each in documents if not each.get("stopped")]


def worth_showing(
    documents: Iterable[ProtectionDocument],
    *,
    changed: Collection[str],
    configured: Collection[str],
    running: Collection[str],
) -> list[ProtectionDocument]:
    """Return the entries that a change of the configuration should show.

    `changed`: the resources whose protection is new or different. `configured`: those
    for which the configuration caused that, as opposed to a start or a move.
    `running`: those that ran before the change.
    """

    def is_shown(each: ProtectionDocument) -> bool:
        name = each["resource"]
        if name not in changed or each["basis"] == "pending":
            return False
        if _needs_decision(each) or (name in running and each["node"] is not None):
            return True
        return name in configured and each["release"] not in _QUICK_CLASSES

    return [each for each in without_stopped(documents) if is_shown(each)]


def _needs_decision(document: ProtectionDocument) -> bool:
    """Tell whether the resource can run twice, or needs a person to fail over."""
    if may_run_twice(document) or document.get("failed_stop") == "twice":
        return True
    needs_proof = document["wait"] is None and document["basis"] != "maintenance"
    return needs_proof and not document["has_fencing"]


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
    """Yield a sentence and its advice for each set of equally protected resources.

    Resources that are stopped on purpose are left out.
    """
    groups: dict[tuple[str, str], dict[str, None]] = {}
    for each in without_stopped(documents):
        key = (_summary(each), each["advice"])
        groups.setdefault(key, {})[each["resource"]] = None
    for (text, advice), resources in groups.items():
        names = list(resources)
        more = f" and {len(names) - _NAMES_MAX} more" if names[_NAMES_MAX:] else ""
        yield f"{', '.join(names[:_NAMES_MAX])}{more}: {text}", advice


def _summary(document: ProtectionDocument) -> str:
    if is_undetected(document):
        return "not running; the failover wait is known after the start"
    wait, mechanism = wait_text(document), document["mechanism"]
    if document["waits_for"]:
        wait += f", because of {document['waits_for']}"
    if unfreezable := document.get("unfreezable"):
        mechanism = "on quorum loss, the processes are killed"
        if unfreezable != document["resource"]:
            mechanism += f", because {unfreezable} cannot be frozen"
    release = f"release class {document['release']}"
    if document["basis"] == "pending":
        release += " until it is detected"
    failed_stop = _FAILED_STOP.get(document.get("failed_stop", ""), "")
    return f"{wait}; {mechanism} ({release}){failed_stop}"
