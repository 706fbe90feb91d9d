"""`clusterctl report`: everything somebody needs who shall find a fault."""

import io
import os
import tarfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import cast

import click

from clusterd import __version__
from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Json
from clusterd.cli.options import UsageFault, session_options
from clusterd.cli.pseudonyms import Pseudonyms
from clusterd.cli.report_masking import ReportMasker
from clusterd.cli.session import Session
from clusterd.cli.verb import Verb
from clusterd.host.machine_facts import machine_facts
from clusterd.state.documents import StatusDocument

SECONDS = 10.0
"""For each question."""
FACTS_SECONDS = 15.0
"""For all machines, which are asked at once."""
_ASKED: dict[str, dict[str, Json]] = {
    "status": {},
    "health": {},
    "history": {"limit": 500},
    "config-show": {},
    "config-log": {},
    "attributes": {},
    "state": {},
    "metrics": {},
}


@click.command(cls=Verb)
@click.argument("file", required=False, type=click.Path(path_type=Path))
@click.option(
    "--sanitize", is_flag=True,
    help="Other names for nodes, people and addresses, the same in all files.",
)  # fmt: skip
@session_options("table")
def report(session: Session, file: Path | None, *, sanitize: bool) -> int:
    """Pack what the cluster knows into FILE (.tar.gz), for a report of a fault.

    Every machine that answers adds its log, network and disks. Values of passwords,
    tokens and keys are never in it. Without a daemon it has what this machine tells.
    Look into it before you send it.

    Examples:
      clusterctl report
      clusterctl report /tmp/fault.tar.gz --sanitize
    """
    stamp = time.strftime("%Y%m%d-%H%M%S")
    target = file or Path(f"clusterd-report-{stamp}.tar.gz")
    answers, texts = _answers(session)
    masker = ReportMasker(answers, _agents(session) if answers else None)
    names = _pseudonyms(answers) if sanitize else None
    texts |= dict(_machines(session))
    texts = {name: masker.mask_text(text) for name, text in texts.items()}
    texts |= {
        f"{verb}.json": masker.mask_answer(each) for verb, each in answers.items()
    }
    try:
        with (
            open(target, "xb", opener=_open_private) as archive,
            tarfile.open(target, "w:gz", archive) as bundle,
        ):
            for name, text in texts.items():
                place, shown = f"{stamp}/{name}", text
                if names is not None:
                    place, shown = names.apply(place), names.apply(shown)
                _add(bundle, place, shown)
    except OSError as error:
        why = (error.strerror or str(error)).lower()
        raise UsageFault(f"{target}: {why}") from None
    session.write(str(target))
    session.say(f"{len(texts)} files, {target.stat().st_size // 1024 + 1} KiB")
    return int(Exit.DONE)


def _open_private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)


def _answers(session: Session) -> tuple[dict[str, Json], dict[str, str]]:
    """Return the daemon's answers by method, and the other texts by file name."""
    answers: dict[str, Json] = {}
    texts = {"version.txt": f"clusterctl {__version__}\n"}
    for verb, args in _ASKED.items():
        try:
            answers[verb] = session.client().request(verb, args, SECONDS)
        except ApiError as fault:
            texts[f"{verb}.error"] = f"{fault}\n"
            if fault.fault.code == "E-UNREACHABLE":
                break
    return answers, texts


def _agents(session: Session) -> Json:
    try:
        return session.client().request("agents", {}, SECONDS)
    except ApiError:
        return None


def _machines(session: Session) -> Iterator[tuple[str, str]]:
    """Yield what every machine of the cluster says; without a daemon this one."""
    try:
        answer = session.client().request("facts", {}, FACTS_SECONDS)
        found = cast("dict[str, dict[str, dict[str, str]]]", answer)["machines"]
    except ApiError as fault:
        yield "facts.error", f"{fault}\n"
        found = {}
    for node, texts in (found or {"this": machine_facts()}).items():
        for name, text in texts.items():
            yield f"machines/{node}/{name}", text


def _pseudonyms(answers: dict[str, Json]) -> Pseudonyms:
    if "status" not in answers:
        return Pseudonyms((), (), "")
    status = cast("StatusDocument", answers["status"])
    events = cast("dict[str, list[dict[str, str]]]", answers.get("history", {}))
    history = events.get("entries", [])
    people = {each["author"] for each in history}
    people |= {each["author"] for each in status["holds"]}
    nodes = [each["name"] for each in status["nodes"]]
    return Pseudonyms(nodes, people, status["cluster"])


def _add(bundle: tarfile.TarFile, name: str, text: str) -> None:
    content = text.encode(errors="replace")
    entry = tarfile.TarInfo(name)
    entry.size, entry.mode = len(content), 0o600
    entry.mtime = int(time.time())  # noqa: TID251  # For people.
    bundle.addfile(entry, io.BytesIO(content))
