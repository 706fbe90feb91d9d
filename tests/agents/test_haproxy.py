"""The HAProxy agent, with a real HAProxy on loopback."""

import errno
import json
import os
import pwd
import shutil
import signal
import socket
import threading
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from scripts.lab.waiting import wait_until
from tests.agents.runner import AGENTS, Resource

pytestmark = [
    pytest.mark.process,
    pytest.mark.variation,
    pytest.mark.skipif(
        shutil.which("haproxy", path="/usr/sbin:/usr/bin") is None,
        reason="haproxy is not installed",
    ),
]

CONFIG = """
global
    maxconn 200
defaults
    mode http
    timeout connect 1s
    timeout client 5s
    timeout server 5s
frontend web
    bind 127.0.0.1:{port}
    http-request return status 200 content-type text/plain string "{text}"
"""


@pytest.fixture
def balancer(tmp_path: Path, port: int) -> Iterator[Resource]:
    """Describe a load balancer, and end it after the test."""
    config = tmp_path / "haproxy.cfg"
    config.write_text(CONFIG.format(port=port, text="one"))
    # Its socket lies there, and the path of a socket has 108 characters at the most.
    with TemporaryDirectory(prefix="lb-") as folder:
        resource = Resource(
            agent=AGENTS / "HAProxy",
            directory=Path(folder, "run"),
            parameters={"config": str(config)},
            instance="lb",
        )
        yield resource
        resource.having(drain_timeout="0s").run("stop")


def write(resource: Resource, text: str) -> None:
    """Replace the configuration."""
    Path(resource.parameters["config"]).write_text(text)


def get(port: int) -> str:
    """Ask for the page."""
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=5) as answer:
        return str(answer.read().decode())


@pytest.mark.in_gate
def test_start_and_stop_are_idempotent(balancer: Resource, port: int) -> None:
    codes = [balancer.run("monitor").code]
    started = balancer.run("start")
    page = get(port)
    pid = balancer.pid()
    actions = ["start", "monitor", "stop", "stop", "monitor"]
    codes += [balancer.run(action).code for action in actions]

    assert started.code == 0
    assert started.let_go
    assert page == "one"
    assert codes == [7, 0, 0, 0, 0, 7]
    assert not Path(f"/proc/{pid}/exe").exists()


def test_master_runs_in_its_own_session(balancer: Resource) -> None:
    balancer.run("start")
    pid = balancer.pid()

    assert os.getsid(pid) == pid
    assert Path(f"/proc/{pid}/fd/0").readlink() == Path("/dev/null")
    assert str(Path(f"/proc/{pid}/fd/1").readlink()) == str(
        balancer.directory / "lb.log"
    )


@pytest.mark.in_gate
def test_killed_master_is_detected_and_restarted(balancer: Resource, port: int) -> None:
    balancer.run("start")
    os.kill(balancer.pid(), signal.SIGKILL)

    monitored = balancer.run("monitor", interval=10)
    started = balancer.run("start")

    assert monitored.code in (1, 7)  # 1 while the worker has not noticed yet.
    assert "is gone" in monitored.reason
    assert started.code == 0
    assert get(port) == "one"


@pytest.mark.in_gate
def test_stop_removes_the_worker_of_a_killed_master(balancer: Resource) -> None:
    balancer.run("start")
    os.kill(balancer.pid(), signal.SIGKILL)

    stopped = balancer.run("stop")

    assert stopped.code == 0
    assert balancer.run("monitor").code == 7
    assert not (balancer.directory / "lb.pid").exists()


@pytest.mark.in_gate
def test_reused_pid_is_neither_running_nor_killed(balancer: Resource) -> None:
    balancer.directory.mkdir()
    boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    (balancer.directory / "lb.process").write_text(f"{os.getpid()} 1 {boot}\n")
    (balancer.directory / "lb.pid").write_text(f"{os.getpid()}\n")

    probed = balancer.run("monitor")
    started = balancer.run("start")

    assert probed.code == 7
    assert started.code == 0
    assert balancer.pid() != os.getpid()


@pytest.mark.in_gate
def test_invalid_configuration_is_rejected_with_the_alert(
    balancer: Resource, port: int
) -> None:
    write(balancer, CONFIG.format(port=port, text="one") + "    bogus-keyword\n")

    outcome = balancer.run("start")

    assert outcome.code == 2
    assert "bogus-keyword" in outcome.reason


def test_port_in_use_is_named_in_the_reason(balancer: Resource, port: int) -> None:
    with socket.create_server(("127.0.0.1", port)):
        outcome = balancer.run("start")

    assert outcome.code == 1
    assert f"127.0.0.1:{port}" in outcome.reason
    assert "check whether haproxy.service is also running" in outcome.reason


