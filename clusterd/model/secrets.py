"""Identify the secrets in agent parameters, and mask them in text.

A whole value is secret if its agent marks the parameter `private`, or if the name
suggests a secret. `model.credentials` finds the secrets within a value.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass

from clusterd.model.credentials import (
    REFERENCE,
    argument_credentials,
    is_ordinary_path,
    is_secret_name,
    labelled_credentials,
    looks_random,
    url_credentials,
)

HIDDEN = "***"
_MIN_LENGTH = 4
"""Shorter values are not searched for in free text: they would match everywhere."""
_MIN_REMNANT_LENGTH = 6
_COMMAND_NAME = re.compile(
    r"command|cmd|script|rejoin.if|(?:args|arguments|options|opts|parameters|flags)$"
)
_COMMAND_LINE = re.compile(r"\s--?[a-zA-Z]|^--?[a-zA-Z]|^/\S+\s+[^/\s]")


@dataclass(frozen=True, slots=True, kw_only=True)
class SecretRevision:
    """The last `secret set` or `secret delete` of a name, committed at `index`."""

    index: int
    stamp: str = ""
    """A random name for the value, so it reveals nothing; empty for a deletion."""


def is_command(name: str, value: str) -> bool:
    """Tell whether a parameter is a command line, or a list of options."""
    return bool(_COMMAND_NAME.search(name) or _COMMAND_LINE.search(value))


def is_secret(name: str, value: str, private: Collection[str]) -> bool:
    """Return whether a parameter holds a secret; `private` is from agent metadata."""
    return name in private or is_secret_name(name) or any(_parts(name, value))


def secret_values(params: Mapping[str, str], private: Collection[str]) -> set[str]:
    """Return the strings that must not be shown for these parameters."""
    values: set[str] = set()
    for name, value in params.items():
        if value.startswith(REFERENCE):
            continue  # Only a file name; the runner masks the file's content.
        if name in private or is_secret_name(name):
            values |= secret_with_parts(value)
        else:
            values.update(_parts(name, value))
    return values


def secret_with_parts(value: str) -> set[str]:
    """Return a secret, and the credentials in it, which a program may print alone."""
    return {value, *_parts("arguments", value)}


def secret_references(params: Mapping[str, str]) -> Iterator[str]:
    """Yield the NAME of each parameter with the value `secret:NAME`."""
    for value in params.values():
        if value.startswith(REFERENCE):
            yield value.removeprefix(REFERENCE)


def _parts(name: str, value: str) -> Iterator[str]:
    yield from labelled_credentials(value)
    yield from url_credentials(value)
    if is_command(name, value):
        # Messages name the program.
        program = value.partition(" ")[0] if name.endswith("command") else ""
        arguments = value.removeprefix(program) if "=" not in program else value
        yield from argument_credentials(arguments)


class SecretMasker:
    """Replaces known secret values in free text.

    Each line of a multi-line value is also masked alone, because logs split lines.
    """

    def __init__(self, values: Iterable[str]) -> None:
        parts = {
            part.strip() for value in values for part in (value, *value.splitlines())
        }
        parts |= {" ".join(part.split()) for part in parts}
        long_enough = (part for part in parts if len(part) >= _MIN_LENGTH)
        self._parts = sorted(long_enough, key=lambda part: (-len(part), part))

    def mask(self, text: str) -> str:
        """Return `text` with every secret replaced by `***`."""
        for part in self._parts:
            text = _mask_remnant(text.replace(part, HIDDEN), part)
        return text


def _mask_remnant(text: str, secret: str) -> str:
    """Mask the end of a secret at the start of a quotation.

    Agents quote the last bytes of a program's output, which can begin within a secret.
    """
    if secret[-_MIN_REMNANT_LENGTH:] in text:
        for start in range(1, len(secret) - _MIN_REMNANT_LENGTH + 1):
            text = text.replace(f": {secret[start:]}", f": {HIDDEN}")
    return text


def mask_agent_output(
    text: str, agent: str, params: Mapping[str, str], private: Collection[str]
) -> str:
    """Mask the secrets of these parameters, and what the text itself marks as secret.

    The latter covers a service that quotes a line of its configuration file.
    """
    if not text:
        return text
    values = secret_values(params, private)
    if not agent.startswith("ocf:clusterd:"):  # Others often lack the flag `private`.
        words = (each for each in params.values() if re.fullmatch(r"[^\s/:]+", each))
        values.update(filter(looks_random, words))
    text = SecretMasker(values).mask(text)
    marked = (
        each
        for each in labelled_credentials(text)
        if not each.startswith((REFERENCE, HIDDEN)) and not is_ordinary_path(each)
    )
    return SecretMasker(marked).mask(text)
