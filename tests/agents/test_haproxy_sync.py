"""The HAProxy agent's `start`, `sync`, `check` and `stop` for a declared balancer."""

import http.client
import json
import os
import re
import select
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from subprocess import PIPE
from typing import Any

import pytest

from clusterd.builtin_agents.haproxy.client import HAProxyClient, query_socket
from clusterd.builtin_agents.haproxy.switchover import QUIET_AFTER
from clusterd.haproxy_config.site import derive_cookie_key
from clusterd.model.balancer_state import PoolFailure
from clusterd.model.load_balancer import (
    Algorithm,
    HealthCheck,
    Listener,
    ListenerProtocol,
    MatchField,
    MatchTest,
    Persistence,
    Pool,
    RawLines,
    Route,
    RouteMatch,
)
from clusterd.model.names import NodeName
from clusterd.model.proxy import ProxySpec, ServerMode, SyncResult
from clusterd.net import tls
from clusterd.net.proxy_certificate import derive_proxy_certificate
from scripts.lab.waiting import wait_until
from tests.agents.declared_proxy import (
    Member,
    Proxy,
    ask,
    needs_haproxy,
    new_proxy,
    read_response,
)
from tests.agents.namespaces import machine

pytestmark = [
    pytest.mark.process,
    needs_haproxy,
    pytest.mark.variation_except_first,
    pytest.mark.variation,
]

PORT = 8000
READY, DRAIN, STANDBY, OFF = ServerMode
SINGLE = {"algorithm": Algorithm.SINGLE, "protocol": ListenerProtocol.TCP}
IDLE_CLIENT = """
import socket, sys
connection = socket.create_connection((sys.argv[1], int(sys.argv[2])))
print(flush=True)
sys.stdin.read()
"""
BAD_LINE = RawLines(backend=("option tcpka", "bogus-keyword"))


@pytest.fixture
def proxy() -> Iterator[Proxy]:
    with new_proxy() as made:
        yield made


@pytest.fixture
def a() -> Iterator[Member]:
    with Member("a") as member:
        yield member


@pytest.fixture
def b() -> Iterator[Member]:
    with Member("b") as member:
        yield member


def spec_of(
    proxy: Proxy, modes: dict[Member, ServerMode], front: Any = None, **options: Any
) -> ProxySpec:
    """Return a spec with one listener; `front` and `options` are its and its pool's."""
    pool = Pool(name="app", members=tuple(each.entry() for each in modes), **options)
    listener = Listener(name="in", port=PORT, pool="app", protocol=pool.protocol)
    return proxy.spec([replace(listener, **(front or {}))], [pool], modes)


def client(proxy: Proxy) -> HAProxyClient:
    admin, master = str(proxy.file("admin.sock")), str(proxy.file("master.sock"))
    return HAProxyClient(admin=admin, master=master, patience=10)


def status_of(proxy: Proxy, member: Member) -> str:
    rows = client(proxy).statistics()
    return next(each["status"] for each in rows if each["name"] == member.label)


def is_cut(connection: http.client.HTTPConnection) -> bool:
    try:
        ask(connection)
    except ConnectionError:
        return True
    return False


@pytest.mark.in_gate
def test_drain_moves_persistent_clients_and_lets_requests_finish(
    proxy: Proxy, a: Member, b: Member
) -> None:
    sticky = {"persistence": Persistence.COOKIE}
    proxy.run("start", spec_of(proxy, {a: READY, b: OFF}, **sticky))
    worker = client(proxy).worker_pid()
    cookie = {"Cookie": proxy.get(PORT).headers["Set-Cookie"].partition(";")[0]}
    slow = proxy.connect(PORT)
    slow.request("GET", "/slow")
    assert a.entered.wait(10)

    draining = proxy.sync(spec_of(proxy, {a: DRAIN, b: READY}, **sticky))
    counts = proxy.count(PORT, 4, headers=cookie)
    a.released.set()

    assert draining == SyncResult(busy={f"app/{a.label}": 1})
    assert counts == {"b": 4}
    assert read_response(slow).member == "a"
    assert proxy.sync() == SyncResult()
    assert client(proxy).worker_pid() == worker
    lines = proxy.file("haproxy.cfg").read_text().splitlines()
    assert [e.split()[1] for e in lines if e.endswith("disabled")] == [a.label]
    assert os.geteuid() != 0 or Path(f"/proc/{worker}/task").stat().st_uid != 0


