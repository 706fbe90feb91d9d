"""Render the output of `clusterctl cluster health`."""

import re

from clusterd.cli.layout import Line, Lines, Span, Style, count_noun, line, wrap_text
from clusterd.state.documents import HealthCheckDocument, HealthDocument, Verdict
from clusterd.state.name_lists import abbreviate

_SIGNS = {
    "ok": Span("✔", Style.GOOD),
    "warning": Span("⚠", Style.WARN),
    "error": Span("✖", Style.BAD),
}
_ADVICE = Span("•")
"""For `ok` with a suggested step. Released clients know no fourth verdict."""
_WORD_BOUNDARY = re.compile(r"([\s,:;()]+)")
_NODES = "\0"


def render_health(document: HealthDocument, width: int) -> Lines:
    """Render one line per check, with the suggested fix below each finding."""
    checks = _merged(document)
    column = max(len(each["check"]) for each in checks) + 2
    indent = " " * (column + 3)
    lines: list[Line] = []
    for each in checks:
        name = each["check"].ljust(column)
        first, *rest = wrap_text(each["text"], width - len(indent))
        is_advice = each["verdict"] == "ok" and each["next"]
        sign = _ADVICE if is_advice else _SIGNS[each["verdict"]]
        lines.append(line(" ", sign, " ", name, first))
        lines += [line(indent, more) for more in rest]
        if each["next"]:
            hints = wrap_text(f"→ {each['next']}", width - len(indent))
            lines += [line(indent, Span(hint, Style.DIM)) for hint in hints]
    return (*lines, _summary(checks, document["examined"]))


def _merged(document: HealthDocument) -> list[HealthCheckDocument]:
    """Return the checks, with one finding for those that differ only in their node."""
    examined = set(document["examined"])
    alike: dict[tuple[str, Verdict, str, str], list[str]] = {}
    for each in document["checks"]:
        text, hint = each["text"], each["next"]
        words = _WORD_BOUNDARY.split(text)
        named = [word for word in words if word in examined]
        # Only a step that is the same command on each node can be shared.
        if len(named) == 1 and hint.startswith(prefix := f"on {named[0]}: "):
            text = "".join(_NODES if word in named else word for word in words)
            hint = f"on {_NODES}: {hint.removeprefix(prefix)}"
        alike.setdefault((each["check"], each["verdict"], text, hint), []).extend(named)
    return [
        {
            "check": check,
            "verdict": verdict,
            "text": text.replace(_NODES, ", ".join(nodes)),
            "next": hint.replace(_NODES, ", ".join(nodes)),
        }
        for (check, verdict, text, hint), nodes in alike.items()
    ]


def _summary(checks: list[HealthCheckDocument], examined: list[str]) -> Line:
    verdicts = [each["verdict"] for each in checks]
    counts = [
        count_noun(number, word)
        for word in ("error", "warning")
        if (number := verdicts.count(word))
    ]
    nodes = abbreviate(examined)
    return line(f"{nodes}: {' and '.join(counts) or 'ready'}")
