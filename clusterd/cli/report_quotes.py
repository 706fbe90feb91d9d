"""Cut what agents have said out of the messages in a report.

An exit reason can hold anything that a service prints, so no pattern finds the
passwords in it. A message quotes one after a colon or in parentheses, or is the bare
reason. It is shown only as far as it is known to consist of clusterd's own words.
"""

import re
from collections.abc import Collection

from clusterd.model.result import ExitCode
from clusterd.model.secrets import HIDDEN

_OWN_KINDS = re.compile(
    r"(node|link|lease|peer|disk|secret|file|user|certificates?|watchdog)(-.+)?"
    r"|no-(quorum|coordinator|link)|quorum(-regained)?|coordinator|split-brain|alone"
    r"|isolated|joined|left|audit|decided|transition|fenced|thawed|stalled|waiting"
    r"|stopping|cannot-run|not-joined|join-refused|not-punctual|links|packets|clocks"
    r"|versions|tasks|timing|builds|files|ports|managers|units|members|nodes|remotes"
    r"|resource-(on-lost-node|hosts-offline|multiply-active)|restore-unconfirmed"
)
"""The events, problems, checks and lists that quote an agent only after a failure."""
_FAILURE = re.compile(r"\b(?:fail(?:ed|s)|degraded)\b")
_QUOTE_START = re.compile(r": | \(|$")
_OPERATION = r"(?:start|stop|monitor|promote|demote|reload(?:-agent)?|migrate_\w+)"
_OWN_PHRASES = (
    r"exit(?:ed with)?(?: status| code)? \d{1,3}",
    *(rf"\({each.name.lower().replace('_', ' ')}\)" for each in ExitCode),
    r"Resource agent did not complete within [\d.]+s|timeout|interrupted by SIG[A-Z]+",
    r"process \d+ is gone|`[a-z/][\w./-]*` exited \d{1,3}",
    r"it failed \d+ times soon after starting|restarts wait [\d.]+ s, because",
)


class Quotes:
    """Cuts messages; `names` are those of the cluster's nodes and resources."""

    def __init__(self, names: Collection[str]) -> None:
        name = "|".join(map(re.escape, sorted(names, key=len, reverse=True))) or "(?!)"
        failed = rf"{_OPERATION} failed(?: \d+ times)? on (?:{name})(?:, (?:{name}))*"
        phrase = "|".join((failed, *_OWN_PHRASES))
        self._own_words = re.compile(rf"(?:(?:{phrase})(?:[:;]? |\)?$))*")

    def cut_sentence(self, kind: str, text: str) -> str:
        """Cut a message that begins with clusterd's words, such as an event's text."""
        position = 0
        if _OWN_KINDS.fullmatch(kind):
            if (failure := _FAILURE.search(text)) is None:
                return text
            position = failure.end()
        start = _QUOTE_START.search(text, position)
        assert start is not None, "the end of the text matches"
        head, rest = text[: start.end()], self._own_part(text[start.end() :])
        is_open = start[0] == " (" and rest.endswith(HIDDEN)
        return f"{head}{rest})" if is_open else head + rest

    def cut_reason(self, kind: str, text: str) -> str:
        """Cut a message that may be an agent's from its first word, such as a cause."""
        if _OWN_KINDS.fullmatch(kind):
            return self.cut_sentence(kind, text)
        return self._own_part(text)

    def _own_part(self, text: str) -> str:
        own = self._own_words.match(text)
        assert own is not None, "the empty text matches"
        return text if own.end() == len(text) else own[0] + HIDDEN
