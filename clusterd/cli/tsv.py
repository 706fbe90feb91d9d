"""Format command output as tab-separated values for `cut`, `awk` and spreadsheets."""

from collections.abc import Mapping, Sequence

from clusterd.cli.layout import sanitize


def format_tsv(documents: Sequence[Mapping[str, object]]) -> str:
    """Return a header line and one line per document.

    Lists of scalars are joined with commas. Keys with nested values are omitted; `-o
    json` has them.
    """
    keys = dict.fromkeys(key for each in documents for key in each)
    plain = [key for key in keys if all(_is_flat(e.get(key)) for e in documents)]
    rows = [
        plain,
        *([_format_cell(each.get(key)) for key in plain] for each in documents),
    ]
    return "\n".join("\t".join(row) for row in rows)


def _is_flat(value: object) -> bool:
    if isinstance(value, list):
        return not any(isinstance(each, dict | list) for each in value)
    return not isinstance(value, dict)


def _format_cell(value: object) -> str:
    match value:
        case None:
            return ""
        case bool():
            return str(value).lower()
        case list():
            return ",".join(map(_format_cell, value))
        case _:
            return sanitize(" ".join(str(value).split()))
