"""Command-line errors, the text of API errors, and the meaning of exit codes."""

from clusterd.api.protocol import Fault


def format_error(error: Fault) -> str:
    """Format an error for stderr: code, message, exit code and hint."""
    head = f"Error [{error.code}]: {error.text}"
    hint = f"\n  hint: {error.hint}" if error.hint else ""
    return f"{head}   (exit {int(error.exit)}){hint}"
