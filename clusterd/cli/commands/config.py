"""`clusterctl config`: show, validate, diff, log, import; other verbs are borrowed."""

import time
from pathlib import Path
from typing import TypedDict, Unpack, cast

import click

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Json
from clusterd.api.responses import (
    ConfigurationAnswer,
    ConfigVersionDocument,
    ValidationAnswer,
)
from clusterd.cli.config_files import (
    FileOptions,
    data_of_file,
    file_argument,
    file_options,
    text_of_file,
)
from clusterd.cli.options import FORMATS, UsageFault, session_options
from clusterd.cli.render.config import (
    ComparisonDocument,
    comparison_picture,
    diagnostics_text,
    versions_picture,
)
from clusterd.cli.session import Session
from clusterd.cli.verb import Noun


@click.group(cls=Noun)
def config() -> None:
    """Read and replace the configuration.

    Examples:
      clusterctl config validate site.yaml
      clusterctl config diff site.yaml
      clusterctl config apply site.yaml -m "third API node"
    """


_HERE = "clusterd.cli.commands"
config.borrow(f"{_HERE}.config_apply", "apply")
config.borrow(f"{_HERE}.config_edit", "edit", "rollback")
config.borrow(f"{_HERE}.config_draft", "draft")
config.borrow(f"{_HERE}.config_set", "unset", "export", set="set_value")


class RemarkDocument(TypedDict):
    """What became of one part of a CIB, and its line there; 0: it has none."""

    fate: str
    line: int
    text: str


class ImportDocument(TypedDict):
    """A configuration as YAML, made of a CIB."""

    configuration: str
    report: list[RemarkDocument]


@config.command()
@click.option("--version", type=int, help="Not the newest, but this one.")
@session_options("text", "json", "yaml")
def show(session: Session, version: int | None) -> int:
    """Print the configuration as its author wrote it.

    Examples:
      clusterctl config show > site.yaml
      clusterctl config show --version 12
    """
    answer = session.ask("config-show", {"version": version})
    shown = cast("ConfigurationAnswer", answer)
    if session.output == "json":
        session.data(ConfigurationAnswer, shown)
    elif shown["text"]:
        session.write(shown["text"].rstrip("\n"))
    else:
        session.say("there is no configuration yet: clusterctl config apply FILE")
    return int(Exit.DONE)


@config.command()
@file_options
@click.option("--offline", is_flag=True, help="Do not ask the daemon for its agents.")
@session_options()
def validate(session: Session, *, offline: bool, **options: Unpack[FileOptions]) -> int:
    """Check FILE and report every fault at once. Works without a daemon.

    Examples:
      clusterctl config validate site.yaml
      clusterctl config validate site.yaml --offline -o json
    """
    text, name = text_of_file(options)
    answer = None if offline else _validate_online(session, text, name)
    if answer is None:
        from clusterd.cli.offline import validate_text  # noqa: PLC0415  # Loads yaml.

        answer = validate_text(text, name)
        session.say("agents and their parameters were not checked (no daemon asked)")
    if session.is_data:
        session.data(ValidationAnswer, answer)
    else:
        told = diagnostics_text(answer["diagnostics"])
        if told:
            session.say(told)
        if answer["ok"]:
            session.write(f"{name}: valid")
    return int(Exit.DONE if answer["ok"] else Exit.USAGE)


def _validate_online(session: Session, text: str, name: str) -> ValidationAnswer | None:
    """Return the daemon's answer, or None when there is no daemon."""
    try:
        answer = session.ask("config-validate", {"text": text, "file": name})
    except ApiError as fault:
        if fault.fault.exit in (Exit.UNREACHABLE, Exit.FORBIDDEN):
            return None
        raise
    return cast("ValidationAnswer", answer)


@config.command()
@file_options
@click.option("--version", type=int, help="Compare this version with the newest.")
@session_options()
def diff(session: Session, version: int | None, **options: Unpack[FileOptions]) -> int:
    """Show what FILE would change (exit 10), or that it changes nothing (exit 0).

    Examples:
      clusterctl config diff site.yaml
      clusterctl config diff --version 12  what changed since
    """
    args: dict[str, Json] = {"version": version}
    if version is None:
        args["text"], args["file"] = text_of_file(options)
    answer = cast("ComparisonDocument", session.change("config-diff", args))
    if session.is_data:
        session.data(ComparisonDocument, answer)
    else:
        told = diagnostics_text(answer["diagnostics"])
        if told:
            session.say(told)
        if secret := answer.get("not_compared"):
            session.say(f"not compared for role `read`: {', '.join(secret)}")
        if answer["ok"]:
            session.draw(
                comparison_picture(answer, session.table_width, is_plan=version is None)
            )
    if not answer["ok"]:
        return int(Exit.USAGE)
    return int(Exit.DIFFERS if answer["changes"] else Exit.DONE)


@config.command()
@session_options(*FORMATS)
def log(session: Session) -> int:
    """Show who changed the configuration, the newest first.

    Examples:
      clusterctl config log
    """
    answer = cast("dict[str, list[ConfigVersionDocument]]", session.ask("config-log"))
    versions = answer["versions"]
    if session.is_data:
        session.items(ConfigVersionDocument, versions)
    elif versions:
        session.draw(versions_picture(versions, time.localtime, session.table_width))
    else:
        session.say("there is no configuration yet: clusterctl config apply FILE")
    return int(Exit.DONE)


@config.command(name="import")
@file_argument
@click.option("--out", metavar="FILE", help="Write the configuration there.")
@click.option("--report", is_flag=True, help="Say what became of every part.")
@session_options("text", "json", "yaml")
def import_(
    session: Session,
    file: str | None,
    named: str | None,
    out: str | None,
    *,
    report: bool,
) -> int:
    """Turn a Pacemaker CIB into a configuration that plans the same.

    Works without a daemon and changes nothing. What was changed or left behind is told
    with its line in the CIB; the rest with --report. Exit code 64: it is no CIB.

    Examples:
      clusterctl config import cib.xml > site.yaml
      clusterctl config import cib.xml --out site.yaml --report
    """
    # Loads lxml and yaml.
    from clusterd.cli.importing import import_text  # noqa: PLC0415
    from clusterd.config.cib.document import SIZE_MAX  # noqa: PLC0415

    data, name = data_of_file(file, named, SIZE_MAX)
    answer = import_text(data, name)
    if answer.text is None:
        session.say(answer.trouble)
        return int(Exit.USAGE)
    if session.is_data:
        remarks = [
            RemarkDocument(fate=each.disposition.value, line=each.line, text=each.text)
            for each in answer.report
        ]
        session.data(ImportDocument, {"configuration": answer.text, "report": remarks})
    elif out is None:
        session.write(answer.text.rstrip("\n"))
    if out is not None:
        _write(out, answer.text)
    for line in answer.told(everything=report):
        session.say(line)
    if answer.trouble:
        session.say(answer.trouble)
    return int(Exit.USAGE if answer.trouble else Exit.DONE)


def _write(path: str, text: str) -> None:
    try:
        Path(path).write_text(text, encoding="utf-8")
    except OSError as error:
        raise UsageFault(f"{path}: {(error.strerror or str(error)).lower()}") from None
