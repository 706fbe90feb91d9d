"""Generate the configuration reference page from the schema."""

from collections.abc import Iterable, Iterator, Sequence

from clusterd.config.diagnostic import Code
from clusterd.config.field import Field, Kind, Shape
from clusterd.config.schema import SHAPES

_HEAD = """\
# The configuration file

One YAML file holds the whole configuration. `clusterctl config validate -f FILE`
checks it, `config diff -f FILE` shows what would change, and `config apply -f FILE`
applies it. Editors can validate it as you type with
[cluster.schema.json](cluster.schema.json); add this as the first line:

    # yaml-language-server: $schema=cluster.schema.json

This page is generated from the schema; do not edit it.

## Values

@VALUES@

Unknown keys are always errors. YAML anchors and aliases are supported; tags, merge keys
(`<<`) and multiple documents in one file are not.

The top-level keys `include` and `variables`
[assemble a configuration from several files](../howto/change-the-configuration.md).
An editor checks each file alone and does not expand variables, so it may mark a partial
override or a `${name}` that `config validate` accepts.

The order of `resources` matters: among resources of equal `priority`, earlier ones are
placed first. A group or clone takes the position of its first member.
"""


_VALUES = (
    (
        "duration",
        "a number with `ms`, `s`, `m`, `h`, `d` or `w`: `10s`, `200ms`, `1m30s`; also"
        " `10 sec`, `5min` or `PT10S`; `0` needs no unit",
    ),
    (
        "score",
        "an integer up to 1000000; `mandatory` or `inf` (always), `-inf` (never),"
        " `strongly` (1000)",
    ),
    ("boolean", "`true` or `false`; also `yes`/`no`, `y`/`n`, `on`/`off`, `1`/`0`"),
    (
        "word",
        (
            "one of the listed choices, case-insensitive; `-` and `_` are"
            " interchangeable"
        ),
    ),
    ("name", "letters, digits, `-`, `_` and `.`; at most 127 characters"),
    ("text", "any string; parameters reach the agent exactly as written"),
)


def reference_page() -> str:
    """Return `docs/reference/configuration.md`."""
    parts = [_HEAD.replace("@VALUES@", "\n".join(_rows(("Type", "Syntax"), _VALUES)))]
    parts += ["\n".join(_section(shape)) for shape in SHAPES.values()]
    parts.append("\n".join(_diagnostics()))
    return "\n".join(parts)


def _section(shape: Shape) -> Iterator[str]:
    title = shape.title if shape.name == "root" else f"`{shape.title}`"
    yield f"## {title}\n\n{shape.description}\n"
    rows = [
        (f"`{each.key}`", _type(each), _default(each), each.description)
        for each in shape.fields
    ]
    yield from _rows(("Key", "Type", "Default", "Meaning"), rows)
    yield ""


def _type(field: Field) -> str:
    if field.kind is Kind.WORD:
        return ", ".join(f"`{each}`" for each in field.choices)
    if field.shape:
        return f"{field.kind.value}, see `{SHAPES[field.shape].title}`"
    return str(field.kind.value)


def _default(field: Field) -> str:
    if field.required:
        return "required"
    if field.default is not None:
        return f"`{field.default}`"
    return field.unset


def _diagnostics() -> Iterator[str]:
    yield "## Diagnostics\n"
    rows = [(code.number, code.meaning) for code in Code]
    yield from _rows(("Code", "Meaning"), rows)
    yield ""


def _rows(head: Sequence[str], rows: Iterable[Sequence[str]]) -> Iterator[str]:
    """Yield the lines of a Markdown table."""
    yield f"| {' | '.join(head)} |"
    yield f"|{' --- |' * len(head)}"
    for row in rows:
        yield f"| {' | '.join(row)} |"
