"""Find the configuration warnings that the previous change has already reported.

Nothing records what was shown, so the daemon validates the previous version again. If
that may give another result than it did then, the warning counts as new.
"""

from collections import Counter
from collections.abc import Sequence
from typing import cast

from clusterd.api.client import ApiError
from clusterd.api.responses import ComparisonDocument, DiagnosticDocument
from clusterd.cli.session import Session
from clusterd.config.diagnostic import Code
from clusterd.state.documents import HistoryDocument

_STEADY = frozenset(
    each.number
    for each in (
        *(Code.ORDER_LOOP, Code.COLOCATION_LOOP, Code.CONTRADICTION, Code.NOWHERE),
        *(Code.REPEATED_CONSTRAINT, Code.NO_EFFECT),
    )
)
"""Others depend on the host's agents and units, or are errors in a stored text."""
_CLUSTER_CHANGES = frozenset(
    {"joined", "left", "converted", "vote", "finalized", "restored"}
)
"""The kinds of event after which the same text can get other warnings."""
_HISTORY_MAX = 500


def new_warnings(
    session: Session, warnings: Sequence[DiagnosticDocument], base: int, until: int
) -> list[DiagnosticDocument]:
    """Leave out the warnings of version `base`, the latest at log index `until`."""
    counts = Counter(_key(each) for each in warnings if each["code"] in _STEADY)
    before = _earlier_warnings(session, base, until) if base and counts else []
    known = Counter(map(_key, before))
    repeated = {key for key, count in counts.items() if count <= known[key]}
    return [each for each in warnings if _key(each) not in repeated]


def _earlier_warnings(
    session: Session, base: int, until: int
) -> list[DiagnosticDocument]:
    try:
        history = session.query_list("history", "entries", {"limit": _HISTORY_MAX})
        if not _is_same_cluster([each for each in history if each["index"] <= until]):
            return []
        response = session.send_configuration("config-diff", {"version": base})
    except ApiError:  # The change itself may be committed, and must be reported.
        return []
    return cast("ComparisonDocument", response)["diagnostics"]


def _is_same_cluster(history: Sequence[HistoryDocument]) -> bool:
    """Tell whether the cluster is known to be as at the last configuration change."""
    for each in reversed(history):
        if each["kind"] == "configured":
            return True
        if each["kind"] in _CLUSTER_CHANGES:
            break
    return False


def _key(warning: DiagnosticDocument) -> tuple[str, ...]:
    return warning["code"], warning["message"], warning["hint"], warning["excerpt"]
