"""Check that a CIB's feature set and schema version are supported.

Scheduler rules: INP-1.
"""

import re

from clusterd.config.cib.document import Document, line_of
from clusterd.config.diagnostic import Code

FEATURE_SET = (3, 20)
"""Major and minor number of the newest `crm_feature_set` that is understood."""

SCHEMA = 4
"""Major number of the newest `pacemaker-x.y` schema that is understood."""

_FEATURE_SET = re.compile(r"([0-9]+)(?:\.([0-9]+))?(?:\.|$)")
_SCHEMA = re.compile(r"pacemaker-([0-9]+)\.")


def check_version(document: Document) -> None:
    """Record an error if the CIB is newer than supported."""
    _check_feature_set(document)
    _check_schema(document)


def is_legacy_schema(document: Document) -> bool:
    """Return whether the CIB uses schema 1.x or 2.x."""
    found = _SCHEMA.match(document.root.get("validate-with", ""))
    return found is not None and _number(found[1]) < 3


def _check_feature_set(document: Document) -> None:
    written = document.root.get("crm_feature_set")
    if written is None:
        return
    found = _FEATURE_SET.match(written)
    if found is None:
        message = f"the CIB's feature set `{written}` is invalid and is ignored"
        document.warn(Code.CIB_VALUE, message, document.root, mark=f'"{written}"')
        return
    if (_number(found[1]), _number(found[2] or "0")) > FEATURE_SET:
        newest = ".".join(map(str, FEATURE_SET))
        document.diagnostics.error(
            Code.CIB_NEWER,
            f"the CIB has feature set {written}; the newest supported is {newest}",
            line_of(document.root),
            mark=f'"{written}"',
            hint="upgrade clusterd; this release could misread the CIB's newer"
            " features",
        )


def _check_schema(document: Document) -> None:
    written = document.root.get("validate-with", "")
    found = _SCHEMA.match(written)
    if found is not None and _number(found[1]) > SCHEMA:
        document.diagnostics.error(
            Code.CIB_NEWER,
            f"the CIB uses schema `{written}`; the newest supported is"
            f" `pacemaker-{SCHEMA}`",
            line_of(document.root),
            mark=f'"{written}"',
            hint="upgrade clusterd; this release could misread the CIB's newer"
            " features",
        )


def _number(digits: str) -> int:
    """Parse a version number; ten digits suffice to show that it is too new."""
    return int(digits[:10])
