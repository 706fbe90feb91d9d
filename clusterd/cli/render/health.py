"""Render the output of `clusterctl cluster health`."""

from clusterd.cli.picture import Ink, Line, Picture, Span, folded, line
from clusterd.state.documents import HealthDocument

_SIGNS = {
    "ok": Span("✔", Ink.GOOD),
    "warning": Span("⚠", Ink.WARN),
    "error": Span("✖", Ink.BAD),
}


def health_picture(document: HealthDocument, width: int) -> Picture:
    """Render one line per check, with the suggested fix below each finding."""
    checks = document["checks"]
    column = max(len(each["check"]) for each in checks) + 2
    indent = " " * (column + 3)
    lines: list[Line] = []
    for each in checks:
        name = each["check"].ljust(column)
        first, *rest = folded(each["text"], width - len(indent))
        lines.append(line(" ", _SIGNS[each["verdict"]], " ", name, first))
        lines += [line(indent, more) for more in rest]
        if each["next"]:
            hints = folded(f"→ {each['next']}", width - len(indent))
            lines += [line(indent, Span(hint, Ink.DIM)) for hint in hints]
    return (*lines, _summary(document))


def _summary(document: HealthDocument) -> Line:
    verdicts = [each["verdict"] for each in document["checks"]]
    counts = [
        f"{number} {word}{'' if number == 1 else 's'}"
        for word in ("error", "warning")
        if (number := verdicts.count(word))
    ]
    nodes = ", ".join(document["examined"])
    return line(f"{nodes}: {' and '.join(counts) or 'ready'}")
