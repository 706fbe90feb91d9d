"""List the paths, IPs and names in a resource's parameters that it may own.

They are used to attribute a new mount or IP address to the resource. The agent's name
and the paths of its systemd unit count too.
"""

import os
import re
from collections.abc import Iterator
from contextlib import suppress

from clusterd.host.runner_protocol import Run
from clusterd.host.units import UnitFacts, UnitLease, unit_of
from clusterd.netlink.addresses import canonical

_PARAMETER, _META = "OCF_RESKEY_", "OCF_RESKEY_CRM_meta_"
_SEPARATORS = re.compile(r"""[\s,;="']+""")


def unit_facts(request: Run) -> UnitFacts | None:
    """Return the record of the systemd unit behind a run, if there is one."""
    unit = unit_of(request.argv, request.environment)
    return UnitLease(unit).facts() if unit else None


def claimed_names(request: Run) -> set[str]:
    """Return the normalized words of a run's parameters, its unit's paths and name."""
    names = {request.environment.get("OCF_RESOURCE_TYPE", "").lower()}
    names.add(request.argv[0].rpartition("/")[2])
    for word in _parameter_words(request):
        names.add(os.path.normpath(word) if word.startswith("/") else word)
        names.add(_address(word))
    if facts := unit_facts(request):
        names.update(map(os.path.normpath, facts.paths))
    return names - {""}


def mentions_address(request: Run) -> bool:
    """Return whether a parameter looks like an IP address."""
    return any(map(_address, _parameter_words(request)))


def _parameter_words(request: Run) -> Iterator[str]:
    for name, value in request.environment.items():
        if name.startswith(_PARAMETER) and not name.startswith(_META):
            yield value
            yield from _SEPARATORS.split(value)


def _address(word: str) -> str:
    with suppress(ValueError):
        return canonical(word.partition("/")[0])
    return ""