def test_old_worker_follows_modes_and_members_of_the_current_one(
    proxy: Proxy, a: Member, b: Member
) -> None:
    proxy.run("start", spec_of(proxy, {a: READY}))
    idle = [proxy.connect(PORT, "127.0.1.7") for _ in range(4)]
    assert {ask(each).member for each in idle} == {"a"}
    slow = proxy.connect(PORT)
    slow.request("GET", "/slow")
    assert a.entered.wait(10)

    draining = proxy.sync(spec_of(proxy, {a: DRAIN, b: READY}))
    late = [ask(each) for each in idle]
    lost = proxy.sync(spec_of(proxy, {a: OFF, b: READY}))

    assert draining == SyncResult(busy={f"app/{a.label}": 1})
    assert [each.member for each in late] == ["b"] * 4
    assert [e for e in late[0].received if e[0].startswith("x-")] == [
        ["x-forwarded-for", "127.0.1.7"],
        ["x-forwarded-proto", "http"],
    ]
    assert lost == SyncResult()
    assert slow.sock.recv(12) in (b"", b"HTTP/1.1 502")


def test_old_workers_are_counted_and_end_after_some_reloads(
    proxy: Proxy, a: Member
) -> None:
    def old_workers() -> int:
        extra = {**proxy.resource.extra, "OCF_RESKEY_CRM_meta_workers": "true"}
        outcome = replace(proxy.resource, extra=extra).run("statistics")
        return json.loads(outcome.stdout).get("old_workers")

    options = {"raw": RawLines(global_=("mworker-max-reloads 2",)), **SINGLE}
    proxy.run("start", spec_of(proxy, {a: READY}, **options))
    held = []
    for number in range(3):
        held.append(proxy.connect(PORT))
        ask(held[-1])
        proxy.sync(spec_of(proxy, {a: READY}, timeout=90.0 + number, **options))

    wait_until("the oldest worker to end", lambda: old_workers() == 2)
    assert held[0].sock.recv(1) == b""
    assert [ask(each).member for each in held[1:]] == ["a", "a"]


@pytest.mark.long
def test_old_worker_uses_its_own_servers_for_a_renamed_pool(
    proxy: Proxy, a: Member
) -> None:
    proxy.run("start", spec_of(proxy, {a: READY}))
    idle = proxy.connect(PORT)
    ask(idle)
    listener = Listener(name="in", port=PORT, pool="new")

    proxy.sync(proxy.spec([listener], [Pool(name="new", members=(a.entry(),))]))

    assert ask(idle).member == "a"


@pytest.mark.in_gate
def test_new_writer_gets_connections_only_after_those_of_the_old_are_closed(
    proxy: Proxy, a: Member, b: Member
) -> None:
    proxy.run("start", spec_of(proxy, {a: READY, b: STANDBY}, **SINGLE))
    in_old_worker = proxy.connect(PORT)
    ask(in_old_worker)
    changed = {**SINGLE, "timeout": 99.0}
    proxy.sync(spec_of(proxy, {a: READY, b: STANDBY}, **changed))
    held = [in_old_worker, proxy.connect(PORT), proxy.connect(PORT)]
    assert [ask(each).member for each in held] == ["a"] * 3

    draining = proxy.sync(spec_of(proxy, {a: DRAIN, b: STANDBY}, **changed))
    switched = proxy.sync(spec_of(proxy, {a: DRAIN, b: READY}, **changed))

    assert draining.busy == {f"app/{a.label}": 3}
    assert switched == SyncResult()
    assert [is_cut(each) for each in held] == [True] * 3
    assert proxy.count(PORT, 4) == {"b": 4}


@pytest.mark.parametrize(
    "change", [{}, {"timeout": 99.0}], ids=["current", "old worker"]
)
def test_client_that_gave_up_on_a_silent_writer_does_not_block_the_next_one(
    proxy: Proxy, a: Member, b: Member, change: dict[str, float]
) -> None:
    proxy.run("start", spec_of(proxy, {a: READY, b: STANDBY}, **SINGLE))
    impatient = proxy.connect(PORT)
    impatient.request("POST", "/slow")
    assert a.entered.wait(10)
    impatient.close()
    proxy.sync(spec_of(proxy, {a: READY, b: STANDBY}, **SINGLE, **change))

    proxy.sync(spec_of(proxy, {a: STANDBY, b: READY}, **SINGLE, **change))

    assert proxy.get(PORT).member == "b"


