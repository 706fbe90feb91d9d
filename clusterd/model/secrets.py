"""Identify secret agent parameters and mask their values in text.

A parameter is secret if its agent marks it `private`, if its name suggests a secret,
or if its value embeds one (`--password=x`, `mysql://user:x@host`).
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass

HIDDEN = "***"
_MIN_LENGTH = 4
"""Shorter values are not searched for in free text: they would match everywhere."""
_REFERENCE = "secret:"
_NAME = re.compile(
    r"passw|passphrase|secret|token|credential|cookie|community"
    r"|(?:^|[_.-])(?:pass|pwd|pw|key|apikey|authkey)$",
    re.IGNORECASE,
)
_ASSIGNMENT = re.compile(r"""(?<![\w.-])([\w.-]+)=(?:"([^"]*)"|'([^']*)'|(\S+))""")
_OPTION = re.compile(r"""(?<!\S)--([\w.-]+) +(?:"([^"]*)"|'([^']*)'|([^\s-]\S*))""")
_URL_PASSWORD = re.compile(r"://[^\s/:@]*:([^\s/]+)@")


@dataclass(frozen=True, slots=True, kw_only=True)
class SecretRevision:
    """The last `secret set` or `secret delete` of a name, committed at `index`."""

    index: int
    stamp: str = ""
    """A random name for the value, so it reveals nothing; empty for a deletion."""


def is_secret_name(name: str) -> bool:
    """Return whether a parameter or key name suggests a secret."""
    return _NAME.search(name) is not None


def is_secret(name: str, value: str, private: Collection[str]) -> bool:
    """Return whether a parameter holds a secret; `private` is from agent metadata."""
    return name in private or is_secret_name(name) or any(_embedded_secrets(value))


def secret_values(params: Mapping[str, str], private: Collection[str]) -> set[str]:
    """Return the strings that must not be shown for these parameters."""
    values: set[str] = set()
    for name, value in params.items():
        if value.startswith(_REFERENCE):
            continue  # Only a file name; the runner masks the file's content.
        values.update(_embedded_secrets(value))
        if name in private or is_secret_name(name):
            values.add(value)
    return values


def secret_references(params: Mapping[str, str]) -> Iterator[str]:
    """Yield the NAME of each parameter with the value `secret:NAME`."""
    for value in params.values():
        if value.startswith(_REFERENCE):
            yield value.removeprefix(_REFERENCE)


def _embedded_secrets(value: str) -> Iterator[str]:
    yield from _URL_PASSWORD.findall(value)
    for name, *forms in (*_ASSIGNMENT.findall(value), *_OPTION.findall(value)):
        if is_secret_name(name):
            yield "".join(forms)


class SecretMasker:
    """Replaces known secret values in free text.

    Each line of a multi-line value is also masked alone, because logs split lines.
    """

    def __init__(self, values: Iterable[str]) -> None:
        parts = {
            part.strip() for value in values for part in (value, *value.splitlines())
        }
        long_enough = (part for part in parts if len(part) >= _MIN_LENGTH)
        self._parts = sorted(long_enough, key=lambda part: (-len(part), part))

    def mask(self, text: str) -> str:
        """Return `text` with every secret replaced by `***`."""
        for part in self._parts:
            text = text.replace(part, HIDDEN)
        return text
