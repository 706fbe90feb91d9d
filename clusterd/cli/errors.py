"""Create and format `clusterctl` error messages, and describe its exit codes."""

from collections.abc import Iterator
from contextlib import contextmanager

import click

from clusterd.api.client import ApiError, describe_os_error
from clusterd.api.protocol import Exit, Fault


class CommandLineError(click.UsageError):
    """An invalid command line; exits with 64."""

    exit_code = int(Exit.USAGE)


EXIT_MEANINGS = {
    Exit.DONE: "success, or a check found no problems",
    Exit.REFUSED: "the request was rejected, or a resulting operation failed",
    Exit.NO: "a check failed: for example, `status --problems` found problems",
    Exit.UNKNOWN: "`status --check` could not determine the cluster's status",
    Exit.FORBIDDEN: "permission denied",
    Exit.NOT_FOUND: "the named node, resource or other object does not exist",
    Exit.CONFLICT: "conflict: the object was changed concurrently or already exists",
    Exit.NOT_SAFE: "no quorum, or the change is unsafe without `--override`",
    Exit.UNREACHABLE: "the daemon is unreachable",
    Exit.DIFFERS: "something would change (`--dry-run`, `simulate`, `config diff`)",
    Exit.USAGE: "invalid command line or configuration file",
    Exit.TIMEOUT: "timed out while waiting (cluster operations continue)",
    Exit.INTERRUPTED: "interrupted by the user (cluster operations continue)",
}


def api_error(
    code: str, text: str, hint: str = "", exit_code: Exit = Exit.REFUSED
) -> ApiError:
    """Return an error that is reported like one from the daemon."""
    return ApiError(Fault(code=code, text=text, hint=hint, exit=exit_code))


def format_error(error: Fault) -> str:
    """Format an error for stderr: code, message, exit code and hint."""
    head = f"Error [{error.code}]: {error.text}"
    hint = f"\n  hint: {error.hint}" if error.hint else ""
    return f"{head}   (exit {int(error.exit)}){hint}"


@contextmanager
def file_errors(name: object) -> Iterator[None]:
    """Report an OSError as a CommandLineError about the file `name`."""
    try:
        yield
    except OSError as error:
        raise CommandLineError(f"{name}: {describe_os_error(error)}") from None
