"""Count and print the results of a differential run."""

from collections import Counter
from dataclasses import dataclass, field

from tests.bench.differential.compare import Outcome
from tests.bench.differential.verdict import DECISIONS


@dataclass(slots=True)
class Report:
    """Every input is counted once: the same, known, or unexplained."""

    inputs: int = 0
    skipped: int = 0
    same: int = 0
    decided_alike: int = 0
    known: Counter[str] = field(default_factory=Counter)
    explained: int = 0
    parts: Counter[str] = field(default_factory=Counter)

    def add(self, outcome: Outcome) -> None:
        """Count one."""
        if outcome.error:
            self.skipped += 1
            return
        self.inputs += 1
        self.decided_alike += not outcome.differing & (DECISIONS | {"crash"})
        if not outcome.differing:
            self.same += 1
        elif outcome.known:
            self.explained += 1
            self.known.update(outcome.known)
        else:
            self.parts.update(outcome.differing)

    @property
    def share(self) -> float:
        """The share that agrees, or differs exactly as a known old rule does."""
        return (self.same + self.explained) / self.inputs if self.inputs else 1.0

    def lines(self) -> list[str]:
        """Return the report as lines of text."""
        rest = self.inputs - self.same - self.explained
        return [
            f"{self.inputs} inputs, {self.skipped} skipped",
            self._line("same decisions (summary, actions, edges)", self.decided_alike),
            self._line("same in everything, scores included", self.same),
            self._line("differ in a known way", self.explained),
            *(f"    {count:6d}  {name}" for name, count in self.known.most_common()),
            self._line("unexplained", rest),
            *(f"    {count:6d}  {name} differ" for name, count in self.parts.items()),
            f"agreement {100 * self.share:.2f} % (the same or explained)",
        ]

    def _line(self, text: str, count: int) -> str:
        share = 100 * count / self.inputs if self.inputs else 0.0
        return f"{count:6d}  {share:6.2f} %  {text}"
