"""Decide how much of a value that a user has chosen may appear in a report.

Only what is known to be harmless is shown. All else becomes `***`.
"""

import ipaddress
import re
from collections.abc import Collection

from clusterd.model.credentials import REFERENCE, is_ordinary_path, looks_random
from clusterd.model.secrets import HIDDEN, is_command

_KEYWORDS = re.compile(
    r"true|false|yes|no|on|off|none|auto|default|[+-]?infinity|mandatory|localhost"
    r"|start(ed)?|stop(ped)?|monitor|(un)?promoted?|demote|notify|reload(-agent)?"
    r"|restart|block|ignore|fence|standby|keep|process|pre|post|master|slave|primary"
    r"|replica|granted|revoked|warn|fail|reboot",
    re.IGNORECASE,
)
_NUMBER = re.compile(r"[+-]?\d{1,10}(\.\d{1,6})?(ms|s|m|min|h|d|[kKMGT]i?B?|%)?")
_NAMING_PARAMETER = re.compile(
    r"(^|_)(nic|interfaces?|fstype|user|group|unit|events|agent|ip|addr|ipaddr|address"
    r"|host|hostname|host_list|server|members)$"
)
"""The parameters whose value is a list of names."""
_NAME = re.compile(r"[\w.-]+")
_URL = re.compile(
    r"([a-z][a-z\d+]*://)([^\s/]*@)?([\w.-]+|\[[\da-f:]+\])(:\d+)?([/?#].*)?"
)


def shown_value(name: str, value: str, names: Collection[str]) -> str:
    """Return a parameter or attribute that is not secret, as a report may show it.

    Numbers, keywords, addresses, paths and the `names` of nodes and resources stay. Of
    a command, only the program stays, and of a URL, only the host.
    """
    if url := _URL.fullmatch(value):
        path = f"/{HIDDEN}" if url[5] not in (None, "/") else url[5] or ""
        return f"{url[1]}{url[3]}{url[4] or ''}{path}"
    is_path = is_ordinary_path(value) and not re.search("ur[il]", name)
    if is_path or re.fullmatch(rf"{REFERENCE}[\w.-]+", value):
        return value
    if is_command(name, value):
        return _program(name, value)
    has_names = _NAMING_PARAMETER.search(name) is not None
    for word in filter(None, re.split(r"[\s,;=]", value)):
        is_name = has_names and _NAME.fullmatch(word) and not looks_random(word)
        if not (is_name or word in names or _is_harmless(word)):
            return HIDDEN
    return value


def _program(name: str, command: str) -> str:
    program, *arguments = command.split() or [""]
    is_in_path = re.search("command|cmd", name) and re.fullmatch(
        r"[a-z][\w.-]*", program
    )
    if not (is_in_path or is_ordinary_path(program)):
        return HIDDEN
    return f"{program} {HIDDEN}" if arguments else program


def _is_harmless(word: str) -> bool:
    if _KEYWORDS.fullmatch(word) or _NUMBER.fullmatch(word):
        return True
    with_port = re.fullmatch(r"\[(.*)\](?::\d+)?|([\d.]+):\d+", word)
    try:
        ipaddress.ip_interface((with_port[1] or with_port[2]) if with_port else word)
    except ValueError:
        return False
    return True