def test_client_that_ended_only_tls_does_not_block_the_next_writer(
    proxy: Proxy, a: Member, b: Member
) -> None:
    proxy.secret("site")
    front = {"tls": ("site",)}
    proxy.run("start", spec_of(proxy, {a: READY, b: STANDBY}, front, **SINGLE))
    with proxy.connect_tls(PORT, None) as impatient:
        impatient.sendall(b"POST /slow HTTP/1.0\r\n\r\n")
        assert a.entered.wait(10)
        impatient.settimeout(0.1)
        with pytest.raises(TimeoutError):
            impatient.unwrap()

        proxy.sync(spec_of(proxy, {a: STANDBY, b: READY}, front, **SINGLE))

    with proxy.connect_tls(PORT, None) as later, later.makefile("rb") as response:
        later.sendall(b"GET / HTTP/1.0\r\n\r\n")
        assert b'"member": "b"' in response.read()


def switching(
    proxy: Proxy, modes: dict[Member, ServerMode], **options: Any
) -> ProxySpec:
    return replace(spec_of(proxy, modes, **SINGLE, **options), paused=("app",))


def is_readable(connection: http.client.HTTPConnection) -> bool:
    return bool(select.select([connection.sock], [], [], 0)[0])


@pytest.mark.in_gate
@pytest.mark.parametrize(
    "change", [{}, {"timeout": 99.0}], ids=["current", "old worker"]
)
def test_switchover_closes_quiet_connections_and_holds_back_new_ones(
    proxy: Proxy, a: Member, b: Member, change: dict[str, float]
) -> None:
    proxy.run("start", spec_of(proxy, {a: READY, b: STANDBY}, **SINGLE))
    idle, running = proxy.connect(PORT), proxy.connect(PORT)
    ask(idle, "/next-tick")
    ask(running)
    running.request("POST", "/slow")
    assert a.entered.wait(10)

    proxy.sync(switching(proxy, {a: DRAIN, b: STANDBY}, **change))
    new = proxy.connect(PORT)
    new.request("POST", "/")
    time.sleep(QUIET_AFTER)  # The running request is silent for as long.
    wait_until("one session", lambda: proxy.sync().busy == {f"app/{a.label}": 1})
    assert is_cut(idle)
    a.released.set()
    assert [
        read_response(running).member,
        ask(running).member,
        ask(running, "/next-tick").member,
    ] == ["a"] * 3
    wait_until("no session", lambda: not proxy.sync().busy)
    assert not is_readable(new)

    proxy.sync(spec_of(proxy, {a: STANDBY, b: READY}, **SINGLE, **change))
    assert read_response(new).member == "b"
    wait_until(
        "the old workers to exit", lambda: client(proxy).reload_status() == (0, 0)
    )


def test_switchover_checks_the_old_writer_and_can_cut_a_request(
    proxy: Proxy, a: Member, b: Member
) -> None:
    check = HealthCheck(path="/health", interval=0.05)
    proxy.run("start", spec_of(proxy, {a: READY, b: STANDBY}, check=check, **SINGLE))
    running = proxy.connect(PORT)
    running.request("POST", "/slow")
    assert a.entered.wait(10)
    proxy.sync(switching(proxy, {a: DRAIN, b: STANDBY}, check=check))
    new = proxy.connect(PORT)

    a.health = 500
    wait_until("the failed check", lambda: f"app/{a.label}" in proxy.sync().down)
    assert not proxy.sync(switching(proxy, {a: STANDBY, b: STANDBY}, check=check)).busy

    with pytest.raises(ConnectionError):
        read_response(running)
    proxy.sync(spec_of(proxy, {a: STANDBY, b: READY}, check=check, **SINGLE))
    assert ask(new).member == "b"


