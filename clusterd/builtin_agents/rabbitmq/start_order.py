"""Decide which RabbitMQ node starts first when none serves. This module does no I/O.

A node without data would form a second cluster. With Mnesia, the metadata of the node
that loads its tables first replaces that of all others. Left to itself, Mnesia lets the
sides of a partition race, and after a power failure prefers the lowest node name to the
newest data. So one node starts, and the others wait until they can compare with it.
"""

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

SERVING = "serving"
"""The node serves clients."""
BLANK = "blank"
"""The node has no data: it will join the others."""
DATA = "data"
"""The node has data, which includes the list of its cluster's nodes."""


class Report:
    """What a member that is about to start has published.

    `ran_with` names the members that ran when it ended, including itself. It is empty
    for a node that orders its start by itself, as with Khepri. `has_claim`: it has
    announced that it starts first.
    """

    def __init__(
        self, state: str, ran_with: "Collection[str]" = (), *, has_claim: bool = False
    ) -> None:
        self.state = state
        self.ran_with = frozenset(ran_with)
        self.has_claim = has_claim


class StartPlan:
    """How to start the local node.

    `wait` is the reason not to start yet, if any. `is_first` means that it starts while
    the others wait; together with `wait`, that it must announce this first.
    `needs_operator`: the wait cannot end by itself.
    """

    def __init__(
        self, *, wait: str = "", is_first: bool = False, needs_operator: bool = False
    ) -> None:
        self.wait = wait
        self.needs_operator = needs_operator
        self.is_first = is_first


def plan_start(
    here: str,
    members: "Sequence[str]",
    reports: "Mapping[str, Report]",
    *,
    failed: "Mapping[str, Report] | None" = None,
    has_lost: bool = False,
    is_patient: bool = False,
) -> StartPlan:
    """Plan the start of node `here` while no member serves.

    `has_lost`: its data lists nodes that are no longer members, which the first node
    must forget. `is_patient`: absent members may still report in a moment. In both
    cases, and without data, the node waits for all reports. `failed` has the last
    reports of the nodes that could not start first; nobody waits for those that did not
    run longer.
    """
    own = reports[here]
    with_data = [e for e in members if e in reports and reports[e].state == DATA]
    is_ordered = all(reports[each].ran_with for each in with_data)
    # COMPAT(0.6.0): only `own.ran_with` matters once all members publish theirs.
    if own.state == DATA and not has_lost and not is_ordered:
        return StartPlan()
    missing = [each for each in members if each not in reports]
    if missing and (own.state == BLANK or has_lost or is_patient):
        return StartPlan(
            wait=f"waiting for {', '.join(missing)} to report whether RabbitMQ has data"
            " there"
        )
    known = {e: _without(failed or {}, e, reports[e]) for e in with_data}
    if known and is_ordered and not missing and _newest(known) is None:
        blank = ", ".join(each for each in members if each not in known)
        return StartPlan(
            wait=f"the data directory on {blank} is empty, and may have had the newest"
            " data; mount or restore it, or see action `force-boot`",
            needs_operator=True,
        )
    if own.state == DATA and is_ordered:
        return _plan_with_mnesia(here, known)
    first = (with_data or members)[0]
    if first == here:
        return StartPlan(is_first=True)
    return StartPlan(wait=f"waiting for {first} to start RabbitMQ first")


def _without(failed: "Mapping[str, Report]", node: str, report: Report) -> Report:
    """Return a node's report without the failed nodes that ended together with it."""
    together = {name for name, each in failed.items() if node in each.ran_with}
    return Report(report.state, report.ran_with - together, has_claim=report.has_claim)


def _plan_with_mnesia(here: str, reports: "Mapping[str, Report]") -> StartPlan:
    """Let one node start first; `reports` are those with data, in order of preference.

    A node publishes its claim before it reads the others', so of two nodes with a claim
    at least one sees the other.
    """
    claims = [each for each in reports if reports[each].has_claim]
    first = claims[0] if claims else _newest(reports)
    if first is None:
        needed = {name for each in reports.values() for name in each.ran_with}
        absent = ", ".join(sorted(needed - reports.keys()))
        return StartPlan(
            wait=f"waiting for {absent}, which may have newer data (see action"
            " `force-boot`)"
        )
    if first != here:
        return StartPlan(wait=f"waiting for {first} to start RabbitMQ first")
    if claims == [here]:
        return StartPlan(is_first=True)
    rivals = ", ".join(claims[1:]) or "the other members"
    return StartPlan(wait=f"waiting for {rivals} to let it start first", is_first=True)


def _newest(reports: "Mapping[str, Report]") -> str | None:
    """Return a node that ran last, on the largest side; None if it may be absent."""

    def has_outlived(one: str, other: str) -> bool:
        return one in reports[other].ran_with and other not in reports[one].ran_with

    def side_size(node: str) -> int:
        return sum(
            each in reports[node].ran_with or node in reports[each].ran_with
            for each in reports
        )

    complete = [e for e in reports if reports[e].ran_with <= reports.keys()]
    last = [e for e in complete if not any(has_outlived(o, e) for o in reports)]
    if not last and len(complete) == len(reports):  # The files contradict each other.
        last = complete
    return max(last, key=side_size, default=None)
