"""Apply a configuration text: preview it, confirm, commit and wait."""

from collections.abc import Callable
from typing import NotRequired, TypeAlias, cast

import click

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Json
from clusterd.api.responses import DiagnosticDocument
from clusterd.cli.changes import ChangeOptions, wants_wait
from clusterd.cli.config_files import ConfigFile
from clusterd.cli.config_rebase import CONFLICT, rebase_request
from clusterd.cli.durations import format_seconds
from clusterd.cli.known_warnings import new_warnings
from clusterd.cli.layout import count_noun, plain_text
from clusterd.cli.options import (
    change_options,
    combine,
    message_option,
    session_options,
)
from clusterd.cli.preview_documents import ComparisonDocument
from clusterd.cli.render.config import (
    format_diagnostics,
    render_comparison,
    without_source_lines,
)
from clusterd.cli.render.protection import protection_summary
from clusterd.cli.session import Session
from clusterd.cli.waiting import (
    ALL_PROXIES,
    OWN_PROXIES,
    WaitResult,
    has_rollout,
    report_interrupt,
    wait_for_effects,
)
from clusterd.state.documents import ProtectionDocument
from clusterd.views.protection_text import (
    changed_protection,
    may_run_twice,
    worth_showing,
)

PreviewCheck: TypeAlias = Callable[[ComparisonDocument], None]
"""Inspects the preview of a change; raises ApiError to reject it."""


class ConfigEditOptions(ChangeOptions):
    """The options added by `config_command`, as click passes them."""

    message: str
    if_version: int | None


config_command = combine(
    message_option,
    change_options,
    click.option(
        "--if-version", type=int, metavar="N",
        help="Configuration version that you prepared this change against; exit 6 if"
        " it conflicts with a change made since.",
    ),
    session_options(),
)  # fmt: skip
"""Adds the options of a command that edits the configuration, and passes a Session."""


class ApplyAnswer(ComparisonDocument):
    """The result of applying a configuration, or of a dry run.

    `settled` is true if the command waited for the cluster to settle. `undo` is the
    opposite command, if this one has set or ended a hold.
    """

    version: int
    index: int
    changed: bool
    undo: NotRequired[str]
    settled: NotRequired[bool | None]


_REPLACES_ALL = (
    "The file replaces the whole configuration, so this removes most resources. To add"
    " to the configuration instead, use: clusterctl config edit"
)
REBASES_MAX = 5
"""How often a change is rebased onto concurrent changes before giving up."""


def add_preview(session: Session, response: ComparisonDocument) -> None:
    """Replace `configuration` in the response with a preview of its effects."""
    if "configuration" in response:
        # Deferred: the preview loads the scheduler.
        from clusterd.cli.preview import preview_configuration  # noqa: PLC0415

        response["foreseen"] = preview_configuration(
            session, response.pop("configuration")
        )


class _ApplyRequest:
    """A `config-apply` request that is rebased when it hits a version conflict."""

    def __init__(
        self, session: Session, args: dict[str, Json], file: ConfigFile | None
    ) -> None:
        self._session = session
        self._args = args
        self._file = file
        self._diagnostics: list[DiagnosticDocument] = []
        """Those of the latest response, with their positions in the submitted text."""

    def submit(self, *, dry_run: bool = False) -> ApplyAnswer:
        """Apply the text, or only validate and plan it. Raises ApiError."""
        for _ in range(REBASES_MAX):
            try:
                return self._send(dry_run=dry_run)
            except ApiError as error:
                if error.fault.code != CONFLICT:
                    raise
                self._args = rebase_request(self._session, self._args, error)
        return self._send(dry_run=dry_run)

    def show(self, response: ApplyAnswer) -> None:
        """Print the differences and the new warnings of the latest, valid response."""
        session, warnings = self._session, self._diagnostics
        if session.is_data_output:
            return
        # A retry is compared with its own first attempt, whose output may be lost.
        if response["changes"] or not self._args["request_id"]:
            until = response["index"] - 1 if response["changed"] else response["index"]
            warnings = new_warnings(session, warnings, response["base"], until)
        if known := len(self._diagnostics) - len(warnings):
            session.inform(
                f"{count_noun(known, 'earlier warning')} not repeated; see:"
                f" clusterctl config diff --version {response['version']}"
            )
        shown = response.copy()
        shown["diagnostics"] = self._relocate(warnings)
        show_comparison(session, shown)
        if self._file is not None and response.get("removes_most"):
            session.inform(_REPLACES_ALL)

    def _relocate(self, found: list[DiagnosticDocument]) -> list[DiagnosticDocument]:
        if self._file is None:
            return without_source_lines(found)
        return self._file.relocate(found)

    def _send(self, *, dry_run: bool) -> ApplyAnswer:
        args = {**self._args, "dry_run": dry_run, "with_configuration": dry_run}
        response = cast(
            "ApplyAnswer", self._session.send_configuration("config-apply", args)
        )
        self._diagnostics = response["diagnostics"]
        response["diagnostics"] = self._relocate(self._diagnostics)
        add_preview(self._session, response)
        return response