@pytest.mark.in_gate
def test_reload_applies_the_configuration_without_losing_requests(
    balancer: Resource, port: int
) -> None:
    balancer.run("start")
    pages: list[str] = []
    over = threading.Event()

    def ask() -> None:
        while not over.is_set():
            pages.append(get(port))

    client = threading.Thread(target=ask)
    client.start()
    write(balancer, CONFIG.format(port=port, text="two"))
    pid = balancer.pid()
    outcomes = [balancer.run("reload"), balancer.run("reload-agent")]
    over.set()
    client.join()

    assert [outcome.code for outcome in outcomes] == [0, 0]
    assert get(port) == "two"
    assert set(pages) <= {"one", "two"}
    assert balancer.pid() == pid
    assert balancer.run("monitor", level=10).code == 0


@pytest.mark.in_gate
def test_reload_of_an_invalid_configuration_keeps_the_old_one(
    balancer: Resource, port: int
) -> None:
    balancer.run("start")
    write(balancer, "frontend broken\n    bind nowhere\n")

    outcome = balancer.run("reload")

    assert outcome.code == 1
    assert "keeps its old configuration" in outcome.reason
    assert balancer.run("reload-agent").code == 190
    assert balancer.run("monitor").code == 0
    assert get(port) == "one"


def test_reload_that_cannot_bind_keeps_the_old_worker(
    balancer: Resource, port: int
) -> None:
    balancer.run("start")
    with socket.create_server(("127.0.0.1", 0)) as other:
        taken = other.getsockname()[1]
        more = f"frontend more\n    bind 127.0.0.1:{taken}\n"
        write(balancer, CONFIG.format(port=port, text="two") + more)
        outcome = balancer.run("reload")

    assert outcome.code == 1
    assert "keeps running with its old configuration" in outcome.reason
    assert str(taken) in outcome.reason
    assert get(port) == "one"
    assert balancer.run("monitor", interval=10).code == 190
    assert balancer.run("monitor", interval=30, level=10).code == 190


def worker_of(balancer: Resource) -> int:
    """Return the pid of the only worker."""
    pid = balancer.pid()
    return int(Path(f"/proc/{pid}/task/{pid}/children").read_text())


@pytest.mark.parametrize(
    ("parameters", "expected"), [({}, [1, 1, 0]), ({"failures": "2"}, [190, 1, 0])]
)
def test_frozen_worker_fails_at_once_unless_failures_is_set(
    balancer: Resource, parameters: dict[str, str], expected: list[int]
) -> None:
    balancer = balancer.having(**parameters)
    balancer.run("start")
    worker = worker_of(balancer)
    os.kill(worker, signal.SIGSTOP)

    outcomes = [balancer.run("monitor", interval=10, timeout=4) for _ in range(2)]
    os.kill(worker, signal.SIGCONT)
    outcomes.append(balancer.run("monitor", interval=10))

    assert [each.code for each in outcomes] == expected
    assert f"HAProxy hangs: process {worker} is suspended" in outcomes[0].reason


def test_frozen_proxy_with_a_full_accept_queue_is_hung(balancer: Resource) -> None:
    balancer.run("start")
    os.killpg(balancer.pid(), signal.SIGSTOP)
    for _ in range(5000):
        with socket.socket(socket.AF_UNIX) as client:
            client.settimeout(0)
            if error := client.connect_ex(str(balancer.directory / "lb.admin.sock")):
                break

    outcome = balancer.run("monitor", interval=10, timeout=4)

    assert error == errno.EAGAIN
    assert (outcome.code, outcome.reason[:13]) == (1, "HAProxy hangs")


def test_stop_with_a_frozen_worker_finishes_before_the_timeout(
    balancer: Resource,
) -> None:
    balancer.run("start")
    os.killpg(balancer.pid(), signal.SIGSTOP)

    outcome = balancer.run("stop", timeout=4)

    assert outcome.code == 0
    assert balancer.run("monitor").code == 7


def test_missing_executable_is_not_installed_but_probes_as_stopped(
    balancer: Resource,
) -> None:
    codes = [
        balancer.having(binary="/nowhere/haproxy").run(action).code
        for action in ("monitor", "start", "stop")
    ]

    assert codes == [7, 5, 0]


def test_missing_configuration_is_a_node_local_error(balancer: Resource) -> None:
    started = balancer.having(config="/nowhere.cfg").run("start")
    syntax = balancer.having(config="/nowhere.cfg").run("validate-all", level=0)
    machine = balancer.having(config="/nowhere.cfg").run("validate-all", level=10)

    assert (started.code, syntax.code, machine.code) == (2, 0, 2)
    assert "/nowhere.cfg" in started.reason


