"""A program says itself that it is ready: to a socket, or in its output."""

import socket
from pathlib import Path

from clusterd.builtin_agents.ready_signal import (
    LogLineSignal,
    NotifySignal,
    watch_ready_signal,
)


def test_a_notification_is_awaited_and_its_status_told() -> None:
    """As systemd(1) is told: fields may come in any datagram."""
    awaited = NotifySignal()
    name = "\0" + awaited.environment["NOTIFY_SOCKET"].removeprefix("@")
    said = [awaited.missing()]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as program:
        for words in (b"STATUS=loading 3 of 7", b"READY=1\nSTATUS=serving"):
            program.sendto(words, name)
            said.append(awaited.missing())

    assert said == [
        "it has not said READY=1",
        "it has not said READY=1, but `loading 3 of 7`",
        "",
    ]


def test_a_line_counts_if_it_is_new(tmp_path: Path) -> None:
    """Not what an earlier start left; a line may come in pieces."""
    log = tmp_path / "log"
    log.write_text("up at 1\n")
    awaited = watch_ready_signal("line:^up at [0-9]+$", str(log), is_new=False)
    assert isinstance(awaited, LogLineSignal)
    said = [awaited.missing()]
    for text in ("reading\nup ", "at 8080\n"):
        with log.open("a") as file:
            file.write(text)
        said.append(awaited.missing())

    assert said == ["no line of its output has `^up at [0-9]+$`"] * 2 + [""]
