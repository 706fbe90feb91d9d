"""Identify the errors of a configuration by their meaning, not by their position.

A finding is an error that leaves the configuration complete: a check rejects a value,
but the loader can still read it. A finding that the cluster's configuration has too is
only a warning, so that it blocks no other change.
"""

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace

from clusterd.config.diagnostic import Code

_LINE_NUMBER = re.compile(r"\bline \d+")


@dataclass(frozen=True, slots=True, kw_only=True)
class Finding:
    """What is wrong with which value; equal in every layout of the same YAML."""

    code: Code
    message: str
    path: tuple[str, ...] = ()
    """The keys that lead to the value, without list indices.

    Empty if the message itself names the object.
    """
    was_allowed: bool
    """An earlier release accepted the value, so any stored version may have it."""
    repetition: int = 0
    """The number of otherwise equal findings before this one."""


@dataclass(frozen=True, slots=True)
class AcceptedFindings:
    """The findings that are only warnings."""

    listed: frozenset[Finding] = frozenset()
    is_all: bool = False

    def __contains__(self, finding: Finding) -> bool:
        """Tell whether a finding is accepted."""
        return self.is_all or finding in self.listed


NO_FINDINGS = AcceptedFindings()
ALL_FINDINGS = AcceptedFindings(is_all=True)
"""For loading a text that the cluster has stored."""


class Findings:
    """Collects the findings of one text, and numbers the equal ones."""

    def __init__(self) -> None:
        self._counts: Counter[Finding] = Counter()

    def add(
        self, code: Code, message: str, path: Sequence[str], *, was_allowed: bool
    ) -> Finding:
        """Record an error and return its finding."""
        first = Finding(
            code=code,
            message=_LINE_NUMBER.sub("line", message),
            path=tuple(key for key in path if not key.isdecimal()),
            was_allowed=was_allowed,
        )
        self._counts[first] += 1
        return replace(first, repetition=self._counts[first] - 1)

    def collected(self) -> frozenset[Finding]:
        """Return all findings so far."""
        return frozenset(
            replace(first, repetition=number)
            for first, count in self._counts.items()
            for number in range(count)
        )