def test_validation_of_other_parameters_changes_no_state_file(
    balancer: Resource,
) -> None:
    def state() -> dict[Path, bytes]:
        files = (each for each in balancer.directory.rglob("lb.*") if each.is_file())
        return {each: each.read_bytes() for each in files if each.suffix != ".log"}

    balancer.run("start")
    before = state()

    checked = balancer.having(hard_stop_after="7s").run("validate-all", level=10)

    assert checked.code == 0
    assert {".cfg", ".checked"} <= {each.suffix for each in before}
    assert state() == before


def test_url_is_checked_at_any_level(balancer: Resource) -> None:
    balancer.run("start")

    url = "http://127.0.0.1:9/"
    plain = balancer.having(check_url=url).run("monitor", interval=10)
    deep = balancer.having(check_url=url).run("monitor", interval=30, level=10)

    assert (plain.code, deep.code) == (190, 190)


def test_main_process_is_reported_to_the_runner(balancer: Resource) -> None:
    watch = balancer.directory.parent / "watch"
    watching = Resource(
        agent=balancer.agent,
        directory=balancer.directory,
        parameters=balancer.parameters,
        instance=balancer.instance,
        extra={"CLUSTERD_WATCH": str(watch)},
    )

    watching.run("start")
    after_start = int(watch.read_text())
    watch.unlink()
    watching.run("monitor")

    assert after_start == balancer.pid()
    assert watch.with_suffix(".worker").read_text() == (
        f"{worker_of(balancer)}:{balancer.directory}/lb.admin.sock\n"
    )
    assert int(watch.read_text()) == balancer.pid()


@pytest.mark.in_gate
def test_servers_can_be_listed_and_drained(balancer: Resource, port: int) -> None:
    backend = "\nbackend api\n    server a 127.0.0.1:1\n    server b 127.0.0.1:2\n"
    write(balancer, CONFIG.format(port=port, text="one") + backend)
    balancer.run("start")
    rest = {
        "OCF_RESKEY_CRM_meta_server": "api/a",
        "OCF_RESKEY_CRM_meta_state": "drain",
    }
    wrong = {**rest, "OCF_RESKEY_CRM_meta_server": "api/c"}
    evil = {**rest, "OCF_RESKEY_CRM_meta_server": "api/a state maint; show info"}

    done = replace(balancer, extra=rest).run("set-server")
    refusals = [replace(balancer, extra=e).run("set-server") for e in (wrong, evil)]
    told = json.loads(balancer.run("servers").stdout)

    assert done.code == 0, done.reason
    assert "No such server" in refusals[0].reason
    assert "invalid server name" in refusals[1].reason
    seen = {(each["proxy"], each["name"]): each["status"] for each in told}
    assert seen["web", ""] == "OPEN"
    assert seen["api", "a"].startswith("DRAIN")
    assert seen["api", "b"] == "no check"


def test_start_can_wait_for_a_port(balancer: Resource, port: int) -> None:
    log = balancer.directory / "lb.log"
    with (
        socket.create_server(("127.0.0.1", port)) as other,
        ThreadPoolExecutor(1) as pool,
    ):
        starting = pool.submit(balancer.having(bind_wait="1min").run, "start")
        wait_until(
            "a failed bind",
            lambda: log.exists() and "cannot bind" in log.read_text(),
            logs=[log],
        )
        assert not starting.done()
        other.close()
        outcome = starting.result()

    assert outcome.code == 0, outcome.reason
    assert get(port) == "one"


def test_configuration_can_be_several_files_and_directories(
    balancer: Resource, port: int, tmp_path: Path
) -> None:
    folder = tmp_path / "more"
    folder.mkdir()
    (folder / "api.cfg").write_text("backend api\n    server a 127.0.0.1:1\n")
    both = balancer.having(config=f"{balancer.parameters['config']} {folder}")

    started = both.run("start")
    (folder / "shop.cfg").write_text("backend shop\n    server b 127.0.0.1:1\n")
    reloaded = both.run("reload")
    told = json.loads(both.run("servers").stdout)

    assert (started.code, reloaded.code) == (0, 0), started.reason
    assert {"web", "api", "shop"} <= {each["proxy"] for each in told}


@pytest.mark.skipif(os.getuid() != 0, reason="only root may become somebody else")
def test_workers_run_as_the_configured_user(balancer: Resource) -> None:
    balancer.having(user="nobody").run("start")
    pid = balancer.pid()
    worker = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()[0]

    stat = Path(f"/proc/{worker}").stat()

    assert (stat.st_uid, stat.st_gid) == pwd.getpwnam("nobody")[2:4]
    assert balancer.having(user="nobdoy").run("reload").code == 1


