"""Write log lines and the OCF exit reason to stderr.

The runner captures stderr. Each log line starts with its severity, as in the OCF shell
library.
"""

import sys

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Mapping


def log_info(text: str) -> None:
    """Log at severity INFO."""
    _line("INFO", text)


def log_warning(text: str) -> None:
    """Log at severity WARNING."""
    _line("WARNING", text)


def log_error(text: str) -> None:
    """Log at severity ERROR."""
    _line("ERROR", text)


def exit_reason(text: str, environment: "Mapping[str, str]") -> None:
    """Report why the action failed; the cluster shows this in its status.

    An exit reason is one line, so line breaks become spaces.
    """
    prefix = environment.get("OCF_EXIT_REASON_PREFIX", "") or "ocf-exit-reason:"
    sys.stderr.write(prefix + " ".join(text.split()) + "\n")


def _line(severity: str, text: str) -> None:
    for line in text.splitlines():
        sys.stderr.write(f"{severity}: {line}\n")