def test_switchover_ends_although_the_configuration_does_not_load(
    proxy: Proxy, a: Member, b: Member
) -> None:
    proxy.run("start", spec_of(proxy, {a: READY, b: STANDBY}, **SINGLE))
    proxy.sync(switching(proxy, {a: DRAIN, b: STANDBY}, raw=BAD_LINE))
    waiting = proxy.connect(PORT)
    proxy.run("monitor")
    assert not is_readable(waiting)

    result = proxy.sync(spec_of(proxy, {a: STANDBY, b: READY}, raw=BAD_LINE, **SINGLE))

    assert result.error
    assert proxy.get(PORT).member == "b"


def test_reload_keeps_health_and_reports_a_failed_standby(
    proxy: Proxy, a: Member, b: Member
) -> None:
    b.health = 500
    check = HealthCheck(path="/health", interval=0.05)
    proxy.run("start", spec_of(proxy, {a: READY, b: STANDBY}, check=check, **SINGLE))
    wait_until("b to fail its check", lambda: status_of(proxy, b) == "DOWN")

    # The first check of the last server is half an interval away.
    rare = replace(check, interval=3600.0)
    spread = RawLines(global_=("max-spread-checks 1h",))
    options = {"check": rare, "raw": spread, **SINGLE}
    reloaded = proxy.sync(spec_of(proxy, {a: READY, b: STANDBY}, **options))
    served = proxy.count(PORT, 2)
    unchecked = proxy.sync(spec_of(proxy, {a: STANDBY, b: READY}, check=None, **SINGLE))

    assert reloaded == SyncResult(down=(f"app/{b.label}",))
    assert served == {"a": 2}
    assert unchecked == SyncResult()
    assert proxy.count(PORT, 2) == {"b": 2}


def test_sync_reports_failed_checks_of_an_ordinary_pool(
    proxy: Proxy, a: Member, b: Member
) -> None:
    b.health = 500
    check = HealthCheck(path="/health", interval=0.05)
    proxy.run("start", spec_of(proxy, {a: READY, b: READY}, check=check))
    wait_until("b to fail its check", lambda: status_of(proxy, b) == "DOWN")

    partial = proxy.sync()
    total = proxy.sync(spec_of(proxy, {a: OFF, b: READY}, check=check))

    failure = PoolFailure(servers=(b.label,), count=1)
    assert partial == SyncResult(failures={"app": failure})
    assert total == SyncResult(failures={"app": replace(failure, is_total=True)})


@pytest.mark.in_gate
def test_refused_version_leaves_the_previous_one_with_the_new_modes(
    proxy: Proxy, a: Member, b: Member
) -> None:
    proxy.run("start", spec_of(proxy, {a: READY, b: OFF}))

    refused = proxy.sync(spec_of(proxy, {a: OFF, b: READY}, raw=BAD_LINE))
    record = proxy.file("refused").read_text()
    again = proxy.sync()
    served = proxy.count(PORT, 4)
    os.kill(proxy.resource.pid(), signal.SIGKILL)
    proxy.run("stop")
    proxy.run("start")

    assert refused.error.startswith("pools.app.haproxy.backend.1: ")
    assert "bogus-keyword" not in refused.error
    assert str(proxy.file("error")) in refused.error
    assert "bogus-keyword" in proxy.file("error").read_text()
    assert proxy.file("error").stat().st_mode & 0o777 == 0o600
    assert again == refused
    assert proxy.file("refused").read_text() == record
    assert served == proxy.count(PORT, 4) == {"b": 4}
    assert "bogus" not in proxy.file("haproxy.cfg").read_text()


@pytest.mark.long
def test_failed_launch_does_not_quote_a_raw_line(proxy: Proxy, a: Member) -> None:
    unbindable = RawLines(frontend=(f"bind unix@{proxy.directory}/absent/socket",))
    proxy.write(spec_of(proxy, {a: READY}, {"raw": unbindable}))

    started = proxy.resource.having(bind_wait="0s").run("start")

    assert (started.code, "absent" in started.stderr) == (1, False)
    assert "absent/socket" in proxy.file("error").read_text()