def test_monitor_can_reload_a_changed_configuration(
    balancer: Resource, port: int
) -> None:
    following = balancer.having(reload_on_change="yes")
    following.run("start")
    told = []
    for text in ("two", 'three"\n    bogus "', "four"):
        write(balancer, CONFIG.format(port=port, text=text))
        told += [following.run("monitor", interval=30) for _ in range(2)]
        told[-1] = replace(told[-1], stdout=get(port))

    assert [each.code for each in told] == [0, 0, 190, 190, 0, 0]
    assert [each.stdout for each in told[1::2]] == ["two", "two", "four"]
    assert "bogus" in told[3].reason


def test_backend_without_a_server_is_degraded(balancer: Resource, port: int) -> None:
    backends = "\nbackend a\n    server a1 127.0.0.1:1 disabled\nbackend b\n"
    write(balancer, CONFIG.format(port=port, text="one") + backends)
    balancer.run("start")

    wanted = balancer.having(required_backends="a b c")
    outcome = wanted.run("monitor", interval=30)

    assert outcome.code == 190
    assert outcome.reason == (
        "no usable server in backend a (a1: MAINT); backend `c` does not exist"
    )


@pytest.mark.light
def test_default_monitor_reports_a_backend_whose_servers_have_failed(
    balancer: Resource, port: int
) -> None:
    backends = (
        "backend dead\n    server d1 127.0.0.1:1 check\n"
        "backend spare\n    server s1 127.0.0.1:1 check disabled\nbackend empty\n"
    )
    write(balancer, CONFIG.format(port=port, text="one") + backends)
    balancer.run("start")

    wait_until(
        "a warning",
        lambda: balancer.run("monitor", interval=10).code,
        timeout=60,
        interval=1.0,
    )
    outcome = balancer.run("monitor", interval=10)

    assert outcome.code == 190
    assert outcome.reason.startswith("no usable server in backend dead (d1: ")
    assert "spare" not in outcome.reason


def test_second_listener_is_degraded_only_on_the_same_address(
    balancer: Resource, port: int
) -> None:
    balancer.run("start")

    with socket.create_server(("", port), reuse_port=True):
        assert balancer.run("monitor", interval=10).code == 0
        with socket.create_server(("127.0.0.1", port), reuse_port=True):
            outcome = balancer.run("monitor", interval=10)

    assert outcome.code == 190
    assert f"another program also listens on 127.0.0.1:{port} " in outcome.reason


def test_old_workers_are_counted_and_stopped(balancer: Resource, port: int) -> None:
    slow = CONFIG.format(port=port, text="one").replace("client 5s", "client 10m")
    write(balancer, slow)
    watched = balancer.having(old_workers_max="1")
    watched.run("start")
    clients = []
    for _ in range(2):
        client = socket.create_connection(("127.0.0.1", port))
        client.sendall(b"GET / HTTP/1.0\r\n")
        clients.append(client)
        get(port)  # The one before was accepted, too.
        watched.run("reload")
    many = watched.run("monitor", interval=30)
    watched.having(hard_stop_after="100ms").run("reload-agent")  # For the next one.
    with socket.create_connection(("127.0.0.1", port)) as client:
        client.sendall(b"GET / HTTP/1.0\r\n")
        get(port)
        watched.run("reload")
        client.settimeout(60)
        rest = client.recv(1)
    for client in clients:
        client.close()

    assert many.code == 190
    assert (
        "2 HAProxy workers from earlier reloads still have open connections"
        in many.reason
    )
    assert rest == b""


def test_stop_lets_a_running_request_finish(balancer: Resource, port: int) -> None:
    slow = CONFIG.format(port=port, text="one").replace("client 5s", "client 10m")
    write(balancer, slow)
    balancer.run("start")
    with (
        socket.create_connection(("127.0.0.1", port)) as client,
        ThreadPoolExecutor(1) as pool,
    ):
        client.sendall(b"GET / HTTP/1.0\r\n")
        get(port)
        stopping = pool.submit(balancer.run, "stop", timeout=60)
        wait_until("a closed port", lambda: not is_open(port))
        client.sendall(b"\r\n")
        page = client.makefile("rb").read()
        stopped = stopping.result()

    assert page.endswith(b"one")
    assert stopped.code == 0


def is_open(port: int) -> bool:
    """Tell whether somebody listens there."""
    try:
        socket.create_connection(("127.0.0.1", port)).close()
    except OSError:
        return False
    return True


@pytest.mark.parametrize("text", ["", "defaults\n    mode http\n"])
def test_reload_without_a_listener_keeps_the_old_configuration(balancer, port, text):
    balancer.run("start")
    write(balancer, text)

    outcome = balancer.run("reload-agent")

    assert outcome.code == 190
    assert "no listener" in outcome.reason
    assert get(port) == "one"


def test_start_without_a_listener_succeeds_with_a_warning(balancer: Resource) -> None:
    write(balancer, "global\n    maxconn 200\n")

    outcome = balancer.run("start")

    assert outcome.code == 0
    assert "has no listener" in outcome.stderr
