"""Express keepalived's election as location scores and stickiness.

The score of a node equals its effective priority. The scheduler, like VRRP, leaves a
resource where it is if the scores are equal.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from itertools import combinations, product

from clusterd.config.import_report import ImportReport
from clusterd.config.keepalived.document import Document, Entry, all_of
from clusterd.config.keepalived.hosts import Host
from clusterd.config.keepalived.instances import OWNER_PRIORITY, Unit
from clusterd.config.keepalived.tracking import Track

STICKINESS = 1000
"""Outweighs every difference of priorities."""
_EXACT_CHECKS_MAX = 5
"""Weighted checks for which every combination of results may get a rule."""

CheckNames = Mapping[tuple[str, str], str]
"""The resource for each kind and name of check."""


class Placement:
    """Places one resource or group as keepalived places `units`."""

    def __init__(
        self,
        resource: str,
        units: Mapping[Host, Unit],
        checks: CheckNames,
        document: Document,
        report: ImportReport,
    ) -> None:
        self._resource = resource
        self._units = units
        self._checks = checks
        self._document = document
        self._report = report
        self._first = next(iter(units.values()))

    def add(self) -> int:
        """Add the constraints, and return the stickiness."""
        stickiness, bonuses = self._preemption()
        is_exact = all(
            len(_weighted(e)) <= _EXACT_CHECKS_MAX for e in self._units.values()
        )
        lowest = min(_extreme(each, -1) for each in self._units.values())
        offset = 0 if is_exact else max(0, 1 - lowest)  # A negative score is a ban.
        for host, unit in self._units.items():
            score = unit.priority + offset + bonuses.get(host, 0)
            if stickiness and unit.master_since is not None:
                score += self._master_bonus(host)
            self._document.add_score(self._resource, host, score)
        self._add_tracks()
        self._note_idle_weights(stickiness if not bonuses else 0)
        if is_exact:
            self._add_limits()
        else:
            self._note(
                "the sums of its weights are not limited to priorities from 1 to 254"
            )
        if others := self._document.restrict(self._resource, self._units):
            names = ", ".join(each.name or "other nodes" for each in others)
            self._note(
                f"it is banned from {names}, for which no file has this instance"
            )
        priorities = [each.priority for each in self._units.values()]
        if len(set(priorities)) < len(priorities):
            self._note(
                "among free hosts of equal priority, keepalived chooses the highest"
                " address and clusterd the node with the fewest resources"
            )
        return stickiness

    def _preemption(self) -> tuple[int, dict[Host, int]]:
        """Return the stickiness, and the bonus of a host that must overcome it."""
        units = self._units
        rivals = [
            host
            for host, unit in units.items()
            if any(
                _can_exceed(unit, e) for other, e in units.items() if other is not host
            )
        ]
        preempting = [each for each in rivals if units[each].preempts]
        if not preempting and not all(each.preempts for each in units.values()):
            return STICKINESS, {}
        if preempting == rivals:
            return 0, {}
        if len(preempting) == 1:
            name = preempting[0].name or "another node"
            self._note(
                f"only {name} preempts. That is kept, but {name} is now also the first"
                " choice while no node has the address"
            )
            return STICKINESS, {preempting[0]: STICKINESS}
        self._note("only some hosts have `nopreempt`; now all of them preempt")
        return 0, {}

    def _master_bonus(self, master: Host) -> int:
        """Return what makes it the first choice; no probe finds its role running."""
        others = (e.priority for host, e in self._units.items() if host is not master)
        bonus = max(0, max(others, default=0) + 1 - self._units[master].priority)
        if bonus:
            self._note(
                f"the score of {master.name} is raised by {bonus}, so that it stays the"
                " master; you can undo that after the takeover"
            )
        return bonus

    def _note_idle_weights(self, stickiness: int) -> None:
        """Report weights with which a failed check never causes a failover."""
        units = list(self._units.values())
        if len(units) < 2 or not any(map(_weighted, units)):
            return
        can_overtake = any(
            _can_exceed(one, other) and _can_exceed(other, one)
            for one, other in combinations(units, 2)
        )
        if stickiness or (not can_overtake and all(e.name for e in self._units)):
            why = (
                "of `nopreempt`" if stickiness else "the priorities differ by too much"
            )
            self._note(
                f"as in keepalived, its weights never move it, because {why}; without"
                " a weight, a check is required"
            )

    def _add_tracks(self) -> None:
        hosts: dict[tuple[str, bool, int], list[Host]] = defaultdict(list)
        for host, unit in self._units.items():
            for each in unit.tracks:
                hosts[self._name(each), each.on_pass, each.weight].append(host)
        for (check, on_pass, weight), chosen in hosts.items():
            result = _result(check, passes=on_pass)
            if on_pass and not weight:  # No result yet must not be a FAULT.
                result = {"attribute": check, "value": 1}
            when = all_of(self._document.on_hosts(chosen, self._units), result)
            entry = {"when": when, "score": weight or "-inf"}
            self._document.add_location(self._resource, check, entry)
        for check in dict.fromkeys(check for check, _, _ in hosts):
            self._document.await_check(self._resource, check)

    def _add_limits(self) -> None:
        """Correct each sum that keepalived would limit to the range 1 to 254."""
        for host, unit in self._units.items():
            for results, total in self._sums(unit):
                if correction := _limited(total, unit) - total:
                    when = all_of(
                        self._document.on_hosts([host], self._units), *results
                    )
                    entry = {"when": when, "score": correction}
                    self._document.add_location(self._resource, "limit", entry)

    def _sums(self, unit: Unit) -> Iterator[tuple[list[Entry], int]]:
        """Yield each combination of check results, and the sum that it gives."""
        tracks = _weighted(unit)
        names = list(dict.fromkeys(map(self._name, tracks)))
        for outcome in product((True, False), repeat=len(names)) if names else ():
            passes = dict(zip(names, outcome, strict=True))
            added = (e.weight for e in tracks if passes[self._name(e)] == e.on_pass)
            results = [_result(name, passes=each) for name, each in passes.items()]
            yield results, unit.priority + sum(added)

    def _name(self, track: Track) -> str:
        return self._checks[track.check.kind, track.check.name]

    def _note(self, text: str) -> None:
        self._report.review(self._first.place, f"`{self._first.name}`: {text}")


def _result(check: str, *, passes: bool) -> Entry:
    """Return the condition for a result. A check without one counts as passed.

    The location key `check` counts it as failed, which would stop an adopted address.
    """
    return {"attribute": check, **({"test": "ne"} if passes else {}), "value": 0}


def _weighted(unit: Unit) -> list[Track]:
    return [each for each in unit.tracks if each.weight]


def _can_exceed(unit: Unit, other: Unit) -> bool:
    """Tell whether some check results give `unit` the higher effective priority."""
    return _limited(_extreme(unit, 1), unit) > _limited(_extreme(other, -1), other)


def _extreme(unit: Unit, sign: int) -> int:
    """Return the highest or lowest sum of the priority and weights."""
    return unit.priority + sum(e.weight for e in unit.tracks if e.weight * sign > 0)


def _limited(total: int, unit: Unit) -> int:
    return (
        total
        if unit.priority == OWNER_PRIORITY
        else min(max(total, 1), OWNER_PRIORITY - 1)
    )
