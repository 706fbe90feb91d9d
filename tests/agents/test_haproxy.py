"""The HAProxy agent, with a real HAProxy on loopback."""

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


def test_it_lives_as_ocf_says(balancer: Resource, port: int) -> None:
    """A start that returns serves; start and stop are idempotent."""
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


def test_it_runs_in_its_own_session_away_from_the_agent(balancer: Resource) -> None:
    """A runner kills the agent's group at a time limit: that must not hit it."""
    balancer.run("start")
    pid = balancer.pid()

    assert os.getsid(pid) == pid
    assert Path(f"/proc/{pid}/fd/0").readlink() == Path("/dev/null")
    assert str(Path(f"/proc/{pid}/fd/1").readlink()) == str(
        balancer.directory / "lb.log"
    )


def test_a_killed_master_is_seen_and_replaced(balancer: Resource, port: int) -> None:
    """Recovery is stop, then start; also start alone must work."""
    balancer.run("start")
    os.kill(balancer.pid(), signal.SIGKILL)

    monitored = balancer.run("monitor", interval=10)
    started = balancer.run("start")

    assert monitored.code in (1, 7)  # 1 while the worker has not noticed yet.
    assert "is gone" in monitored.reason
    assert started.code == 0
    assert get(port) == "one"


def test_stop_after_kill_leaves_nothing(balancer: Resource) -> None:
    """Also the worker that the killed master left."""
    balancer.run("start")
    os.kill(balancer.pid(), signal.SIGKILL)

    stopped = balancer.run("stop")

    assert stopped.code == 0
    assert balancer.run("monitor").code == 7
    assert not (balancer.directory / "lb.pid").exists()


def test_a_recycled_pid_is_not_the_service(balancer: Resource) -> None:
    """The number of a stranger in our file: neither running, nor to be killed."""
    balancer.directory.mkdir()
    boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    (balancer.directory / "lb.process").write_text(f"{os.getpid()} 1 {boot}\n")
    (balancer.directory / "lb.pid").write_text(f"{os.getpid()}\n")

    probed = balancer.run("monitor")
    started = balancer.run("start")

    assert probed.code == 7
    assert started.code == 0
    assert balancer.pid() != os.getpid()


def test_a_wrong_configuration_is_refused_with_its_complaint(
    balancer: Resource, port: int
) -> None:
    """Exit code 2: on another node the file may be right."""
    write(balancer, CONFIG.format(port=port, text="one") + "    bogus-keyword\n")

    outcome = balancer.run("start")

    assert outcome.code == 2
    assert "bogus-keyword" in outcome.reason


def test_a_port_in_use_is_in_the_reason(balancer: Resource, port: int) -> None:
    """Start gives up when the process does, not at the time limit."""
    with socket.create_server(("127.0.0.1", port)):
        outcome = balancer.run("start")

    assert outcome.code == 1
    assert f"127.0.0.1:{port}" in outcome.reason
    assert "does haproxy.service run as well?" in outcome.reason


def test_reload_takes_the_new_configuration_and_loses_no_request(
    balancer: Resource, port: int
) -> None:
    """The master hands its listening sockets to the new worker."""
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


def test_reload_of_a_wrong_configuration_keeps_the_old_one_serving(
    balancer: Resource, port: int
) -> None:
    """Only the reload fails."""
    balancer.run("start")
    write(balancer, "frontend broken\n    bind nowhere\n")

    outcome = balancer.run("reload")

    assert outcome.code == 1
    assert "the old configuration stays in use" in outcome.reason
    assert balancer.run("monitor").code == 0
    assert get(port) == "one"


def test_a_reload_that_cannot_bind_keeps_the_old_worker(
    balancer: Resource, port: int
) -> None:
    """The check passes, the new worker does not start: that must be told."""
    balancer.run("start")
    with socket.create_server(("127.0.0.1", 0)) as other:
        taken = other.getsockname()[1]
        more = f"frontend more\n    bind 127.0.0.1:{taken}\n"
        write(balancer, CONFIG.format(port=port, text="two") + more)
        outcome = balancer.run("reload")

    assert outcome.code == 1
    assert "keeps serving" in outcome.reason
    assert str(taken) in outcome.reason
    assert get(port) == "one"
    assert balancer.run("monitor", interval=10).code == 0
    assert balancer.run("monitor", interval=30, level=10).code == 190


def test_a_frozen_worker_is_degraded_first_then_failed(balancer: Resource) -> None:
    """A busy machine misses one answer; a dead service misses all."""
    balancer.run("start")
    pid = balancer.pid()
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    os.kill(int(children[0]), signal.SIGSTOP)

    codes = [balancer.run("monitor", interval=10, timeout=2).code for _ in range(2)]
    os.kill(int(children[0]), signal.SIGCONT)
    codes.append(balancer.run("monitor", interval=10).code)

    assert codes == [190, 1, 0]


