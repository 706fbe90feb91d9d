"""Match the regular expressions of a configuration in a bounded number of steps.

Location and fencing level patterns are evaluated in the daemon's event loop and in the
planner, where `re` could backtrack for hours. They keep the syntax and the results of
`re`. A search goes to `re` only if the pattern's structure proves it short; otherwise
`pattern_program` runs it. Limits count steps, so all nodes get the same result. See
docs/decisions/model-bounded-patterns.md.
"""

import re
from functools import lru_cache

from clusterd.model.pattern_program import (
    Program,
    StepLimitError,
    backtracking_bound,
    parse,
)

STEPS_MAX = 50_000
"""Steps of `pattern_program` for one pattern and one name."""
NATIVE_STEPS_MAX = 100_000
"""The worst case that is left to `re`, whose steps take nanoseconds."""

Submatches = tuple[str, ...]


class NamePattern:
    """A compiled regular expression for names."""

    def __init__(self, text: str) -> None:
        """Raise ValueError if `text` is not a regular expression."""
        try:
            self._native = re.compile(text)
            self._tree = parse(text)
            self._program = Program(self._tree)
        except (re.error, OverflowError, RecursionError) as error:
            raise ValueError(str(error)) from error
        self._is_native: dict[int, bool] = {}

    def search(self, name: str) -> Submatches | None:
        """Return the first match and its groups, or None.

        A name that exceeds the step limit does not match. `config apply` refuses such
        a pattern; see `steps`.
        """
        if not self._is_short(len(name)):
            return _run(self._program, name)[0]
        match = self._native.search(name)
        return match and (match[0], *match.groups(""))

    def steps(self, name: str) -> int:
        """Return the steps that `search` counts; above `STEPS_MAX` it gives up."""
        return 0 if self._is_short(len(name)) else _run(self._program, name)[1]

    def _is_short(self, length: int) -> bool:
        if length not in self._is_native:
            bound = backtracking_bound(self._tree, length)
            self._is_native[length] = bound <= NATIVE_STEPS_MAX
        return self._is_native[length]


@lru_cache(maxsize=4096)
def compile_pattern(text: str) -> NamePattern:
    """Return the pattern for `text`. Raises ValueError if it is invalid."""
    return NamePattern(text)


@lru_cache(maxsize=32_768)
def _run(program: Program, name: str) -> tuple[Submatches | None, int]:
    """Run a search; it is cached because every plan matches the same names again."""
    try:
        return program.search(name, STEPS_MAX)
    except StepLimitError:
        return None, STEPS_MAX + 1
