"""The Jinja2 environment. Every value is escaped; no template marks one as safe."""

import re
import time
from collections.abc import Iterator
from urllib.parse import quote, urlencode

from jinja2 import Environment, PackageLoader, StrictUndefined
from markupsafe import Markup

from clusterd.analysis import explanation_text, status_text
from clusterd.analysis.durations import format_seconds, format_span
from clusterd.model.score import score_text
from clusterd.state.documents import HistoryDocument, IncidentDocument
from clusterd.state.name_lists import abbreviate
from clusterd.views.incident_verdicts import entry_severity
from clusterd.views.incidents import shown_text
from clusterd.views.protection_text import summaries
from clusterd.web.dashboard.graph import relation_words

_TONES = {
    word: tone
    for tone, words in {
        "good": "ok started online serving up unpromoted added joined node-online",
        "lead": "promoted",
        "busy": "starting stopping pending recovering decided",
        "warn": "degraded warning partial unknown changed rejected",
        "held": "standby maintenance unmanaged drain drained",
        "bad": "failed blocked lost offline unreachable down error removed",
        "ban": "banned",
    }.items()
    for word in words.split()
}
"""Each tone has its own colour and its own icon. Other states are `idle`."""
_COMMAND = re.compile(r"((?:clusterctl|journalctl|systemctl) .*?)(?=[;`]|, |$)")


def tone(state: str) -> str:
    """Return the CSS class and icon of a state."""
    return _TONES.get(state.lower(), "idle")


def entry_tone(entry: HistoryDocument) -> str:
    """Return the tone of a history entry: that of its severity, or else of its kind."""
    is_planned = "planned_until_wall" in entry
    return tone(entry_severity(entry) or ("standby" if is_planned else entry["kind"]))


def incident_tone(incident: IncidentDocument) -> str:
    """Return the tone of an incident's severity; `busy` for planned work."""
    if incident["severity"]:
        return tone(incident["severity"])
    entries = incident["entries"]
    if incident["author"] or any("planned_until_wall" in each for each in entries):
        return "busy"
    return "good" if "good" in map(entry_tone, entries) else "idle"


def url(*segments: object, **query: object) -> str:
    """Return a path of this site; empty query values are left out."""
    path = "/".join(quote(str(each), safe="", errors="replace") for each in segments)
    given = {name: value for name, value in query.items() if value}
    return f"/{path}?{urlencode(given, errors='replace')}" if given else f"/{path}"


def split_commands(hint: str) -> Iterator[tuple[str, bool]]:
    """Yield the parts of a hint, and whether each is a command to copy."""
    for number, part in enumerate(_COMMAND.split(hint)):
        if text := part.strip(" ;,`"):
            yield text, bool(number % 2)


def _utc(wall: float, form: str = "%Y-%m-%d %H:%M:%S UTC") -> str:
    try:
        return time.strftime(form, time.gmtime(wall))
    except (OverflowError, OSError, ValueError):  # An expiry in the far future.
        return "never"


_environment = Environment(
    loader=PackageLoader("clusterd.web.dashboard"),
    autoescape=True,
    undefined=StrictUndefined,
    auto_reload=False,
    lstrip_blocks=True,
)
_environment.globals.update(
    url=url,
    words=status_text,
    why=explanation_text,
    relation_words=relation_words,
    protection_summaries=summaries,
)
_environment.filters.update(
    tone=tone,
    entry_tone=entry_tone,
    shown_text=shown_text,
    incident_tone=incident_tone,
    utc=_utc,
    span=format_span,
    seconds=format_seconds,
    score=score_text,
    names=abbreviate,
    split_commands=split_commands,
    number="{:,}".format,
)
_templates = {e: _environment.get_template(e) for e in _environment.list_templates()}
"""Compiled at startup, because compiling would stall all streams."""


def render(template: str, **variables: object) -> Markup:
    """Return the HTML of a template."""
    html = _templates[template].render(variables)
    html = html.encode(errors="replace").decode()  # JSON allows lone surrogates.
    return Markup(html)  # noqa: S704  # Escaped by the template.