@pytest.mark.in_gate
def test_renewed_certificate_is_loaded_and_a_bad_one_is_not(
    proxy: Proxy, a: Member
) -> None:
    secret = proxy.secret("site")
    proxy.run("start", spec_of(proxy, {a: READY}, {"tls": ("site",)}))
    renewed = proxy.secret("site").read_text()

    results = [proxy.sync()]
    secret.write_text(renewed[renewed.index("-----BEGIN PRIVATE") :])
    results.append(proxy.sync())
    secret.unlink()
    results.append(proxy.sync())

    assert results[0].error == ""
    assert results[1].error.startswith("listeners.in.tls.0: ")
    assert "secret:site" in results[1].error
    assert "cannot read secret `site`" in results[2].error
    assert proxy.presents(PORT, renewed)
    copies = list(proxy.file("versions").glob("*/*.pem"))
    assert [each.stat().st_mode & 0o777 for each in copies] == [0o600]


def test_last_good_certificate_is_served_after_a_reboot(
    proxy: Proxy, a: Member
) -> None:
    secret = proxy.secret("site")
    proxy.run("start", spec_of(proxy, {a: READY}, {"tls": ("site",)}))
    good = proxy.secret("site").read_text()
    proxy.sync()
    secret.write_text(good.replace("-----\n-----", "----------"))
    proxy.run("stop")
    shutil.rmtree(proxy.file("versions"))

    proxy.run("start")

    assert "secret:site" in proxy.sync().error
    assert proxy.presents(PORT, good)
    repaired = proxy.secret("site").read_text()
    assert proxy.sync().error == ""
    assert proxy.presents(PORT, repaired)


def test_occupied_port_is_an_error_until_it_is_free(proxy: Proxy, a: Member) -> None:
    proxy.run("start", spec_of(proxy, {a: READY}))

    with socket.create_server((proxy.ip, PORT + 1), reuse_port=True):
        refused = proxy.sync(spec_of(proxy, {a: READY}, {"port": PORT + 1}))
        served = proxy.get(PORT).member

    assert refused.error == (
        f"listener in: another program is listening on {proxy.ip}:{PORT + 1}"
    )
    assert served == "a"
    assert proxy.sync() == SyncResult()
    assert proxy.get(PORT + 1).member == "a"


def test_monitor_is_degraded_while_another_haproxy_shares_the_port(
    proxy: Proxy, a: Member, tmp_path: Path
) -> None:
    proxy.run("start", spec_of(proxy, {a: READY}))
    config = tmp_path / "foreign.cfg"
    config.write_text(
        f"frontend foreign\n mode http\n bind {proxy.ip}:{PORT}\n"
        " http-request return status 418\n"
    )

    with subprocess.Popen(["haproxy", "-db", "-q", "-f", config]) as foreign:
        try:
            wait_until("a foreign response", lambda: proxy.get(PORT).status == 418)
            shared = proxy.resource.run("monitor")
        finally:
            foreign.kill()

    assert shared.code == 190
    assert f"another program also listens on {proxy.ip}:{PORT} " in shared.stderr
    proxy.run("monitor")
    assert proxy.get(PORT).member == "a"


def test_monitor_reports_wildcard_listeners_but_not_other_addresses_or_old_workers(
    proxy: Proxy, a: Member
) -> None:
    with socket.create_server(("", 0)) as unused:
        port = unused.getsockname()[1]
    proxy.run("start", spec_of(proxy, {a: READY}, {"port": port}))
    ask(proxy.connect(port))
    proxy.run("reload")

    def monitor_beside(ip: str, **options: Any) -> int:
        family = socket.AF_INET6 if ":" in ip else socket.AF_INET
        with socket.create_server(
            (ip, port), family=family, reuse_port=True, **options
        ):
            return proxy.resource.run("monitor").code

    assert monitor_beside("") == 190
    assert monitor_beside("::", dualstack_ipv6=True) == 190
    assert monitor_beside("::") == 0
    assert monitor_beside("127.0.0.1") == 0


def test_check_reports_an_occupied_port_but_not_its_own(
    proxy: Proxy, a: Member
) -> None:
    proxy.run("start", spec_of(proxy, {a: READY}))

    with socket.create_server((proxy.ip, PORT + 1), reuse_port=True):
        own = proxy.check(spec_of(proxy, {a: READY}))
        [other] = proxy.check(spec_of(proxy, {a: READY}, {"port": PORT + 1}))

    assert own == ()
    assert other.path == ("listeners", "in", "port")
    assert other.occupied == (proxy.ip, PORT + 1)


