"""Render the output of `clusterctl cluster health`."""

from clusterd.cli.layout import Line, Lines, Span, Style, count_noun, line, wrap_text
from clusterd.state.documents import HealthDocument
from clusterd.state.name_lists import abbreviate

_SIGNS = {
    "ok": Span("✔", Style.GOOD),
    "warning": Span("⚠", Style.WARN),
    "error": Span("✖", Style.BAD),
}
_ADVICE = Span("•")
"""For `ok` with a suggested step. Released clients know no fourth verdict."""


def render_health(document: HealthDocument, width: int) -> Lines:
    """Render one line per check, with the suggested fix below each finding."""
    checks = document["checks"]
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
    return (*lines, _summary(document))


def _summary(document: HealthDocument) -> Line:
    verdicts = [each["verdict"] for each in document["checks"]]
    counts = [
        count_noun(number, word)
        for word in ("error", "warning")
        if (number := verdicts.count(word))
    ]
    nodes = abbreviate(document["examined"])
    return line(f"{nodes}: {' and '.join(counts) or 'ready'}")
