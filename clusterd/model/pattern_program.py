"""A backtracking matcher for Python's regular expressions that repeats no work.

It tries alternatives in the order of `re`, and so finds the same match. It remembers
the states that have failed, so its steps grow linearly with the name, unless the
pattern has backreferences, lookaround, atomic groups or counted repeats. `re` itself
parses the pattern and tests single characters and anchors.
"""

import re
from dataclasses import dataclass
from enum import Enum, auto
from re import _compiler, _parser  # type: ignore[attr-defined]  # No public parser.
from typing import Any, TypeAlias

Tree: TypeAlias = Any
"""A sequence of (operator, arguments), as `re` parses it."""
_Marks: TypeAlias = tuple[int, ...]
"""The start and the end of each group; -1 if it has not matched."""
_Loops: TypeAlias = tuple[tuple[int, int], ...]
"""For each open repeat: its iterations, and where the last optional one began."""

_REPEATS = ("MAX_REPEAT", "MIN_REPEAT", "POSSESSIVE_REPEAT")
_UNBOUNDED = int(_parser.MAXREPEAT)
_HUGE = 10**12
"""Bounds saturate here."""
_CHARSET_FLAGS = re.ASCII | re.UNICODE


class StepLimitError(Exception):
    """A search needs more steps than it was given."""


def parse(text: str) -> Tree:
    """Parse a regular expression. Raises `re.error`."""
    return _parser.parse(text)


def backtracking_bound(tree: Tree, length: int) -> int:
    """Return an upper bound on the steps of `re.search` in a text of this length."""
    is_anchored = len(tree) > 0 and tree[0] == (_parser.AT, _parser.AT_BEGINNING)
    starts = 1 if is_anchored else length + 1  # A name has one line.
    return starts * _bound(tree, length)[1]


def _bound(tree: Tree, length: int) -> tuple[int, int]:
    """Return in how many ways a sequence can match, and the steps to try them all."""
    ways, steps = 1, 1
    for operator, arguments in tree:
        own_ways, own_steps = _item_bound(operator.name, arguments, length)
        steps = min(_HUGE, steps + ways * own_steps)
        ways = min(_HUGE, ways * own_ways)
    return ways, steps


def _item_bound(operator: str, arguments: Any, length: int) -> tuple[int, int]:
    if operator in _REPEATS:
        least, most, body = arguments
        ways, steps = _bound(body, length)
        # An optional iteration that consumes nothing is the last one.
        most = min(most, least + length + 1)
        paths = min(_HUGE, ways ** min(most, _HUGE.bit_length()))
        return (most - least + 1) * paths, (most + 1) * paths * steps
    match operator:
        case "SUBPATTERN":
            return _bound(arguments[-1], length)
        case "BRANCH" | "GROUPREF_EXISTS":
            choices = arguments[1] if operator == "BRANCH" else arguments[1:]
            bounds = [_bound(each or (), length) for each in choices]
            return sum(each[0] for each in bounds), sum(each[1] for each in bounds)
        case "ASSERT" | "ASSERT_NOT":
            return 1, _bound(arguments[1], length)[1]
        case "ATOMIC_GROUP":
            return 1, _bound(arguments, length)[1]
        case "GROUPREF":
            return 1, length + 1
        case _:
            return 1, len(arguments) if operator == "IN" else 1


class _Op(Enum):
    TEST = auto()
    """One character or an anchor."""
    MARK = auto()
    BRANCH = auto()
    ENTER_LOOP = auto()
    LOOP = auto()
    REFERENCE = auto()
    IF_GROUP = auto()
    ATOMIC = auto()
    LOOK = auto()
    ACCEPT = auto()


@dataclass(eq=False, slots=True)
class _Node:
    op: _Op
    then: Any = None
    """The node that follows."""
    data: Any = None


_ACCEPT = _Node(_Op.ACCEPT)
_State: TypeAlias = tuple[_Node, int, _Loops, _Marks]


class Program:
    """A parsed pattern as a graph of instructions."""

    def __init__(self, tree: Tree) -> None:
        self._groups: int = tree.state.groups
        self._referenced: set[int] = set()
        self._start = self._sequence(tree, tree.state.flags, _ACCEPT)

    def search(self, name: str, limit: int) -> tuple[tuple[str, ...] | None, int]:
        """Return the first match with its groups, and the steps taken.

        Raises StepLimitError.
        """
        search = _Search(name, sorted(self._referenced), limit)
        unset = (-1,) * (2 * self._groups - 1)
        starts = reversed(range(len(name) + 1))
        found = search.run([(self._start, at, (), (at, *unset)) for at in starts])
        if found is None:
            return None, search.steps
        end, marks = found
        groups = (_group(name, marks, each) or "" for each in range(1, self._groups))
        return (name[marks[0] : end], *groups), search.steps

    def _sequence(self, tree: Tree, flags: int, then: _Node) -> _Node:
        for operator, arguments in reversed(list(tree)):
            then = self._item(operator, arguments, flags, then)
        return then

    def _item(self, operator: Any, arguments: Any, flags: int, then: _Node) -> _Node:
        match operator.name:
            case "SUBPATTERN":
                group, added, removed, body = arguments
                kept = flags & ~_CHARSET_FLAGS if added & _CHARSET_FLAGS else flags
                flags = (kept | added) & ~removed
                if group is None:
                    return self._sequence(body, flags, then)
                end = _Node(_Op.MARK, then, 2 * group + 1)
                return _Node(_Op.MARK, self._sequence(body, flags, end), 2 * group)
            case "BRANCH":
                choices = [self._sequence(e, flags, then) for e in arguments[1]]
                return _Node(_Op.BRANCH, data=choices[::-1])
            case "MAX_REPEAT" | "MIN_REPEAT":
                least, most, body = arguments
                loop = _Node(_Op.LOOP, then)
                is_greedy = operator.name == "MAX_REPEAT"
                loop.data = (least, most, is_greedy, self._sequence(body, flags, loop))
                return _Node(_Op.ENTER_LOOP, loop)
            case "POSSESSIVE_REPEAT":
                least, most, body = arguments
                once = [(_parser.ATOMIC_GROUP, body)]
                repeat = [(_parser.MAX_REPEAT, (least, most, once))]
                return self._item(_parser.ATOMIC_GROUP, repeat, flags, then)
            case "ATOMIC_GROUP":
                return _Node(
                    _Op.ATOMIC, then, self._sequence(arguments, flags, _ACCEPT)
                )
            case "ASSERT" | "ASSERT_NOT":
                direction, body = arguments
                behind = body.getwidth()[0] if direction < 0 else 0
                start = self._sequence(body, flags, _ACCEPT)
                return _Node(_Op.LOOK, then, (start, behind, operator.name == "ASSERT"))
            case "GROUPREF":
                self._referenced.add(arguments)
                return _Node(_Op.REFERENCE, then, (arguments, flags & re.IGNORECASE))
            case "GROUPREF_EXISTS":
                group, *bodies = arguments
                self._referenced.add(group)
                yes, no = (self._sequence(e or (), flags, then) for e in bodies)
                return _Node(_Op.IF_GROUP, data=(group, yes, no))
            case _:
                return _Node(_Op.TEST, then, _Test(operator, arguments, flags))