def apply_text(
    session: Session,
    args: dict[str, Json],
    options: ChangeOptions,
    check: PreviewCheck | None = None,
    *,
    file: ConfigFile | None = None,
) -> int:
    """Apply a configuration and return the exit code. Raises ApiError.

    With `if_version` in `args`, the text is based on that version, and later changes to
    other settings are merged in. `check` sees the preview before anything is committed.
    If the text comes from `file`, diagnostics point there.
    """
    is_whole_file = file is not None
    request = _ApplyRequest(
        session, {**args, "request_id": options["request_id"]}, file
    )
    must_confirm = session.may_ask
    if options["dry_run"] or must_confirm or check is not None:
        preview = request.submit(dry_run=True)
        if not preview["ok"]:
            return _report_invalid(session, preview)
        if check is not None:
            check(preview)
        if options["dry_run"]:
            request.show(preview)
            return _report_dry_run(session, preview, is_whole_file=is_whole_file)
        if must_confirm:
            request.show(preview)
            if preview["changes"]:
                click.confirm("Proceed?", abort=True, err=True)
    response = request.submit()
    if not response["ok"]:
        return _report_invalid(session, response)
    if not must_confirm:
        request.show(response)
    return _wait_and_report(session, response, options, is_whole_file=is_whole_file)


def _wait_and_report(
    session: Session,
    response: ApplyAnswer,
    options: ChangeOptions,
    *,
    is_whole_file: bool,
) -> int:
    waited: WaitResult | None = None
    is_changed = response["changed"]
    try:
        # A command that changes nothing may repeat the one that began a rollout.
        if wants_wait(session, options) and (is_changed or has_rollout(session)):
            is_for_all = is_whole_file or not is_changed
            waited = wait_for_effects(
                session,
                response["index"],
                options["wait_for"],
                [each["name"].partition("/")[0] for each in response["changes"]],
                goal=ALL_PROXIES if is_for_all else OWN_PROXIES,
                with_earlier_halts=is_for_all,
            )
    except KeyboardInterrupt:
        return report_interrupt()
    except ApiError:
        # No document will carry the warnings, which may explain the error.
        if session.is_data_output and response["diagnostics"]:
            session.inform(format_diagnostics(response["diagnostics"]))
        raise
    predicted = response.copy()
    if waited is not None:
        # Replace the predicted protection with what the nodes found on starting.
        status = session.status()
        if "protection" in status:
            found = status["protection"]
            if "protection" in response:
                response["protection_changed"] = _changed_since(response, found)
            response["protection"] = found
    _show_protection(session, predicted, response, is_whole_file=is_whole_file)
    return _report_result(session, response, waited)


def _changed_since(response: ApplyAnswer, found: list[ProtectionDocument]) -> list[str]:
    """Return the predicted changes of protection, and those that were not foreseen."""
    predicted = response.get("protection_changed", [])
    others = changed_protection(response["protection"], found)
    return [*predicted, *sorted(set(others).difference(predicted))]


def _report_invalid(session: Session, response: ApplyAnswer) -> int:
    if session.is_data_output:
        session.print_document(ApplyAnswer, response)
    session.inform(format_diagnostics(response["diagnostics"]))
    session.inform("nothing was changed")
    return Exit.USAGE


def _report_dry_run(
    session: Session, response: ApplyAnswer, *, is_whole_file: bool
) -> int:
    if session.is_data_output:
        session.print_document(ApplyAnswer, response)
    else:
        _show_protection(session, response, response, is_whole_file=is_whole_file)
        if response["changes"]:
            session.inform(
                "Nothing was changed. To apply exactly this plan, repeat the command"
                f" with --if-version {response['base']}"
            )
    return Exit.DIFFERS if response["changes"] else Exit.DONE


def show_comparison(session: Session, response: ComparisonDocument) -> None:
    """Print the diagnostics and the differences, unless the output is for programs."""
    if session.is_data_output:
        return
    diagnostics = format_diagnostics(response["diagnostics"])
    if diagnostics:
        session.inform(diagnostics)
    if response["ok"]:
        session.print_lines(render_comparison(response, session.table_width))


def _show_protection(
    session: Session, predicted: ApplyAnswer, final: ApplyAnswer, *, is_whole_file: bool
) -> None:
    """Print the protection that has changed or needs a decision.

    `predicted` is the response to the change; `final` has what the nodes then found.
    """
    documents = final.get("protection", [])
    changed = set(final.get("protection_changed", ()))
    if is_whole_file:  # A node finds that risk at any time, so it may be unreported.
        changed |= {each["resource"] for each in documents if may_run_twice(each)}
    found = worth_showing(
        documents,
        changed=changed,
        configured=set(predicted.get("protection_changed", ())),
        running={e["resource"] for e in predicted.get("protection", ()) if e["node"]},
    )
    if found and not session.is_data_output:
        session.inform(
            plain_text(protection_summary(found, session.table_width or 120))
        )


def _report_result(
    session: Session, response: ApplyAnswer, waited: WaitResult | None
) -> int:
    if session.is_data_output:
        settled = None if waited is None else True
        session.print_document(ApplyAnswer, {**response, "settled": settled})
    elif response["changed"]:
        applied = f"Configuration v{response['version']} applied"
        if not response["changes"] and "undo" not in response and response["base"]:
            applied += f", with the same settings as v{response['base']}"
        if waited is None:
            session.write(f"{applied}.")
        elif waited.failures() or waited.left_running:
            session.write(f"{applied}. {waited.summary()}")
        else:
            session.write(f"{applied}; settled after {format_seconds(waited.seconds)}.")
        if "undo" in response:
            session.inform(f"To undo: {response['undo']}")
        elif response["base"]:
            session.inform(f"To undo: clusterctl config rollback {response['base']}")
    else:
        session.write(f"Configuration v{response['version']} is unchanged.")
    return Exit.DONE if waited is None else waited.exit_code
