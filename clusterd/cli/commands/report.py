"""`clusterctl report`: collect a diagnostic archive."""

import base64
import io
import tarfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, cast

import click

from clusterd import __version__
from clusterd.api.client import ApiError
from clusterd.api.protocol import Json
from clusterd.cli.click_types import Command
from clusterd.cli.errors import file_errors
from clusterd.cli.options import session_options
from clusterd.cli.private_files import open_private
from clusterd.cli.report_masking import Pseudonyms, ReportMasker
from clusterd.cli.session import Session
from clusterd.host.machine_facts import machine_facts
from clusterd.state.documents import StatusDocument

REQUEST_TIMEOUT = 10.0
"""Seconds for each API request."""
FACTS_TIMEOUT = 15.0
"""Seconds to collect system information from all nodes, in parallel."""
_REQUESTS: dict[str, dict[str, Json]] = {
    "status": {},
    "health": {},
    "history": {"limit": 500},
    "config-show": {},
    "config-log": {},
    "attributes": {},
    "state": {},
    "metrics": {},
}


@click.command(cls=Command)
@click.argument("file", required=False, type=click.Path(path_type=Path))
@click.option(
    "--sanitize", is_flag=True,
    help="Replace node names, user names and addresses with consistent pseudonyms.",
)  # fmt: skip
@session_options("table")
def report(session: Session, file: Path | None, *, sanitize: bool) -> None:
    """Collect a diagnostic archive (FILE, .tar.gz) from all reachable nodes.

    It contains the cluster's state and each node's log, network and disk information.
    Of parameters and attributes, it has only numbers, keywords, names, addresses and
    paths; of a command, only the program; and of a URL, only the host. What agents
    have printed is left out, also their exit reasons. Without a daemon, only this
    machine is covered. Review the archive before you share it.

    Examples:
      clusterctl report
      clusterctl report /tmp/report.tar.gz --sanitize
    """
    stamp = time.strftime("%Y%m%d-%H%M%S")
    target = file or Path(f"clusterd-report-{stamp}.tar.gz")
    responses, texts = _collect_responses(session)
    masker = _masker(session, responses) if responses else ReportMasker({}, None)
    names = _pseudonyms(responses) if sanitize else None
    texts |= dict(_collect_machine_facts(session))
    texts = {name: masker.mask_text(text) for name, text in texts.items()}
    texts |= {
        f"{method}.json": masker.mask_answer(each) for method, each in responses.items()
    }
    with (
        file_errors(target),
        open(target, "xb", opener=open_private) as archive,
        tarfile.open(target, "w:gz", archive) as bundle,
    ):
        for name, text in texts.items():
            path, content = f"{stamp}/{name}", text
            if names is not None:
                path, content = names.apply(path), names.apply(content)
            _add(bundle, path, content)
    session.write(str(target))
    session.inform(f"{len(texts)} files, {target.stat().st_size // 1024 + 1} KiB")


def _collect_responses(session: Session) -> tuple[dict[str, Json], dict[str, str]]:
    """Return the API responses by method, and other texts by file name."""
    responses: dict[str, Json] = {}
    texts = {"version.txt": f"clusterctl {__version__}\n"}
    for method, args in _REQUESTS.items():
        try:
            responses[method] = session.client().request(method, args, REQUEST_TIMEOUT)
        except ApiError as error:
            texts[f"{method}.error"] = f"{error}\n"
            if error.fault.code == "E-UNREACHABLE":
                break
    return responses, texts


def _masker(session: Session, responses: dict[str, Json]) -> ReportMasker:
    def ask(method: str, **args: Json) -> Any:
        try:
            return session.client().request(method, args, REQUEST_TIMEOUT)
        except ApiError:
            return {}

    names = {name for names in ask("names").values() for name in names}
    contents = (
        ask("file-get", name=each["name"], previous=is_previous).get("content", "")
        for each in ask("files").get("files", ())
        if each["kind"] == "file"
        for is_previous in (False, True)
    )
    files = [base64.b64decode(each).decode(errors="replace") for each in contents]
    return ReportMasker(responses, ask("agents"), names, files)


def _collect_machine_facts(session: Session) -> Iterator[tuple[str, str]]:
    """Yield the system information of each node, or of this one without a daemon."""
    try:
        response = session.client().request("facts", {}, FACTS_TIMEOUT)
        found = cast("dict[str, dict[str, dict[str, str]]]", response)["machines"]
    except ApiError as error:
        yield "facts.error", f"{error}\n"
        found = {}
    for node, texts in (found or {"this": machine_facts()}).items():
        # COMPAT(0.6.0): This file of an old daemon has the resources' command lines.
        texts.pop("systemctl-status.txt", None)
        for name, text in texts.items():
            yield f"machines/{node}/{name}", text


def _pseudonyms(responses: dict[str, Json]) -> Pseudonyms:
    if "status" not in responses:
        return Pseudonyms((), (), "")
    status = cast("StatusDocument", responses["status"])
    events = cast("dict[str, list[dict[str, str]]]", responses.get("history", {}))
    history = events.get("entries", [])
    people = {each["author"] for each in history}
    people |= {each["author"] for each in status["holds"]}
    nodes = [each["name"] for each in status["nodes"]]
    return Pseudonyms(nodes, people, status["cluster"])


def _add(bundle: tarfile.TarFile, name: str, text: str) -> None:
    content = text.encode(errors="replace")
    entry = tarfile.TarInfo(name)
    entry.size, entry.mode = len(content), 0o600
    entry.mtime = int(time.time())  # noqa: TID251  # Archive timestamp.
    bundle.addfile(entry, io.BytesIO(content))