@pytest.mark.in_gate
def test_check_names_the_keys_that_cause_errors(proxy: Proxy, a: Member) -> None:
    proxy.secret("empty").write_text("no certificate")
    raw = RawLines(
        global_=("bogus-global",),
        backend=BAD_LINE.backend,
        server=("maxconn 5", "bogus-option"),
    )
    front = {"raw": RawLines(frontend=("bogus-rule",)), "tls": ("empty",)}

    problems = proxy.check(spec_of(proxy, {a: READY}, front, raw=raw))

    assert {each.path for each in problems} == {
        ("pools", "app", "haproxy", "global", "0"),
        ("pools", "app", "haproxy", "backend", "1"),
        ("pools", "app", "haproxy", "server", "1"),
        ("listeners", "in", "haproxy", "frontend", "0"),
        ("listeners", "in", "tls", "0"),
    }
    assert not any(str(proxy.directory) in each.text for each in problems)
    assert list(proxy.resource.directory.iterdir()) == []


def test_check_points_at_a_misspelt_option_and_not_at_the_suggested_one(
    proxy: Proxy, a: Member
) -> None:
    raw = RawLines(server=("maxconn 5", "maxcon 100"))

    [problem] = proxy.check(spec_of(proxy, {a: READY}, raw=raw))

    assert problem.path == ("pools", "app", "haproxy", "server", "1")


@pytest.mark.long
def test_check_reports_missing_secret_reference_and_program(
    proxy: Proxy, a: Member
) -> None:
    dangling = {"raw": RawLines(frontend=("use_backend nowhere if TRUE",))}

    [secret] = proxy.check(spec_of(proxy, {a: READY}, member_ca="absent"))
    [reference] = proxy.check(spec_of(proxy, {a: READY}, dangling))
    valid = proxy.check(spec_of(proxy, {a: READY}))
    uninstalled = proxy.resource.having(binary="no-haproxy").run("check")

    assert secret.path == ("pools", "app", "member-tls", "ca")
    assert reference.path == ("listeners", "in", "haproxy", "frontend", "0")
    assert valid == ()
    assert "HAProxy is not installed" in uninstalled.stdout


def test_start_waits_for_the_spec_and_binds_an_absent_address(
    proxy: Proxy, a: Member
) -> None:
    proxy.ip = "192.0.2.77"
    with ThreadPoolExecutor() as pool:
        started = pool.submit(proxy.run, "start")
        wait_until("start to wait for the spec", proxy.file("leaving.acl").exists)
        proxy.write(spec_of(proxy, {a: READY}, check=None))
        started.result()

    assert proxy.resource.run("monitor", level=10).code == 0


@pytest.mark.long
def test_actions_fail_clearly_without_a_proxy_or_a_loadable_spec(
    proxy: Proxy, a: Member
) -> None:
    proxy.write(spec_of(proxy, {a: READY}, raw=BAD_LINE))

    started = proxy.resource.run("start")
    mixed = proxy.resource.having(config="/etc/other.cfg").run("validate-all")

    assert (started.code, proxy.resource.run("sync").code, mixed.code) == (1, 7, 6)
    assert "pools.app.haproxy.backend.1" in started.reason
    assert "bogus" not in started.stderr


def test_stop_lets_a_request_to_a_local_address_finish(proxy: Proxy, a: Member) -> None:
    proxy.run("start", spec_of(proxy, {a: READY}))
    slow = proxy.connect(PORT)
    slow.request("GET", "/slow")
    assert a.entered.wait(10)

    with ThreadPoolExecutor() as pool:
        stopped = pool.submit(proxy.run, "stop")
        wait_until("a soft stop", lambda: "stopped" in proxy.file("log").read_text())
        a.released.set()
        assert read_response(slow).member == "a"
        stopped.result()


@pytest.mark.lab
@pytest.mark.parametrize(
    "address", ["192.0.2.77", pytest.param("2001:db8::77", marks=pytest.mark.long)]
)
def test_stop_does_not_wait_for_clients_of_an_address_that_has_left(
    proxy: Proxy, address: str
) -> None:
    proxy.ip = address
    proxy.write(proxy.spec([Listener(name="in", port=PORT, timeout=3600.0)], []))
    with machine() as node, ThreadPoolExecutor() as pool:
        node.run("ip", "link", "set", "lo", "up")
        node.run("ip", "address", "add", address, "dev", "lo", "nodad")
        resource = replace(proxy.resource, inside=node.inside).having(
            drain_timeout="1h"
        )
        assert resource.run("start").code == 0
        command = [*node.inside, sys.executable, "-c", IDLE_CLIENT, address, str(PORT)]
        with subprocess.Popen(command, stdin=PIPE, stdout=PIPE) as idle:
            assert idle.stdout is not None
            idle.stdout.readline()
            stopped = pool.submit(resource.run, "stop", timeout=120)
            log = proxy.file("log")
            wait_until("a soft stop", lambda: "stopped" in log.read_text())
            assert not stopped.done()

            node.run("ip", "address", "flush", "dev", "lo", "scope", "global")

            assert stopped.result(30).code == 0


