"""Group the problems of `status` into incidents, for `events: incidents`.

An incident is reported when it begins, when it gets worse or needs a new step from an
operator, and when it is over. It has one entry in the channel's ledger, so another
sender can continue it. The words of that entry's extent are its member problems, and
the *marks* that the receiver has been told: each error, outage and step. The timers are
not stored; a new sender starts them again.
"""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, field

from clusterd.model.names import NodeName
from clusterd.state.replicated import Replicated
from clusterd.views.alerts.failovers import FailoverFinder
from clusterd.views.alerts.messages import (
    PROBLEM,
    RESOLVED,
    STEP,
    Change,
    IncidentDetails,
    Phase,
    Problem,
    Problems,
    distinct,
    headline,
)
from clusterd.views.alerts.subjects import (
    is_node,
    is_past,
    service_of,
    subject_of,
)
from clusterd.views.incident_rules import GATHER, QUIET, RELATED, REMOTES
from clusterd.views.proxy_names import with_proxy_names
from clusterd.views.status import described_entry

RECOVERY = 120.0
"""Seconds after a node's return from which other problems are separate incidents."""
UPDATE_GAP = 300.0
"""Seconds between two updates, unless the second is urgent. A member or mark that is
absent for as long is forgotten, so that its return is reported."""
_MEMBER, _ERROR, _OUTAGE = "+", "error ", "outage "
_FROM_LOST_NODE = ("resource-on-lost-node", "resource-hosts-offline")
_INDEPENDENT = ("certificate", "provider-token", "disk-", "host-alert-")
"""The beginnings of the kinds that no other fault causes."""
_SHOWN, _LISTED = 3, 20
"""The problems and failovers in the text of a message, and in its details."""


@dataclass
class _New:
    """A problem that belongs to no reported incident yet; it may have ended."""

    problem: Problem
    began: float
    began_wall: float


@dataclass
class _Timers:
    """The steady times of one reported incident."""

    changed: float
    """When it last gained a problem, or had one that can cause others."""
    active: float
    subject_active: float
    """When it last had a problem of its own subject."""
    updated: float = float("-inf")
    seen: dict[str, float] = field(default_factory=dict)
    """When each word of the extent last applied."""
    untold: dict[str, float] = field(default_factory=dict)
    """Since when each mark that is not in the extent has applied."""