class _Test:
    """Matches one character or anchor with `re`; compiled on first use."""

    def __init__(self, operator: Any, arguments: Any, flags: int) -> None:
        self._item, self._flags = (operator, arguments), flags
        self._compiled: re.Pattern[str] | None = None

    def match(self, name: str, at: int) -> re.Match[str] | None:
        if self._compiled is None:
            tree = _parser.SubPattern(_parser.State(), [self._item])
            self._compiled = _compiler.compile(tree, self._flags)
        return self._compiled.match(name, at)


def _group(name: str, marks: _Marks, group: int) -> str | None:
    start, end = marks[2 * group : 2 * group + 2]
    return name[start:end] if 0 <= start <= end else None


class _Search:
    """One search of a name, with its step count."""

    def __init__(self, name: str, referenced: list[int], limit: int) -> None:
        self._name = name
        self._read_marks = [2 * each + end for each in referenced for end in (0, 1)]
        self._limit = limit
        self.steps = 0

    def run(self, pending: list[_State]) -> tuple[int, _Marks] | None:
        """Try the states, last first; return the end and marks of the first match."""
        tried: set[object] = set()
        while pending:
            self.steps += 1
            if self.steps > self._limit:
                raise StepLimitError
            node, at, loops, marks = pending.pop()
            if node.op is _Op.TEST:
                if found := node.data.match(self._name, at):
                    pending.append((node.then, found.end(), loops, marks))
                continue
            if node.op is _Op.ACCEPT:
                return at, marks
            if node.op in (_Op.LOOP, _Op.BRANCH):
                # Everything that decides whether the rest of the pattern matches.
                progress = [(count, began == at) for count, began in loops]
                key = (node, at, *progress, *[marks[e] for e in self._read_marks])
                if key in tried:
                    continue
                tried.add(key)
            following = self._following(node, at, loops, marks)
            self.steps += len(following) // 4 + len(marks) // 64
            pending += following
        return None

    def _following(
        self, node: _Node, at: int, loops: _Loops, marks: _Marks
    ) -> list[_State]:
        """Return the states after `node`, the preferred one last."""
        match node.op:
            case _Op.MARK:
                marks = (*marks[: node.data], at, *marks[node.data + 1 :])
            case _Op.BRANCH:
                return [(each, at, loops, marks) for each in node.data]
            case _Op.ENTER_LOOP:
                loops = (*loops, (0, -1))
            case _Op.LOOP:
                return _iterate(node, at, loops, marks)
            case _Op.REFERENCE:
                group, ignores_case = node.data
                if (text := _group(self._name, marks, group)) is None:
                    return []
                here, at = self._name[at : at + len(text)], at + len(text)
                if here != text and not (ignores_case and here.lower() == text.lower()):
                    return []
            case _Op.IF_GROUP:
                group, yes, no = node.data
                is_unset = _group(self._name, marks, group) is None
                return [(no if is_unset else yes, at, loops, marks)]
            case _Op.ATOMIC:
                if (found := self.run([(node.data, at, (), marks)])) is None:
                    return []
                at, marks = found
            case _:
                start, behind, is_wanted = node.data
                first = [(start, at - behind, (), marks)] if behind <= at else []
                if ((found := self.run([*first])) is not None) != is_wanted:
                    return []
                marks = marks if found is None else found[1]
        return [(node.then, at, loops, marks)]


def _iterate(loop: _Node, at: int, loops: _Loops, marks: _Marks) -> list[_State]:
    least, most, is_greedy, body = loop.data
    outer, (count, began) = loops[:-1], loops[-1]
    if count < least:
        return [(body, at, (*outer, (count + 1, began)), marks)]
    leave = (loop.then, at, outer, marks)
    if count >= most or began == at:  # An empty iteration is the last one.
        return [leave]
    counted = count if most == _UNBOUNDED else count + 1
    again = (body, at, (*outer, (counted, at)), marks)
    return [leave, again] if is_greedy else [again, leave]
