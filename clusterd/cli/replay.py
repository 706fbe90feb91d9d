"""Deciding once more what was decided: saved inputs, bit for bit."""

from dataclasses import dataclass
from pathlib import Path
from typing import TypedDict

from clusterd import __version__
from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Fault
from clusterd.cli.durations import Calendar, stamp_text
from clusterd.cli.picture import Cell, Ink, Picture, Span, line, table
from clusterd.cli.scene import LiveScene
from clusterd.host.transition_store import (
    TRANSITIONS_DIRECTORY,
    SavedHeader,
    SavedInput,
    SavedInputError,
    TransitionStore,
    UnknownTransitionError,
    transition_digest,
)
from clusterd.policy.live.transition import to_transition


class SavedInputDocument(TypedDict):
    """A saved input, without the state itself."""

    transition: str
    at_wall: float
    index: int
    program: str
    digest: str
    summary: list[str]


class ReplayDocument(SavedInputDocument):
    """What became of a replay: `same` if every bit of the decision is."""

    replayed_by: str
    same: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Replay:
    """A saved input as a scene, and whether today's program decides the same."""

    scene: LiveScene
    document: ReplayDocument


def replay(name: str, folder: str | None) -> Replay:
    """Decide about a saved input. Raises AnswerFault."""
    saved = load_saved(name, folder)
    scene = LiveScene(title=f"input of transition {name}", state=saved.state)
    made = to_transition(saved.state, scene.as_it_is())
    document = ReplayDocument(
        **_document(saved.header),
        replayed_by=__version__,
        same=transition_digest(made) == saved.header.digest,
    )
    return Replay(scene=scene, document=document)


def saved_documents(folder: str | None) -> tuple[list[SavedInputDocument], list[str]]:
    """Return what is saved, the newest first, and what is wrong with the rest.

    Raises AnswerFault.
    """
    store = TransitionStore(
        Path(folder) if folder is not None else TRANSITIONS_DIRECTORY
    )
    found: list[SavedInputDocument] = []
    faults: list[str] = []
    try:
        for each in store.headers():
            if isinstance(each, SavedHeader):
                found.append(_document(each))
            else:
                faults.append(str(each))
    except OSError as error:
        raise _unreadable(error) from None
    return found, faults


def saved_picture(saved: list[SavedInputDocument], calendar: Calendar) -> Picture:
    """Return the list of saved inputs for people."""
    if not saved:
        return (line("No inputs of transitions are saved here."),)
    rows = (_row(each, calendar) for each in saved)
    return table(("TRANSITION", "DECIDED", "VERSION", "WHAT"), rows)


def replay_line(found: ReplayDocument) -> Span:
    """Return whether the decision is the same, in words."""
    if found["same"]:
        return Span("replayed bit for bit: the same decision", Ink.GOOD)
    text = (
        f"NOT the same decision: version {found['program']} made it,"
        f" this is {found['replayed_by']}"
    )
    return Span(text, Ink.BAD)


def _row(saved: SavedInputDocument, calendar: Calendar) -> tuple[Cell, ...]:
    what = "; ".join(saved["summary"])
    stamp = stamp_text(saved["at_wall"], calendar)
    return saved["transition"], stamp, saved["program"], what


def load_saved(name: str, folder: str | None) -> SavedInput:
    """Return the saved input of a transition. Raises AnswerFault."""
    place = Path(folder) if folder is not None else TRANSITIONS_DIRECTORY
    try:
        return TransitionStore(place).load(name)
    except UnknownTransitionError as fault:
        raise ApiError(
            Fault(
                code="E-UNKNOWN-TRANSITION",
                text=str(fault),
                exit=Exit.NOT_FOUND,
                hint=_hint(fault, place),
            )
        ) from None
    except SavedInputError as fault:
        raise ApiError(Fault(code="E-SAVED-INPUT", text=str(fault))) from None
    except OSError as error:
        raise _unreadable(error) from None


def _hint(fault: UnknownTransitionError, folder: Path) -> str:
    """Return what may have been meant, and where else to look."""
    others = "each is kept by the node that coordinated then"
    if not fault.suggestions:
        return f"nothing is saved in {folder}; {others}"
    return f"there are {', '.join(fault.suggestions)}; {others}"


def _unreadable(error: OSError) -> ApiError:
    text = f"{error.filename}: {(error.strerror or str(error)).lower()}"
    return ApiError(Fault(code="E-SAVED-INPUT", text=text))


def _document(header: SavedHeader) -> SavedInputDocument:
    return SavedInputDocument(
        transition=header.name,
        at_wall=header.at_wall,
        index=header.index,
        program=header.program,
        digest=header.digest,
        summary=list(header.summary),
    )
