"""Readiness signals: sd_notify and log lines."""

import socket
from pathlib import Path

from clusterd.builtin_agents.ready_signal import (
    LogLineSignal,
    NotifySignal,
    watch_ready_signal,
)


def test_notify_signal_waits_for_ready_and_reports_the_status() -> None:
    awaited = NotifySignal()
    name = "\0" + awaited.environment["NOTIFY_SOCKET"].removeprefix("@")
    said = [awaited.missing()]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as program:
        for words in (b"STATUS=loading 3 of 7", b"READY=1\nSTATUS=serving"):
            program.sendto(words, name)
            said.append(awaited.missing())

    assert said == [
        "the process has not sent READY=1",
        "the process has not sent READY=1 (status: `loading 3 of 7`)",
        "",
    ]


def test_only_new_log_lines_count(tmp_path: Path) -> None:
    log = tmp_path / "log"
    log.write_text("up at 1\n")
    awaited = watch_ready_signal("line:^up at [0-9]+$", str(log), is_new=False)
    assert isinstance(awaited, LogLineSignal)
    said = [awaited.missing()]
    for text in ("reading\nup ", "at 8080\n"):
        with log.open("a") as file:
            file.write(text)
        said.append(awaited.missing())

    assert said == [
        "the process has printed no line that matches `^up at [0-9]+$`"
    ] * 2 + [""]
