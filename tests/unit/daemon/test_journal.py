"""The format of log lines."""

import io
import os
import re
import sys
from collections.abc import Iterator

import pytest

from clusterd.daemon import journal
from clusterd.model.note import Level, Note

LOST = Note(
    name="node-lost", level=Level.NOTICE, text="n1 is lost", fields={"node": "n1"}
)


@pytest.fixture(autouse=True)
def _quiet_afterwards() -> Iterator[None]:
    yield
    journal.configure("info", for_journal=False)


def test_line_has_time_level_name_text_and_fields(
    capsys: pytest.CaptureFixture[str],
) -> None:
    journal.configure("info", for_journal=False)

    journal.log(LOST)

    line = capsys.readouterr().err
    assert re.fullmatch(
        r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3} notice node-lost: n1 is lost node=n1\n",
        line,
    )


@pytest.mark.parametrize(
    ("level", "prefix"),
    [
        (Level.DEBUG, "<7>"),
        (Level.INFO, "<6>"),
        (Level.NOTICE, "<5>"),
        (Level.WARNING, "<4>"),
        (Level.ERROR, "<3>"),
    ],
)
def test_journal_line_has_a_priority_prefix_and_no_time(
    capsys: pytest.CaptureFixture[str], level: Level, prefix: str
) -> None:
    """The prefixes are those of sd-daemon(3)."""
    journal.configure("debug", for_journal=True)

    journal.log(Note(name="it", level=level, text="happened"))

    assert capsys.readouterr().err == f"{prefix}it: happened\n"


def test_notes_below_the_level_are_dropped(
    capsys: pytest.CaptureFixture[str],
) -> None:
    journal.configure("warning", for_journal=False)

    journal.log(LOST)

    assert capsys.readouterr().err == ""


def test_newline_is_escaped_so_that_agents_cannot_forge_lines(
    capsys: pytest.CaptureFixture[str],
) -> None:
    journal.configure("info", for_journal=True)

    journal.log(Note(name="failed", text="bad\n<3>node-lost: n9 is lost"))

    assert capsys.readouterr().err == "<6>failed: bad\\n<3>node-lost: n9 is lost\n"


def test_broken_stderr_pipe_is_ignored(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    reading, writing = os.pipe()
    os.close(reading)
    with io.TextIOWrapper(io.FileIO(writing, "w"), write_through=True) as broken:
        monkeypatch.setattr(sys, "stderr", broken)
        journal.log(LOST)


def test_control_characters_are_escaped_in_text_and_fields(
    capsys: pytest.CaptureFixture[str],
) -> None:
    journal.configure("info", for_journal=True)

    journal.log(
        Note(name="it", level=Level.INFO, text="\x1b[1mé\r", fields={"a": "\n"})
    )

    assert capsys.readouterr().err == "<6>it: \\x1b[1mé\\r a=\\n\n"
