"""Mask values in free text whose key looks like the name of a secret.

This is a fallback for values that are not in the configuration; known values are
masked by `clusterd.model.secrets`.
"""

import re

from clusterd.model.secrets import HIDDEN

_WORD = r"[\w.-]*(?:pass|secret|token|credential|cookie|private|key)[\w.-]*"
_SECRETS = (
    # YAML and JSON, also inside of braces; then `key=value` of command lines.
    re.compile(rf'(["\']?{_WORD}["\']?\s*:\s+)("(?:[^"\\]|\\.)*"|[^\s,}}\]]+)', re.I),
    re.compile(rf"(\b{_WORD}=)(\S+)", re.I),
    re.compile(r"(://[^\s/:@]*:)([^\s/]+)(?=@)"),
    re.compile(r"(\bBearer )(\S+)"),
    re.compile(r"(cdt_)([0-9a-f]{64})"),  # A user token.
)


def mask_secrets(text: str) -> str:
    """Return `text` with the values of secret-looking keys replaced by `***`."""
    for pattern in _SECRETS:
        text = pattern.sub(rf"\g<1>{HIDDEN}", text)
    return text