class IncidentTracker:
    """Compares the current problems with the reported incidents of one channel."""

    def __init__(self) -> None:
        self._new: dict[str, _New] = {}
        self._timers: dict[str, _Timers] = {}

    def changes(
        self,
        known: Problems,
        current: Problems,
        kept: Collection[str] | None,
        state: Replicated,
        clocks: tuple[float, float],
        *,
        subject: str = "",
    ) -> Iterator[Change]:
        """Yield what differs from the ledger `known`; `clocks` are steady and wall.

        The problems in `kept` may still exist; with None, no incident may end. With
        `subject`, all new problems are about that.
        """
        now, wall = clocks
        active = {
            key: each
            for key, each in current.items()
            if not is_past(each["document"], state, wall)
        }
        self._timers = {
            key: self._timers.get(key) or _Timers(now, now, now) for key in known
        }
        owned = {member for each in known.values() for member in members(each)}
        self._new = {k: v for k, v in self._new.items() if k not in owned}
        for key in active.keys() - owned:
            self._new.setdefault(key, _New(active[key], now, wall)).problem = active[
                key
            ]
        joining = self._assign(known, active, state, now, subject)
        for key, entry in known.items():
            added = joining.get(key, {})
            if entry["extent"] or not added:
                joining.pop(key, None)
                self._new = {k: v for k, v in self._new.items() if k not in added}
                keys = {*members(entry), *added}
                found = {k: active[k] for k in sorted(keys & active.keys())}
                is_kept = kept is None or not keys.isdisjoint(kept)
                if found or is_kept:
                    self._timers[key].active = now
                if subject:
                    self._timers[key].subject_active = now
                if change := self._continue(key, entry, found, state, clocks):
                    yield change
        for key, added in joining.items():
            if now - min(each.began for each in added.values()) >= GATHER:
                self._new = {k: v for k, v in self._new.items() if k not in added}
                begun = _begin(key, added, active, state, subject)
                if kept is not None and added.keys().isdisjoint({*active, *kept}):
                    begun = begun._replace(
                        text=f"{begun.text}; status no longer shows this"
                    )
                yield begun

    def _assign(
        self,
        known: Problems,
        active: Problems,
        state: Replicated,
        now: float,
        subject: str,
    ) -> dict[str, dict[str, _New]]:
        """Return the new problems by the key of their incident, which may be new."""
        opened: dict[str, str] = {}  # By subject, the incident that accepts problems.
        for key, entry in known.items():
            if now - self._timers[key].changed <= RELATED or not entry["extent"]:
                opened[entry.get("subject", key)] = key
        for key, entry in known.items():  # A certificate may expire after its warning.
            for member in active.keys() & members(entry):
                if _is_invalid_certificate(active[member]):
                    opened.setdefault(_subject(member, active[member], state), key)
        subjects = {
            key: subject or _subject(key, each.problem, state)
            for key, each in self._new.items()
        }
        joining: dict[str, dict[str, _New]] = {}
        for key in sorted(subjects, key=lambda each: not is_node(subjects[each])):
            new, about = self._new[key], subjects[key]
            if about not in opened and not is_node(about):
                about = _causing_node(new, opened, state) or about
            is_taken = about in known
            incident = opened.setdefault(about, f"{about}/{key}" if is_taken else about)
            joining.setdefault(incident, {})[key] = new
        return joining

    def _continue(
        self,
        key: str,
        entry: Problem,
        found: Problems,
        state: Replicated,
        clocks: tuple[float, float],
    ) -> Change | None:
        """Return the end or update of a reported incident, or a change of its entry."""
        timers, now = self._timers[key], clocks[0]
        subject = entry.get("subject", key)
        about = {subject_of(each["document"], state) for each in found.values()}
        if subject in about or not found or not is_node(subject):
            timers.subject_active = now
        if now - timers.active >= QUIET or now - timers.subject_active >= RECOVERY:
            return _message("resolved", key, entry, found, state)
        if any(map(_is_acute, found.values())):
            timers.changed = now
        told, marks = set(entry["extent"]), _marks(found, state)
        words = {*marks, *(_MEMBER + each for each in found)}
        timers.seen = {
            word: now if word in words else timers.seen.get(word, now) for word in told
        }
        timers.untold = {e: timers.untold.get(e, now) for e in marks.keys() - told}
        extent = {word for word in told if now - timers.seen[word] < UPDATE_GAP}
        if added := words - told - marks.keys():
            extent, timers.changed = extent | added, now
        due = [mark for mark, since in timers.untold.items() if now - since >= GATHER]
        is_urgent = any(_is_urgent(mark, marks[mark]) for mark in due)
        if is_urgent or (due and now - timers.updated >= UPDATE_GAP):
            timers.updated = timers.changed = now
            worst = max((marks[mark] for mark in due), key=_rank)
            extent |= marks.keys()
            updated: Problem = {**entry, **worst, "extent": sorted(extent)}
            return _message("updated", key, updated, found, state)
        if extent == told or not extent:
            return None
        return Change("", key, {**entry, "extent": sorted(extent)})


def members(entry: Problem) -> list[str]:
    """Return the keys of the problems that belong to an incident in a ledger."""
    return [e.removeprefix(_MEMBER) for e in entry["extent"] if e.startswith(_MEMBER)]


def _subject(key: str, problem: Problem, state: Replicated) -> str:
    document = problem["document"]
    is_independent = document.get("kind", "").startswith(_INDEPENDENT)
    if is_independent and not _is_invalid_certificate(problem):
        return key
    subject = subject_of(document, state)
    # Nothing is started until a restore is confirmed.
    return "restore" if state.awaits_confirmation and not is_node(subject) else subject


def _is_invalid_certificate(problem: Problem) -> bool:
    """Tell whether a problem is a certificate that makes its service fail."""
    document = problem["document"]
    return (document.get("kind"), document["severity"]) == ("certificate", "error")


def _is_acute(problem: Problem) -> bool:
    """Tell whether a problem can cause others, however long it has lasted."""
    document = problem["document"]
    is_failing = document.get("kind") in (
        "earlier-failure",
        "restart-loop",
        "node-down",
    )
    return is_failing or document["severity"] == "error"


def _causing_node(new: _New, opened: Collection[str], state: Replicated) -> str:
    """Return the subject of the node whose loss or return explains a new problem."""
    kind = new.problem["document"].get("kind", "")
    if kind.startswith(_INDEPENDENT):
        return ""
    changes: list[tuple[float, str]] = []
    for subject in filter(is_node, opened):
        member = state.member(NodeName(subject.removeprefix("node ")))
        nodes = state.remotes if subject == REMOTES else filter(None, [member])
        changes += ((abs(new.began_wall - e.since_wall), subject) for e in nodes)
    distance, subject = min(changes, default=(0.0, ""))
    return subject if distance <= RELATED or kind in _FROM_LOST_NODE else ""