@pytest.mark.long
def test_deleted_files_are_restored(proxy: Proxy, a: Member) -> None:
    proxy.secret("site")
    proxy.run("start", spec_of(proxy, {a: READY}, {"tls": ("site",)}))
    shutil.rmtree(proxy.file("versions"))

    assert proxy.sync() == SyncResult()
    assert len(list(proxy.resource.directory.rglob("*.pem"))) == 1


@pytest.mark.parametrize(
    "persistence",
    [
        pytest.param(Persistence.SOURCE, marks=pytest.mark.long),
        pytest.param(Persistence.APP_COOKIE, marks=pytest.mark.long),
        Persistence.COOKIE,
    ],
)
def test_persistence_holds_on_another_node_and_after_a_reload(
    proxy: Proxy, a: Member, b: Member, persistence: Persistence
) -> None:
    shared = str(proxy.secret("peers"))
    with new_proxy() as other:
        peers = {NodeName("n1"): proxy.ip, NodeName("n2"): other.ip}

        def on(node: Proxy, modes: dict[Member, ServerMode]) -> ProxySpec:
            spec = spec_of(node, modes, persistence=persistence, app_cookie="session")
            return replace(
                spec,
                balancer=replace(spec.balancer, peers_port=PORT + 1),
                node=NodeName("n1" if node is proxy else "n2"),
                peers=peers,
                peer_certificate=shared,
            )

        def is_known(node: Proxy) -> bool:
            tables = query_socket(str(node.file("admin.sock")), "show table\n", 10)
            return persistence is Persistence.COOKIE or "used:1" in tables

        proxy.run("start", on(proxy, {a: READY, b: READY}))
        other.run("start", on(other, {b: READY, a: READY}))
        first = proxy.get(PORT, "/login/1")
        cookies = [e.partition(";")[0] for e in first.headers.get_all("Set-Cookie", [])]
        headers = {"Cookie": "; ".join(cookies)}
        wait_until("the entry to reach the other proxy", lambda: is_known(other))
        assert other.count(PORT, 4, headers=headers) == {first.member: 4}

        assert proxy.sync(on(proxy, {b: READY, a: READY})) == SyncResult()
        wait_until("the entry to reach the new worker", lambda: is_known(proxy))
        assert proxy.count(PORT, 4, headers=headers) == {first.member: 4}


@pytest.mark.parametrize("persistence", [Persistence.SOURCE, Persistence.COOKIE])
def test_persistence_and_connections_outlast_a_rotation_of_the_ca(
    proxy: Proxy, a: Member, b: Member, persistence: Persistence
) -> None:
    peer = proxy.directory / "peer.pem"

    def rotate() -> None:
        key = tls.create_ca("prod", 1.8e9).key
        peer.write_bytes(derive_proxy_certificate(key, "web"))

    rotate()
    spec = spec_of(proxy, {a: READY, b: READY}, persistence=persistence)
    spec = replace(
        spec,
        balancer=replace(spec.balancer, peers_port=PORT + 1),
        peers={NodeName("n1"): proxy.ip},
        peer_certificate=str(peer),
    )
    proxy.run("start", spec)
    proxy.get(PORT, source="127.0.1.1")
    first, connection = proxy.get(PORT), proxy.connect(PORT)
    headers = {"Cookie": first.headers.get("Set-Cookie", "").partition(";")[0]}
    spec = replace(spec, cookie_key=derive_cookie_key("web", peer.read_text()))

    def show(what: str) -> str:
        return query_socket(str(proxy.file("admin.sock")), f"show {what}\n", 10)

    def has_finished_learning() -> bool:
        """HAProxy 2.6 passes on no table before it has stopped waiting for peers."""
        flags = re.search("flags=(0x[0-9a-f]+)", show("peers"))
        return flags is None or int(flags[1], 16) & 3 == 3

    wait_until("the first worker", has_finished_learning)
    rotate()
    assert proxy.sync(spec) == SyncResult()

    if persistence is Persistence.SOURCE:
        wait_until("the entries in the new worker", lambda: "used:2" in show("table"))
    assert proxy.count(PORT, 4, headers=headers) == {first.member: 4}
    assert ask(connection).status == 200
    assert "hard-stop-after" not in proxy.file("haproxy.cfg").read_text()


