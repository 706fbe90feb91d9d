"""Commands that change the configuration: they edit its text and apply it."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import TypeVar, cast

import click

from clusterd.api.client import ApiError
from clusterd.api.close_match import closest_match
from clusterd.api.protocol import Exit, Fault, Json
from clusterd.cli.applying import Guard, apply_text, foresee, show_comparison
from clusterd.cli.changing import MannerOptions, manner_of
from clusterd.cli.drafts import Draft, draft_of, in_use, keep
from clusterd.cli.options import changing_options, message_option
from clusterd.cli.rebasing import text_of
from clusterd.cli.render.config import ComparisonDocument
from clusterd.cli.session import Session
from clusterd.config.editing.assignments import Edit, Put, apply_edits
from clusterd.config.editing.document import EditError, YamlDocument
from clusterd.config.editing.objects import ObjectExistsError, UnknownObjectError
from clusterd.config.emitter import Block

T = TypeVar("T")


class WritingOptions(MannerOptions):
    """The options of `writing_options`, as click passes them."""

    message: str
    if_version: int | None


def writing_options(function: Callable[..., T]) -> Callable[..., T]:
    """Add what every command takes that changes the configuration."""
    function = click.option(
        "--if-version",
        type=int,
        metavar="N",
        help="The change is meant for version N: what others changed since must be"
        " something else (exit 6).",
    )(function)
    return message_option(changing_options(function))


def rewrite(
    session: Session,
    edit: Callable[[str], str | Iterable[Edit]],
    options: WritingOptions,
    guard: Guard | None = None,
) -> int:
    """Edit the configuration, apply it and return the exit code. Raises AnswerFault.

    `edit` gets the text and returns the new one, or the edits that make it. `guard`
    sees what would happen and may refuse. A draft in use is changed instead.
    """
    name = in_use()
    if name is not None:
        draft = draft_of(name)
        return revise(session, draft, edit_text(draft.text, edit), options)
    shown = text_of(session, options["if_version"])
    text = edit_text(shown["text"], edit)
    return submit(session, text, shown["version"], options, guard)


def listing_nodes(session: Session, text: str) -> Iterator[Edit]:
    """Yield what lists all members: a file names only nodes that it lists."""
    answer = session.ask("names")
    names = answer.get("nodes") if isinstance(answer, dict) else []
    sheet = YamlDocument.of(text)
    for each in names if isinstance(names, list) else ():
        if sheet.find(("nodes", str(each))) is None:
            yield Put(("nodes", str(each)), Block(()))


def submit(
    session: Session,
    text: str,
    base: int,
    options: WritingOptions,
    guard: Guard | None = None,
) -> int:
    """Apply a text that was made from version `base`. Raises AnswerFault."""
    args: dict[str, Json] = {
        "text": text,
        "file": "configuration",
        "if_version": base,
        "message": options["message"] or _typed(),
    }
    return apply_text(session, args, manner_of(options), guard)


def _typed() -> str:
    """Return the command as it was typed, without values: they may be secrets."""
    context = click.get_current_context()
    words = [context.command_path.partition(" ")[2]]
    for each in context.command.params:
        given = context.params.get(each.name or "")
        if isinstance(each, click.Argument) and given:
            told = given if isinstance(given, tuple) else (given,)
            words += [str(word).partition("=")[0] for word in told]
    return " ".join(words)


def revise(session: Session, draft: Draft, text: str, options: WritingOptions) -> int:
    """Keep a new text of a draft and say how it differs from what is in force."""
    answer = compare(session, text, f"draft {draft.name}")
    if answer["ok"] and not options["dry_run"]:
        keep(replace(draft, text=text))
        session.say(
            f"Only draft {draft.name} was changed. To put it in force:"
            " clusterctl config draft commit"
        )
    return int(Exit.DONE if answer["ok"] else Exit.USAGE)


def compare(session: Session, text: str, name: str) -> ComparisonDocument:
    """Show what a text would change, or its faults. Raises AnswerFault."""
    args: dict[str, Json] = {"text": text, "file": name, "with_configuration": True}
    answer = cast("ComparisonDocument", session.change("config-diff", args))
    foresee(session, answer)
    show_comparison(session, answer)
    return answer


def edit_text(text: str, edit: Callable[[str], str | Iterable[Edit]]) -> str:
    """Return the text after an edit. Raises AnswerFault in words for the user."""
    with in_words():
        done = edit(text)
        return done if isinstance(done, str) else apply_edits(text, done)


@contextmanager
def in_words() -> Iterator[None]:
    """Turn what editing refuses into AnswerFault."""
    try:
        yield
    except UnknownObjectError as fault:
        raise ApiError(_unknown(fault)) from None
    except ObjectExistsError as fault:
        hint = f"to change it: clusterctl {fault.noun} update {fault.name}"
        raise ApiError(
            Fault(code="E-EXISTS", text=str(fault), hint=hint, exit=Exit.CONFLICT)
        ) from None
    except EditError as fault:
        hint = "clusterctl config edit"
        raise ApiError(Fault(code="E-EDIT", text=str(fault), hint=hint)) from None


def _unknown(fault: UnknownObjectError) -> Fault:
    near = closest_match(fault.name, fault.known)
    text = f"{fault}. Did you mean {near}?" if near else str(fault)
    listed = ", ".join(fault.known[:12])
    hint = f"there are: {listed}" if listed and not near else ""
    codes = {"resource": "E-UNKNOWN-RES", "node": "E-UNKNOWN-NODE"}
    code = codes.get(fault.noun, "E-UNKNOWN")
    return Fault(code=code, text=text, hint=hint, exit=Exit.NOT_FOUND)
