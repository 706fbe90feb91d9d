"""Parsing of HAProxy's responses across its versions."""

import socketserver
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from itertools import repeat
from pathlib import Path

import pytest

from clusterd.builtin_agents.haproxy.client import (
    HAProxyClient,
    parse_workers,
    summarize_alerts,
)
from clusterd.ocf.faults import Failed

PROCESSES = """\
#<PID>          <type>          <reloads>       <uptime>        <version>
28273           master          3 [failed: 2]   0d00h00m25s     3.0.11-9e587df
# workers
29318           worker          2               0d00h00m19s     3.0.11-9e587df
# old workers
28292           worker          3               0d00h00m24s     3.0.11-9e587df
28293           worker          4               0d00h00m24s     3.0.11-9e587df
# programs

"""
REFUSED = """\
Success=0
--
[NOTICE]   (28273) : haproxy version is 3.0.11-9e587df
[ALERT]    (28273) : Binding [b.cfg:12] for frontend more: protocol tcpv4: cannot \
bind socket (Cannot assign requested address) for [192.0.2.7:80].
[WARNING]  (28273) : Loading failure!

"""
INFO = "Pid: 29318\nStopping: 0\n"
STATISTICS = "# pxname,svname,scur,status,lastchg\nweb,FRONTEND,0,{},\n"


@contextmanager
def answering(path: Path, answers: Mapping[str, str | Iterator[str]]) -> Iterator[str]:
    """Serve a unix socket, one command per connection."""

    class Answer(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            answer = answers[self.rfile.readline().decode().strip()]
            text = answer if isinstance(answer, str) else next(answer)
            self.wfile.write(text.encode())

    with socketserver.ThreadingUnixStreamServer(str(path), Answer) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield str(path)
        finally:
            server.shutdown()
            thread.join()


def test_failed_reloads_and_old_workers_are_counted() -> None:
    assert parse_workers(PROCESSES) == (2, 2)


def refused_reload(directory: Path, statuses: Iterator[str], seconds: float) -> str:
    """Return the error of a reload, after which the frontend has these statuses."""
    answers = {
        "show info": INFO,
        "show stat -1 7 -1": map(STATISTICS.format, statuses),
    }
    with (
        answering(directory / "a", answers) as admin,
        answering(directory / "m", {"reload": REFUSED}) as master,
    ):
        balancer = HAProxyClient(admin=admin, master=master, patience=30)
        with pytest.raises(Failed) as refusal:
            balancer.reload(str(directory / "log"), seconds)
    return str(refusal.value)


def test_failed_bind_is_reported_with_a_hint_once_the_listeners_have_resumed(
    tmp_path: Path,
) -> None:
    statuses = iter(["PAUSED", "PAUSED", "OPEN"])

    error = refused_reload(tmp_path, statuses, 60)

    assert list(statuses) == []
    assert error == (
        "reload failed; HAProxy keeps running with its old configuration: "
        "Binding [b.cfg:12] for frontend more: protocol "
        "tcpv4: cannot bind socket (Cannot assign requested address) for "
        "[192.0.2.7:80]; start the virtual IP that HAProxy binds to first, or set "
        "net.ipv4.ip_nonlocal_bind=1"
    )


def test_frontend_that_stays_paused_is_not_reported_as_running(tmp_path: Path) -> None:
    error = refused_reload(tmp_path, repeat("PAUSED"), 3)

    assert error.startswith("reload failed, and frontend web is still paused: Binding")


def test_stopping_worker_is_not_serving(tmp_path: Path) -> None:
    answers = {"show info": "Pid: 29318\nStopping: 1\n"}
    with answering(tmp_path / "a", answers) as admin:
        balancer = HAProxyClient(admin=admin, master="/nowhere", patience=30)
        with pytest.raises(Failed, match="the HAProxy worker is stopping"):
            balancer.worker_pid()


def test_output_tail_is_used_when_there_is_no_alert() -> None:
    assert summarize_alerts("a" * 400) == "a" * 300
    assert summarize_alerts("") == "no reason given"