@pytest.mark.long
def test_reload_that_fails_after_the_check_keeps_the_old_worker(
    proxy: Proxy, a: Member
) -> None:
    proxy.run("start", spec_of(proxy, {a: READY}))
    unbindable = RawLines(frontend=(f"bind unix@{proxy.directory}/absent/socket",))

    refused = proxy.sync(spec_of(proxy, {a: READY}, {"raw": unbindable}))

    assert refused.error.startswith("HAProxy reported an error; see ")
    assert "absent/socket" in proxy.file("error").read_text()
    assert proxy.get(PORT).member == "a"
    assert "absent" not in proxy.file("haproxy.cfg").read_text()
    assert proxy.sync(spec_of(proxy, {a: READY})) == SyncResult()
    assert proxy.resource.run("monitor", level=10).code == 0


def test_error_that_quotes_a_route_goes_to_a_private_file(
    proxy: Proxy, a: Member
) -> None:
    spec = spec_of(proxy, {a: READY})
    proxy.run("start", spec)
    match = RouteMatch(field=MatchField.PATH, test=MatchTest.REGEX, value="/s3cret(")
    routes = (Route(matches=(match,), reject=403),)
    listeners = (replace(spec.balancer.listeners[0], routes=routes),)
    balancer = replace(spec.balancer, listeners=listeners)

    refused = proxy.sync(replace(spec, balancer=balancer))

    assert "HAProxy reported an error; see " in refused.error
    assert "s3cret" not in refused.error
    assert "s3cret" in proxy.file("error").read_text()


@pytest.mark.long
def test_concurrent_syncs_and_monitors_lose_no_request(
    proxy: Proxy, a: Member, b: Member
) -> None:
    proxy.run("start", spec_of(proxy, {a: READY, b: DRAIN}))
    strict = proxy.resource.having(failures="1")
    done = threading.Event()

    def send(*, keep_alive: bool) -> set[int]:
        statuses = set()
        # It reconnects only after `Connection: close`, and repeats nothing.
        connection = http.client.HTTPConnection(proxy.ip, PORT, timeout=10)
        for _ in range(50_000):
            statuses.add(ask(connection).status)
            if not keep_alive:
                connection.close()
            if done.wait(0.002):
                break
        connection.close()
        return statuses

    with ThreadPoolExecutor(8) as pool:
        clients = [pool.submit(send, keep_alive=each > 0) for each in range(4)]
        try:
            for turn in range(20):
                modes = {a: DRAIN, b: READY} if turn % 2 else {a: READY, b: DRAIN}
                proxy.write(spec_of(proxy, modes, timeout=60.0 + turn // 2))
                syncs = [pool.submit(proxy.sync) for _ in range(2)]
                while not all(each.done() for each in syncs):
                    assert strict.run("monitor", interval=10).code == 0
                assert [each.result().error for each in syncs] == ["", ""]
        finally:
            done.set()

        assert [each.result() for each in clients] == [{200}] * 4


def test_status_query_waits_for_a_master_that_reopens_its_socket(proxy: Proxy) -> None:
    path = str(proxy.directory / "master.sock")
    asking = HAProxyClient(admin="", master=path, patience=30.0)
    with socket.socket(socket.AF_UNIX) as master, ThreadPoolExecutor() as pool:
        master.settimeout(10)
        master.bind(path)  # It refuses connections until it listens.
        status = pool.submit(asking.reload_status)
        time.sleep(0.05)
        master.listen()
        with master.accept()[0] as connection:
            assert connection.recv(100) == b"show proc\n"
            connection.sendall(b"1 master 3 [failed: 2] 0d00h01m 2.6.12\n")

        assert status.result() == (2, 0)
