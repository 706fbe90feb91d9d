"""Decide which monitor runs the expensive checks that a resource's parameters ask for.

An agent is not told which monitors are configured. So a recurring monitor of depth 10
or more records that it exists, and the others run those checks while there is none.
"""

import time

from clusterd.ocf.agent import write_file
from clusterd.ocf.call import RESKEY, Call
from clusterd.ocf.journal import log_warning
from clusterd.ocf.process import read_text


def runs_deep_checks(call: Call, *, is_configured: bool) -> bool:
    """Return whether this action must run the checks of depth 10.

    `is_configured`: a parameter asks for them, so some recurring monitor has to.
    """
    is_deep = call.check_level >= 10
    if not is_configured or call.action != "monitor" or call.is_probe:
        return is_deep
    path, now = call.file("deep-monitor"), time.monotonic()
    if is_deep:
        try:
            write_file(path, f"{now + 2 * call.interval + call.timeout}")
        except OSError as error:  # Then the other monitors run the checks too.
            log_warning(f"cannot record the monitor's depth: {error}")
    return is_deep or now >= float(read_text(path) or 0)


def is_set(call: Call, parameter: str) -> bool:
    """Return whether the configuration has a parameter, even with its default value."""
    return bool(call.environment.get(RESKEY + parameter, "").strip())