def test_a_stop_with_a_frozen_worker_still_ends_in_time(balancer: Resource) -> None:
    """Polite, then firm, then KILL, all within the limit: no fencing for this."""
    balancer.run("start")
    os.killpg(balancer.pid(), signal.SIGSTOP)

    outcome = balancer.run("stop", timeout=4)

    assert outcome.code == 0
    assert balancer.run("monitor").code == 7


def test_a_missing_program_is_not_installed_but_probes_as_stopped(
    balancer: Resource,
) -> None:
    """A probe comes before the installation; no program, no process."""
    codes = [
        balancer.having(binary="/nowhere/haproxy").run(action).code
        for action in ("monitor", "start", "stop")
    ]

    assert codes == [7, 5, 0]


def test_a_missing_configuration_is_wrong_on_this_node(balancer: Resource) -> None:
    """Exit code 2; validation at level 0 does not look at the machine."""
    started = balancer.having(config="/nowhere.cfg").run("start")
    syntax = balancer.having(config="/nowhere.cfg").run("validate-all", level=0)
    machine = balancer.having(config="/nowhere.cfg").run("validate-all", level=10)

    assert (started.code, syntax.code, machine.code) == (2, 0, 2)
    assert "/nowhere.cfg" in started.reason


def test_a_url_that_does_not_answer_counts_at_level_10_only(balancer: Resource) -> None:
    """Levels are separate checks with their own intervals."""
    balancer.run("start")

    url = "http://127.0.0.1:9/"
    plain = balancer.having(check_url=url).run("monitor", interval=10)
    deep = balancer.having(check_url=url).run("monitor", interval=30, level=10)

    assert (plain.code, deep.code) == (0, 190)


def test_the_process_is_reported_to_a_watching_runner(balancer: Resource) -> None:
    """An exit is an event for the runner, long before the next monitor (D7)."""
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
    assert int(watch.read_text()) == balancer.pid()


def test_it_tells_of_its_servers_and_lets_one_rest(
    balancer: Resource, port: int
) -> None:
    """What `clusterctl lb` shows and does, on each node."""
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
    assert "is no server" in refusals[1].reason
    seen = {(each["proxy"], each["name"]): each["status"] for each in told}
    assert seen["web", ""] == "OPEN"
    assert seen["api", "a"].startswith("DRAIN")
    assert seen["api", "b"] == "no check"


def test_a_start_may_wait_for_a_port(balancer: Resource, port: int) -> None:
    """Or for an address: until then it tries again."""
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


def test_the_configuration_may_be_files_and_folders(
    balancer: Resource, port: int, tmp_path: Path
) -> None:
    """All that a folder holds is read; each file begins a section of its own."""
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
def test_its_workers_are_nobody(balancer: Resource) -> None:
    """The master stays root: it binds ports."""
    balancer.having(user="nobody").run("start")
    pid = balancer.pid()
    worker = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()[0]

    stat = Path(f"/proc/{worker}").stat()

    assert (stat.st_uid, stat.st_gid) == pwd.getpwnam("nobody")[2:4]
    assert balancer.having(user="nobdoy").run("reload").code == 1


def test_a_changed_configuration_may_be_followed(balancer: Resource, port: int) -> None:
    """By the monitor of level 10; a wrong one is degraded until it is mended."""
    following = balancer.having(reload_on_change="yes")
    following.run("start")
    told = []
    for text in ("two", 'three"\n    bogus "', "four"):
        write(balancer, CONFIG.format(port=port, text=text))
        told += [following.run("monitor", interval=30, level=10) for _ in range(2)]
        told[-1] = replace(told[-1], stdout=get(port))

    assert [each.code for each in told] == [0, 0, 190, 190, 0, 0]
    assert [each.stdout for each in told[1::2]] == ["two", "two", "four"]
    assert "bogus" in told[3].reason


def test_a_backend_without_a_server_is_degraded(balancer: Resource, port: int) -> None:
    """The reason names the servers; no new start would mend them."""
    backends = "\nbackend a\n    server a1 127.0.0.1:1 disabled\nbackend b\n"
    write(balancer, CONFIG.format(port=port, text="one") + backends)
    balancer.run("start")

    wanted = balancer.having(required_backends="a b c")
    outcome = wanted.run("monitor", interval=30, level=10)

    assert outcome.code == 190
    assert outcome.reason == (
        "no server for backend a (a1: MAINT); there is no backend `c`"
    )


def test_old_workers_are_counted_and_ended(balancer: Resource, port: int) -> None:
    """Each reload leaves one as long as somebody is connected to it."""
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
    many = watched.run("monitor", interval=30, level=10)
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
    assert "2 old workers still hold connections" in many.reason
    assert rest == b""


def test_a_stop_lets_a_request_end(balancer: Resource, port: int) -> None:
    """New ones find a closed port meanwhile."""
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
