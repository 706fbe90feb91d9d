"""Send a change of a managed file, and print its outcome on each node."""

import base64
import stat
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import cast

from clusterd.api.client import describe_os_error
from clusterd.api.protocol import Exit, Json
from clusterd.api.responses import FileChangeDocument, FileNodeDocument
from clusterd.cli.changes import ChangeOptions, wait_after_change
from clusterd.cli.errors import api_error
from clusterd.cli.layout import Lines, table
from clusterd.cli.session import Session
from clusterd.model.managed_file import FILE_BYTES_MAX
from clusterd.state.name_lists import abbreviate

FILE_TIMEOUT = 30.0
"""Seconds; includes waiting for the nodes to write the file."""
_OFFLINE = "it is updated when it returns, before it runs resources"


def read_content(source: Path) -> str:
    """Return a local file in Base64. Raises ApiError."""
    try:
        if not stat.S_ISREG(source.stat().st_mode):
            text = f"{source} is not a regular file"
            raise api_error("E-USAGE", text, exit_code=Exit.USAGE)
        with source.open("rb") as stream:
            content = stream.read(FILE_BYTES_MAX + 1)
    except OSError as error:
        text = f"cannot read {source}: {describe_os_error(error)}"
        raise api_error("E-USAGE", text, exit_code=Exit.USAGE) from error
    if len(content) > FILE_BYTES_MAX:
        text = f"{source} is larger than the limit of {FILE_BYTES_MAX // 1024} KiB"
        hint = "install it with a package or a configuration management tool"
        raise api_error("E-TOO-LARGE", text, hint, Exit.REFUSED)
    return base64.b64encode(content).decode()


def change_file(
    session: Session,
    method: str,
    args: Mapping[str, Json],
    options: ChangeOptions,
    action: str,
) -> int:
    """Request a change and return the exit code; `action` is its past participle."""
    flags: dict[str, Json] = {
        "dry_run": options["dry_run"],
        "no_wait": options["no_wait"],
        "request_id": options["request_id"],
    }
    response = session.change(method, {**args, **flags}, FILE_TIMEOUT)
    answer = cast("FileChangeDocument", response)
    if session.is_data_output:
        session.print_document(FileChangeDocument, answer)
    else:
        _print_change(session, answer, action)
    if answer["dry_run"]:
        return Exit.DIFFERS if answer["would_change"] else Exit.DONE
    states = {each["state"] for each in answer["nodes"]}
    if states & {"failed", "edited", "missing"}:
        return Exit.REFUSED
    if options["wait_for"] is not None:
        waited = wait_after_change(session, answer["index"], options)
        if waited is not None and waited.exit_code:
            return waited.exit_code
    return Exit.UNKNOWN if states & {"pending", "unknown"} else Exit.DONE


def render_nodes(nodes: Sequence[FileNodeDocument], width: int | None) -> Lines:
    """Return a table with one row for the nodes that have the same outcome."""
    groups: dict[tuple[str, str], list[str]] = {}
    for each in nodes:
        detail = _OFFLINE if each["state"] == "offline" else each["detail"]
        groups.setdefault((each["state"], detail), []).append(each["node"])
    rows = [(abbreviate(names), *outcome) for outcome, names in groups.items()]
    return table(("NODES", "STATE", "DETAIL"), rows, width)


def _print_change(session: Session, answer: FileChangeDocument, action: str) -> None:
    if not answer["would_change"]:
        action = "is unchanged"
    elif answer["dry_run"]:
        action = f"would be {action}"
    digest = f" (sha256 {answer['digest'][:12]})" if answer["digest"] else ""
    access = f", mode {answer['access']}" if answer.get("access") else ""
    session.write(f"{answer['name']} {action}{digest}{access}")
    if answer["nodes"]:
        session.print_lines(render_nodes(answer["nodes"], session.table_width))
    for each in answer["warnings"]:
        session.inform(f"warning: {each}")
    if any(each["state"] == "failed" for each in answer["nodes"]):
        session.inform(
            "The change is committed. A failed node keeps retrying, and meanwhile does"
            " not start the resources that need this file."
        )
