"""Support for commands that edit the configuration text and then apply it."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import NamedTuple, cast

import click

from clusterd.api.client import ApiError
from clusterd.api.close_match import closest_match
from clusterd.api.protocol import Exit, Json
from clusterd.cli.assignments import parse_assignments
from clusterd.cli.config_apply import (
    ConfigEditOptions,
    PreviewCheck,
    add_preview,
    apply_text,
    show_comparison,
)
from clusterd.cli.config_rebase import fetch_config
from clusterd.cli.drafts import Draft, active_draft, load_draft, save_draft
from clusterd.cli.errors import api_error
from clusterd.cli.preview_documents import ComparisonDocument
from clusterd.cli.render.config import without_source_lines
from clusterd.cli.session import Session
from clusterd.config.editing.assignments import Edit, Put, apply_edits, field_edits
from clusterd.config.editing.document import EditError, YamlDocument
from clusterd.config.editing.objects import (
    ObjectExistsError,
    UnknownObjectError,
    path_of,
)
from clusterd.config.emitter import Block
from clusterd.config.schema import SHAPES


class UpdateOptions(ConfigEditOptions):
    """The arguments and options of `update` for a group, clone or bundle."""

    fields: tuple[str, ...]
    meta: tuple[str, ...]


class HoldRequest(NamedTuple):
    """A command such as `stop` or `start`, and its resources; none for the cluster."""

    verb: str
    resources: tuple[str, ...] = ()


def edit_config(
    session: Session,
    edit: Callable[[str], str | Iterable[Edit]],
    options: ConfigEditOptions,
    check: PreviewCheck | None = None,
    *,
    hold: Callable[[str], HoldRequest] | None = None,
) -> int:
    """Edit the configuration, apply it and return the exit code. Raises ApiError.

    `edit` takes the text and returns the new text or a list of edits. `check` sees the
    preview and may reject it. If a draft is active, the draft is edited instead.
    Otherwise `hold` takes the text too, and returns the hold to set or end with it.
    """
    name = active_draft()
    if name is not None:
        draft = load_draft(name)
        return update_draft(session, draft, edit_text(draft.text, edit), options)
    current = fetch_config(session, options["if_version"])
    text = edit_text(current["text"], edit)
    return submit_config(
        session,
        text,
        current["version"],
        options,
        check,
        hold=hold and hold(current["text"]),
    )


def declare_nodes(session: Session, text: str) -> Iterator[Edit]:
    """Yield edits that list all members under `nodes`, so that they can be named."""
    document = YamlDocument.of(text)
    for each in session.query_list("names", "nodes"):
        if document.find(("nodes", each)) is None:
            yield Put(("nodes", each), Block(()))


def update_object(
    session: Session, kind: str, name: str, options: UpdateOptions
) -> int:
    """Change the fields and meta attributes of a group, clone or bundle."""

    def edit(text: str) -> Iterator[Edit]:
        path = path_of(text, name, f"{kind}s")
        yield from field_edits(SHAPES[kind], path, parse_assignments(options["fields"]))
        meta = parse_assignments(options["meta"])
        yield from field_edits(SHAPES["meta"], (*path, "meta"), meta)

    return edit_config(session, edit, options)


def submit_config(
    session: Session,
    text: str,
    base: int,
    options: ConfigEditOptions,
    check: PreviewCheck | None = None,
    *,
    hold: HoldRequest | None = None,
) -> int:
    """Apply a text that is based on version `base`. Raises ApiError."""
    args: dict[str, Json] = {
        "text": text,
        "file": "configuration",
        "if_version": base,
        "message": options["message"] or _command_summary(),
    }
    if hold is not None:  # An older daemon ignores these, and only stores the text.
        args["hold"], args["hold_resources"] = hold.verb, [*hold.resources]
        args["hold_message"] = options["message"]
    return apply_text(session, args, options, check)


def _command_summary() -> str:
    """Return the command line for the log, without values, which may be secrets."""
    context = click.get_current_context()
    words = [context.command_path.partition(" ")[2]]
    for each in context.command.params:
        given = context.params.get(each.name or "")
        if isinstance(each, click.Argument) and given:
            values = given if isinstance(given, tuple) else (given,)
            words += [str(word).partition("=")[0] for word in values]
    return " ".join(words)


def update_draft(
    session: Session, draft: Draft, text: str, options: ConfigEditOptions
) -> int:
    """Save a draft's new text and show how it differs from the cluster's."""
    response = diff_config(session, text, f"draft {draft.name}")
    if response["ok"] and not options["dry_run"]:
        save_draft(replace(draft, text=text))
        session.inform(
            f"The change is staged in configuration draft {draft.name}. To apply it:"
            " clusterctl config draft commit"
        )
    return Exit.DONE if response["ok"] else Exit.USAGE


def diff_config(session: Session, text: str, name: str) -> ComparisonDocument:
    """Print a text's diagnostics and differences. Raises ApiError."""
    args: dict[str, Json] = {"text": text, "file": name, "with_configuration": True}
    response = cast(
        "ComparisonDocument", session.send_configuration("config-diff", args)
    )
    response["diagnostics"] = without_source_lines(response["diagnostics"])
    add_preview(session, response)
    show_comparison(session, response)
    return response


def edit_text(text: str, edit: Callable[[str], str | Iterable[Edit]]) -> str:
    """Return the edited text. Raises ApiError."""
    with translate_edit_errors():
        result = edit(text)
        return result if isinstance(result, str) else apply_edits(text, result)


@contextmanager
def translate_edit_errors() -> Iterator[None]:
    """Convert exceptions from `config.editing` to ApiError."""
    try:
        yield
    except UnknownObjectError as error:
        raise _not_found_error(error) from None
    except ObjectExistsError as error:
        hint = f"to change it: clusterctl {error.noun} update {error.name}"
        raise api_error("E-EXISTS", str(error), hint, Exit.CONFLICT) from None
    except EditError as error:
        hint = "clusterctl config edit"
        raise api_error("E-EDIT", str(error), hint) from None


def _not_found_error(error: UnknownObjectError) -> ApiError:
    near = closest_match(error.name, error.known)
    text = f"{error}. Did you mean {near}?" if near else str(error)
    listed = ", ".join(error.known[:12])
    hint = f"available: {listed}" if listed and not near else ""
    codes = {"resource": "E-UNKNOWN-RES", "node": "E-UNKNOWN-NODE"}
    code = codes.get(error.noun, "E-UNKNOWN")
    return api_error(code, text, hint, Exit.NOT_FOUND)