def _marks(found: Problems, state: Replicated) -> dict[str, Problem]:
    """Return each fact whose arrival makes an incident worse, with its problem."""
    marks: dict[str, Problem] = {}
    for key, problem in found.items():
        document = problem["document"]
        kind = document.get("kind", "")
        names = document.get("resources") or [document["what"]]
        if kind.startswith("node-"):
            names = [f"node {each}" for each in document.get("nodes", ())] or names
        elif not kind.startswith("resource-"):  # Those kinds replace each other.
            names = [key]
        words = [each for each in problem["extent"] if each.startswith(STEP)]
        if document["severity"] == "error":
            words += [_ERROR + name for name in names]
        if document.get("outage"):
            words.append(_OUTAGE + document["what"])
        marks |= dict.fromkeys(words, problem)
    return marks


def _is_urgent(mark: str, problem: Problem) -> bool:
    """Tell whether a mark is an outage or a failed fencing."""
    kind = problem["document"].get("kind")
    return mark.startswith(_OUTAGE) or kind == "fencing-failed"


def _rank(problem: Problem) -> tuple[bool, ...]:
    """Order problems for the headline: a restore, an outage, an error, then a node."""
    document = problem["document"]
    is_error = document["severity"] == "error"
    kind, is_outage = document.get("kind"), bool(document.get("outage"))
    is_cause = kind in ("no-quorum", "node-down", "restart-loop")
    return kind == "restore-unconfirmed", is_outage, is_error, is_cause


def _begin(
    key: str, added: dict[str, _New], active: Problems, state: Replicated, subject: str
) -> Change:
    """Report the problems that still exist, or those that did if all have ended.

    The cause is reported even if it is over: a node's own problem, or else an outage.
    """
    seen = {name: each.problem for name, each in added.items()}
    first = next(iter(seen))  # `_assign` puts the problems of nodes first.
    about = subject or _subject(first, seen[first], state)

    def is_cause(name: str, problem: Problem) -> bool:
        if is_node(about):
            return _subject(name, problem, state) == about
        return bool(problem["document"].get("outage"))

    found = {k: e for k, e in seen.items() if k in active or is_cause(k, e)} or seen
    causes = [e for k, e in found.items() if _subject(k, e, state) == about]
    entry: Problem = {
        **max(found.values(), key=_rank),
        "subject": about,
        "began_wall": min(each.began_wall for each in added.values()),
        "extent": sorted({*_marks(found, state), *(_MEMBER + each for each in seen)}),
    }
    if causes and is_node(about) and not subject:
        entry["title"] = max(causes, key=_rank)["document"]["text"]
    return _message("opened", key, entry, found, state)


def _message(
    phase: Phase, key: str, entry: Problem, found: Problems, state: Replicated
) -> Change:
    document, began_wall = entry["document"], entry.get("began_wall", 0.0)
    problems = [e["document"] for e in sorted(found.values(), key=_rank, reverse=True)]
    others = distinct(each["text"] for each in problems if each != document)
    failovers: list[str] = []
    moves: list[str] = []
    if phase == "resolved":
        title = entry.get("title") or document["text"]
        if document.get("kind") == "earlier-failure" and not entry.get("title"):
            name = with_proxy_names(document["what"], state.configuration)
            title = f"{name} has not failed again"
        text = f"resolved: {title}{_listed('remaining', others)}"
    else:
        failovers, moves = _failovers(entry.get("subject", key), began_wall, state)
        text = headline(document) + _listed("also", others) + _listed("moved", moves)
        text = f"update: {text}" if phase == "updated" else text
    details: IncidentDetails = {
        "id": f"{key}@{began_wall:.0f}",
        "phase": phase,
        "began_wall": began_wall,
        "problems": problems[:_LISTED],
        "failovers": failovers[-_LISTED:],
    }
    return Change(
        RESOLVED if phase == "resolved" else PROBLEM, key, entry, text, details
    )


def _listed(label: str, texts: list[str]) -> str:
    more = f" and {len(texts) - _SHOWN} more" if len(texts) > _SHOWN else ""
    return f"; {label}: {', '.join(texts[:_SHOWN])}{more}" if texts else ""


def _failovers(
    subject: str, began_wall: float, state: Replicated
) -> tuple[list[str], list[str]]:
    """Return an incident's failovers in full, and briefly those to another node."""
    finder, texts = FailoverFinder(), []
    moves: dict[str, str] = {}
    for entry in state.history:
        found = finder.read(described_entry(entry, state))
        if found is None or found["at_wall"] < began_wall - GATHER:
            continue
        name, source, target = found["subjects"]
        title = found.get("title") or name.partition(":")[0]
        if moves.get(title) == source != target:
            del moves[title]  # It has left that node again.
        if subject in (f"node {source}", service_of(name, state)):
            texts.append(found["text"].removeprefix("failover: "))
            if source != target:
                moves[title] = target
    return texts, [f"{name} to {target}" for name, target in moves.items()]
