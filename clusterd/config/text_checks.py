"""Check that agent parameters, meta attributes and similar strings have valid values.

This includes Pacemaker options and utilization.

The scheduler reads these values as Pacemaker does, replacing what it cannot parse by a
default. The loader rejects such values instead. With `properties.tolerant` it warns,
because an imported configuration must keep its meaning. It also warns about a value
that an earlier version has stored.
"""

import json
import re
from collections.abc import Callable, Iterator, Mapping
from difflib import get_close_matches
from functools import partial
from typing import TypeAlias

from clusterd.config.diagnostic import Code
from clusterd.config.field import choices_of
from clusterd.config.report import Path, Report
from clusterd.config.values import (
    InvalidValueError,
    read_duration,
    read_flag,
    read_score,
    read_word,
)
from clusterd.model.configuration import Configuration, PlacementStrategy
from clusterd.model.resource import MultipleActive, OnFail, Requires, Role

VARIABLE_BYTES_MAX = 128 << 10
"""Linux's MAX_ARG_STRLEN: one `NAME=VALUE` in the environment, with its final NUL."""

PARAMETERS_BYTES_MAX = 1_000_000
"""One `params` mapping as JSON; it must fit into a message to the runner."""

_PREFIXES = {
    "params": "OCF_RESKEY_",
    "meta": "OCF_RESKEY_CRM_meta_",
    "extra": "OCF_RESKEY_CRM_meta_",
}
_PACEMAKER_DURATION = re.compile(
    r"\s*[0-9]+(\.0*)?\s*(us|usec|ms|msec|s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?)?",
    re.IGNORECASE,
)
_AMOUNT = re.compile(r"\s*([+-]?[0-9]+)(?:\.0*)?\s*([A-Za-z]*)\s*")

Reader: TypeAlias = Callable[[str], str]
"""Returns a value as the scheduler must get it. Raises InvalidValueError."""


def _duration(text: str, *, takes_iso: bool = True) -> str:
    """Keep what Pacemaker reads correctly; convert `1m30s` or `1.5s`."""
    if _PACEMAKER_DURATION.fullmatch(text):
        return text
    if takes_iso and re.fullmatch(r"P(T?[0-9]+[YMWDHS])+", text):
        return text
    milliseconds = round(read_duration(text) * 1000)
    return f"{milliseconds}ms" if milliseconds % 1000 else f"{milliseconds // 1000}s"


def _flag(text: str) -> str:
    read_flag(text)
    return text


def _score(text: str) -> str:
    if re.fullmatch(r"[+-]?([0-9]{1,18}|INFINITY)|red|yellow|green", text):
        return text
    return str(read_score(text))


def _word(choices: tuple[str, ...], text: str) -> str:
    word = read_word(text, choices)
    return text if text.lower() in (word, "master", "slave") else word


_OPERATION_OPTIONS: Mapping[str, Reader] = {
    "timeout": partial(_duration, takes_iso=False),
    "interval": _duration,
    "start-delay": _duration,
    "on-fail": partial(_word, (*choices_of(OnFail), "nothing", "migrate")),
    "role": partial(_word, choices_of(Role)),
    "enabled": _flag,
    "record-pending": _flag,
}
_META_ATTRIBUTES: Mapping[str, Reader] = {
    "target-role": partial(_word, choices_of(Role)),
    "is-managed": _flag,
    "maintenance": _flag,
    "critical": _flag,
    "allow-migrate": _flag,
    "priority": _score,
    "resource-stickiness": _score,
    "migration-threshold": _score,
    "failure-timeout": _duration,
    "requires": partial(_word, choices_of(Requires)),
    "multiple-active": partial(_word, choices_of(MultipleActive)),
}
_OPTIONS = {
    ("operation", "meta"): _OPERATION_OPTIONS,
    ("operation-defaults", "meta"): _OPERATION_OPTIONS,
    ("operation-rule", "meta"): _OPERATION_OPTIONS,
    ("meta", "extra"): _META_ATTRIBUTES,
    ("defaults", "extra"): _META_ATTRIBUTES,
    ("resource-rule", "meta"): _META_ATTRIBUTES,
    ("collective-rule", "meta"): _META_ATTRIBUTES,
    ("default-rule", "meta"): _META_ATTRIBUTES,
}
"""The options that the scheduler interprets, by schema name and key."""


