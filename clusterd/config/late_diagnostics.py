"""Place the diagnostics of checks that run after loading, and limit their number."""

import re
from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache

from clusterd.config.diagnostic import Code, Diagnostic, Severity, Span
from clusterd.config.findings import Finding
from clusterd.config.loader import Loaded
from clusterd.config.report import SHOWN_MAX, START, Report, omitted_text, split_lines
from clusterd.config.yaml_tree import MappingNode, Node, Scalar, read

_QUOTED = re.compile(r"`([^`]+)`")


def add_diagnostics(
    loaded: Loaded,
    text: str,
    file: str,
    code: Code,
    messages: Iterable[str],
    hint: str | None = None,
    severity: Severity = Severity.ERROR,
    *,
    was_allowed: bool = False,
) -> Loaded:
    """Add a diagnostic for each message. An error discards the configuration.

    An error is a finding, so it is only a warning if `loaded` accepts it.

    Each diagnostic points at the last `quoted` word of its message. The words are
    looked up among the keys and values of `text`, each after the previous one.
    """
    found, findings = [], set(loaded.findings)
    for message in messages:
        is_error = severity is Severity.ERROR
        if is_error:
            finding = Finding(code=code, message=message, was_allowed=was_allowed)
            findings.add(finding)
            is_error = finding not in loaded.accepted
        lines, places = _index(text)
        at = START
        for word in _QUOTED.findall(message):
            spans = places.get(word, ())
            if (next_one := bisect_left(spans, at)) < len(spans):
                at = spans[next_one]
        excerpt = lines[at.line - 1]
        found.append(
            Diagnostic(
                code=code,
                message=message,
                file=file,
                span=at,
                severity=Severity.ERROR if is_error else Severity.WARNING,
                excerpt=excerpt,
                hint=hint,
            )
        )
    if any(each.severity is Severity.ERROR for each in found):
        loaded = replace(loaded, configuration=None)
    diagnostics = (*loaded.diagnostics, *found)
    return replace(loaded, diagnostics=diagnostics, findings=frozenset(findings))


def limit_diagnostics(diagnostics: Sequence[Diagnostic]) -> tuple[Diagnostic, ...]:
    """Keep `SHOWN_MAX` diagnostics, errors before warnings, and count the others."""
    found = [each for each in diagnostics if each.code is not Code.TOO_MANY]
    if len(found) <= SHOWN_MAX:
        return tuple(diagnostics)
    omitted = len(found) - SHOWN_MAX + sum(each.omitted for each in diagnostics)
    ranked = sorted(
        range(len(found)), key=lambda n: found[n].severity is Severity.WARNING
    )
    shown = [found[n] for n in sorted(ranked[:SHOWN_MAX])]
    count = replace(
        shown[-1],
        code=Code.TOO_MANY,
        message=omitted_text(omitted),
        severity=found[ranked[0]].severity,
        hint=None,
        omitted=omitted,
    )
    return (*shown, count)


@lru_cache(maxsize=1)
def _index(text: str) -> tuple[Sequence[str], Mapping[str, Sequence[Span]]]:
    """Return the lines, and the ascending positions of each key and value.

    The text is parsed again, because `Loaded` is pickled and carries no such spans.
    """
    text = text.removeprefix("\ufeff")
    lines = split_lines(text)
    root = read(text, Report("", lines))
    places: dict[str, list[Span]] = {}
    for each in _scalars(root) if root is not None else ():
        places.setdefault(each.text, []).append(each.span)
    return lines, {word: sorted(spans) for word, spans in places.items()}


def _scalars(node: Node) -> Iterator[Scalar]:
    if isinstance(node, Scalar):
        yield node
    elif isinstance(node, MappingNode):
        for key, value in node.entries:
            yield key
            yield from _scalars(value)
    else:
        for item in node.items:
            yield from _scalars(item)
