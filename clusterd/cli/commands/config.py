"""`clusterctl config` and its `show`, `validate`, `diff` and `log`."""

import time
from functools import partial
from typing import Unpack, cast

import click

from clusterd.api.client import ApiError, NoDaemonError
from clusterd.api.protocol import Exit, Json
from clusterd.api.responses import (
    ConfigurationAnswer,
    ConfigVersionDocument,
    ValidationAnswer,
)
from clusterd.cli.click_types import Group
from clusterd.cli.config_files import (
    ConfigFile,
    FileOptions,
    InvalidFileError,
    diagnostic_document,
    file_options,
    read_config_file,
)
from clusterd.cli.config_rebase import fetch_versions
from clusterd.cli.options import FORMATS, session_options
from clusterd.cli.preview_documents import ComparisonDocument
from clusterd.cli.private_files import protect_stdout
from clusterd.cli.render.config import (
    format_diagnostics,
    render_comparison,
    render_versions,
)
from clusterd.cli.session import Session


@click.group(cls=Group)
def config() -> None:
    """Apply, edit, compare and roll back the configuration.

    Examples:
      clusterctl config validate site.yaml
      clusterctl config diff site.yaml
      clusterctl config apply site.yaml -m "third API node"
    """


config.add_lazy_commands("config_apply", "apply")
config.add_lazy_commands("config_edit", "edit", "rollback")
config.add_lazy_commands("config_draft", "draft")
config.add_lazy_commands("config_import", **{"import": "import_"})
config.add_lazy_commands("config_edit", "unset", "export", set="set_value")


@config.command()
@click.option(
    "--version",
    type=int,
    help="Show the given configuration version instead of the current one.",
)
@session_options("text", "json", "yaml")
def show(session: Session, version: int | None) -> None:
    """Print the configuration as it was written, including comments.

    Examples:
      clusterctl config show > site.yaml
      clusterctl config show --version 12
    """
    protect_stdout()
    response = session.query("config-show", {"version": version})
    shown = cast("ConfigurationAnswer", response)
    if session.output == "json":
        session.print_document(ConfigurationAnswer, shown)
    elif shown["text"]:
        session.write(shown["text"].rstrip("\n"))
    else:
        session.inform(
            "there is no configuration yet; run: clusterctl config apply FILE"
        )


@config.command()
@file_options
@click.option(
    "--offline",
    is_flag=True,
    help="Do not contact the daemon; this skips the checks of agents and their"
    " parameters.",
)
@session_options()
def validate(session: Session, *, offline: bool, **options: Unpack[FileOptions]) -> int:
    """Check configuration FILE and report all errors. Works without a daemon.

    Examples:
      clusterctl config validate site.yaml
      clusterctl config validate site.yaml --offline -o json
    """
    try:
        file = read_config_file(options)
    except InvalidFileError as error:
        path, response = "", ValidationAnswer(ok=False, diagnostics=error.diagnostics)
    else:
        path = file.path
        online = None if offline else _validate_online(session, file)
        response = online or _validate_offline(session, file)
        response["diagnostics"] = file.relocate(response["diagnostics"])
    if session.is_data_output:
        session.print_document(ValidationAnswer, response)
    else:
        diagnostics = format_diagnostics(response["diagnostics"])
        if diagnostics:
            session.inform(diagnostics)
        if response["ok"]:
            session.write(f"{path}: valid")
    return Exit.DONE if response["ok"] else Exit.USAGE


def _validate_offline(session: Session, file: ConfigFile) -> ValidationAnswer:
    """Return the same result as the daemon, but without checking agents."""
    from clusterd.config.cluster_nodes import UNKNOWN_CLUSTER  # noqa: PLC0415
    from clusterd.config.diagnostic import Code  # noqa: PLC0415
    from clusterd.config.late_diagnostics import add_diagnostics  # noqa: PLC0415
    from clusterd.config.loader import load  # noqa: PLC0415  # Loads yaml.
    from clusterd.model.fence_checks import device_faults  # noqa: PLC0415

    session.inform(
        "agents and their parameters were not checked (no daemon was contacted)"
    )
    loaded = load(
        file.expanded.text, file=file.name, metadata=None, nodes=UNKNOWN_CLUSTER
    )
    for fault in device_faults(loaded.configuration) if loaded.configuration else ():
        loaded = add_diagnostics(
            loaded,
            file.expanded.text,
            file.name,
            Code.FENCING,
            [fault.text],
            fault.hint,
        )
    found = [diagnostic_document(each) for each in loaded.diagnostics]
    return {"ok": loaded.configuration is not None, "diagnostics": found}


def _validate_online(session: Session, file: ConfigFile) -> ValidationAnswer | None:
    """Return the daemon's result, or None if no daemon listens or it denies access.

    A daemon that accepts the connection and then stays silent is an error.
    """
    try:
        response = session.send_configuration("config-validate", file.request)
    except ApiError as error:
        if error.fault.exit is Exit.FORBIDDEN or isinstance(error, NoDaemonError):
            return None
        raise
    return cast("ValidationAnswer", response)


@config.command()
@file_options
@click.option(
    "--version",
    type=int,
    help="Compare the given configuration version with the current one.",
)
@session_options()
def diff(session: Session, version: int | None, **options: Unpack[FileOptions]) -> int:
    """Show what applying FILE would change; exit 10 if there are changes, else 0.

    Examples:
      clusterctl config diff site.yaml
      clusterctl config diff --version 12  changes since version 12
    """
    protect_stdout()
    file = read_config_file(options) if version is None else None
    args: dict[str, Json] = {"version": version, **(file.request if file else {})}
    response = cast(
        "ComparisonDocument", session.send_configuration("config-diff", args)
    )
    if file is not None:
        response["diagnostics"] = file.relocate(response["diagnostics"])
    if session.is_data_output:
        session.print_document(ComparisonDocument, response)
    else:
        diagnostics = format_diagnostics(response["diagnostics"])
        if diagnostics:
            session.inform(diagnostics)
        if secret := response.get("not_compared"):
            session.inform(
                "these private parameters are hidden from role `read` and were not"
                f" compared: {', '.join(secret)}"
            )
        if response["ok"]:
            session.print_lines(
                render_comparison(
                    response, session.table_width, is_plan=version is None
                )
            )
    if not response["ok"]:
        return Exit.USAGE
    return Exit.DIFFERS if response["changes"] else Exit.DONE


@config.command()
@session_options(*FORMATS)
def log(session: Session) -> None:
    """List the configuration versions with their authors, newest first.

    Examples:
      clusterctl config log
    """
    versions = fetch_versions(session)
    render = partial(render_versions, versions, time.localtime, session.table_width)
    empty = "there is no configuration yet; run: clusterctl config apply FILE"
    session.print_items(ConfigVersionDocument, versions, render, empty)