def checked_texts(
    values: dict[str, str], shape: str, path: Path, report: Report
) -> dict[str, str]:
    """Check the mapping at `path`, in a `shape`; return the values to store."""
    if values and path[-1] in _PREFIXES:
        _check_sizes(values, path, report)
    readers = _OPTIONS.get((shape, path[-1]))
    if readers is None:
        return values
    return {
        name: _read_option(text, readers, (*path, name), report)
        for name, text in values.items()
    }


def _read_option(
    text: str, readers: Mapping[str, Reader], path: Path, report: Report
) -> str:
    name = path[-1]
    if name not in readers:
        near = [] if report.is_full else get_close_matches(name, readers, 1, 0.85)
        if near and not report.is_tolerant:
            message = (
                f"clusterd does not know the option `{name}` and only passes it to"
                " agents"
            )
            at = report.key_span_of(*path)
            report.warn(Code.NO_EFFECT, message, at, f"did you mean `{near[0]}`?")
        return text
    if text.lower() in ("#default", "default"):
        return text
    try:
        read = readers[name](text)
    except InvalidValueError as error:
        report.refuse_if_new(
            Code.BAD_VALUE,
            f"`{name}`: {error.message}",
            report.span_of(*path),
            error.hint,
        )
        return text
    return text if report.is_tolerant else read


def _check_sizes(values: Mapping[str, str], path: Path, report: Report) -> None:
    hint = "put the content into a file on the nodes, and pass its path"
    fits = True
    for name, text in values.items():
        limit = VARIABLE_BYTES_MAX - len(f"{_PREFIXES[path[-1]]}{name}=\0")
        if (size := len(text.encode())) > limit:
            message = (
                f"`{name}` has {size} bytes; the environment variable that passes it"
                f" to the agent can hold {limit}"
            )
            report.error(Code.TOO_LARGE, message, report.span_of(*path, name), hint)
            fits = False
    if fits and (size := len(json.dumps(values))) > PARAMETERS_BYTES_MAX:
        message = f"`{path[-1]}` has {size} bytes; the limit is {PARAMETERS_BYTES_MAX}"
        report.error(Code.TOO_LARGE, message, report.span_of(*path), hint)


def check_utilization(configuration: Configuration, report: Report) -> None:
    """Report amounts that the scheduler, which compares only integers, would misread.

    A unit is harmless as long as every amount of that capacity has the same one.
    """
    strategy = configuration.properties.placement_strategy
    is_unused = strategy in (None, PlacementStrategy.DEFAULT)
    add = report.warn if is_unused else report.refuse_if_new
    first: dict[str, dict[str, tuple[str, Path]]] = {}
    for path, text in _amounts(configuration):
        name, at = path[-1], report.span_of(*path)
        found = _AMOUNT.fullmatch(text)
        if found is None:
            hint = "use a smaller unit, such as MiB, so that the amount is an integer"
            add(Code.BAD_VALUE, f"`{name}`: `{text[:40]}` is not an integer", at, hint)
            continue
        if not found[1].strip("+-0"):
            continue  # Zero is the same in every unit.
        unit = re.sub(r"(?<=[kmgtp])i?b?$", "", found[2].lower())
        units = first.setdefault(name, {})
        others = [each for each in units if each != unit]
        if others and unit != next(iter(units)):
            other, where = units[max(others, key=bool)]
            message = (
                f"`{name}`: `{text[:40]}` and `{other[:40]}` at line"
                f" {report.span_of(*where).line} have different units; only the numbers"
                " are compared"
            )
            # A bare number may well be meant in the unit of the others.
            is_certain = bool(unit) and any(others)
            hint = f"write every `{name}` in the same unit"
            (add if is_certain else report.warn)(Code.BAD_VALUE, message, at, hint)
        if len(units) < 3:
            units.setdefault(unit, (text, path))


def _amounts(configuration: Configuration) -> Iterator[tuple[Path, str]]:
    owners = (("nodes", configuration.nodes), ("resources", configuration.primitives()))
    for section, found in owners:
        for owner in found:
            path = (section, owner.name)
            for name, text in owner.utilization.items():
                yield (*path, "utilization", name), text
            for number, rule in enumerate(owner.rules):
                for name, text in rule.utilization.items():
                    yield (*path, "rules", str(number), "utilization", name), text
