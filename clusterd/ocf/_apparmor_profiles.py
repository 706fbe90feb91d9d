"""Find the enforcing AppArmor profile of a program, and the file for local rules.

The kernel lists the loaded profiles, but often shows their attachment as `<unknown>`.
The attachment is therefore read from the profile's file. Source: apparmor.d(5).
"""

import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

LOADED = Path("/sys/kernel/security/apparmor/profiles")
POLICY = Path("/etc/apparmor.d")

_ENFORCING = re.compile(r"^(.+) \((?:enforce|kill)\)$", re.MULTILINE)
_HEADER = re.compile(
    r'^[ \t]*(?:profile[ \t]+|(?="?/))("[^"\n]+"|\S+)'
    r'(?:[ \t]+("[/@][^"\n]*"|[/@]\S*))?[^#\n]*?[ \t]\{[ \t]*(?:#.*)?$',
    re.MULTILINE,
)
_LOCAL_INCLUDE = re.compile(
    r"^[ \t]*#?include[ \t]+(?:if[ \t]+exists[ \t]+)?<(local/[^>\n]+)>", re.MULTILINE
)
_VARIABLE = r"@\{\w+\}"
_GLOB_TOKEN = re.compile(rf"{_VARIABLE}|\*\*|\[[^\]]+\]|.")
_WILDCARDS = {"**": ".*", "*": "[^/]*", "?": "[^/]", "{": "(?:", ",": "|", "}": ")"}


@dataclass(frozen=True, slots=True, kw_only=True)
class Profile:
    """A profile, the file that defines it, and the file that takes a site's rules."""

    name: str
    attachment: str
    file: Path
    local_file: Path


def enforcing_profile(program: str) -> Profile | None:
    """Return the profile that confines the executable at this path, if one does."""
    names = set(_ENFORCING.findall(_read(LOADED)))
    if not names:
        return None
    path = str(Path(program).resolve())
    attached = (
        profile
        for profile in _defined_profiles()
        if profile.name in names and _matches(profile.attachment, path)
    )
    return max(attached, key=_literal_length, default=None)


def _defined_profiles() -> Iterator[Profile]:
    for file in sorted(POLICY.glob("*")):
        text = _read(file)
        for header in _HEADER.finditer(text):
            name = header[1].strip('"')
            attachment = (header[2] or name).strip('"')
            if re.fullmatch(_VARIABLE, attachment):  # It would match every program.
                attachment = f"/**/{name}"
            local = _LOCAL_INCLUDE.search(text, header.end())
            local_file = POLICY / local[1] if local else file
            yield Profile(
                name=name, attachment=attachment, file=file, local_file=local_file
            )


def _matches(attachment: str, path: str) -> bool:
    """Match a path against AppArmor's globbing. A variable matches anything."""

    def translate(token: str) -> str:
        if token.startswith("@{"):
            return ".*"
        is_class = token.startswith("[") and token.endswith("]")
        return token if is_class else _WILDCARDS.get(token, re.escape(token))

    with suppress(re.error):
        pattern = "".join(map(translate, _GLOB_TOKEN.findall(attachment)))
        return re.fullmatch(pattern, path) is not None
    return False


def _literal_length(profile: Profile) -> int:
    """Return the length up to the first wildcard; the kernel prefers the longest."""
    return len(re.split(r"[*?\[]", profile.attachment)[0])


def _read(file: Path) -> str:
    try:
        return file.read_text(errors="replace")
    except OSError:
        return ""
