"""`clusterctl lb` for declared load balancers."""

import json
import shlex
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from click.shell_completion import ShellComplete

from clusterd.cli.commands.lb import lb
from scripts.lab.waiting import wait_until
from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import CONFIGURATION, FakeBackend
from tests.fakes.console import CommandResult, console

Run = Callable[[str], CommandResult]
TEXT = """\
resources:
  api: {agent: clusterd:Dummy}
clones:
  api-clone: {resource: api}
load-balancers:
  web:  # The public site.
    address: 192.0.2.10
    listeners:
      http:
        port: 80
        members: [192.0.2.21:8080, 192.0.2.22]
        routes:
          - {path: /api, pool: api}
    pools:
      api:
        members: {resource: api-clone, port: 5000}
"""
SHOWN = """\
web  degraded  192.0.2.10 on n1  configuration v2
Proxies on n1 n2 n3. Health and traffic (since the last reload) are from n1.
! n3 still serves configuration v1, not v2: port 81 is in use

LISTENER  PORT  PROTOCOL  POOLS               OPEN  TOTAL  IN  OUT  ERRORS
http      80    http      http api (1 route)  5     0      0   0    0

POOL  ALGORITHM    MEMBERS        OPEN
http  round-robin  1 of 2 active  4
api   round-robin  2 of 3 active  6

MEMBER                MODE   HEALTH     FOR   WEIGHT  OPEN  TOTAL  IN    OUT  ERRORS
http/192.0.2.21:8080  ready  up         1min  3       2     40     2.0K  0    0
http/192.0.2.22:80    ready  down       1min  1       2     40     2.0K  0    0       \
HTTP 503; n2 sees it up
api/n1:5000           ready  up         1min  1       2     40     2.0K  0    0
api/n2:5000           drain  unchecked        1       2     40     2.0K  0    0       \
drained by an operator
api/n3:5000           ready  up         1min  1       2     40     2.0K  0    0
"""


@pytest.fixture
def text() -> str:
    return TEXT


@pytest.fixture
def server(tmp_path: Path, text: str) -> Iterator[ApiServerThread]:
    backend = FakeBackend.with_nodes("n1", "n2", "n3", text=text)
    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as serving:
        yield serving
    assert serving.faults == []


@pytest.fixture
def run(server: ApiServerThread, tmp_path: Path) -> Run:
    return lambda command: console(server.path, tmp_path, command)[0]


def stored(run: Run, *commands: str) -> Any:
    """Run commands that must succeed; return `load-balancers` afterwards."""
    for each in commands:
        done = run(each)
        assert done.code == 0, done.stderr
    return yaml.safe_load(run("config show").stdout).get("load-balancers")


def modes(run: Run) -> dict[str, str]:
    """Return the servers that are not ready, with their modes."""
    pools = json.loads(run("lb show web -o json").stdout)["pools"]
    return {
        f"{pool['name']}/{each['name']}": each["mode"]
        for pool in pools
        for each in pool["members"]
        if each["mode"] != "ready"
    }


def test_show_has_the_holders_view_and_names_nodes_that_differ(
    server: ApiServerThread, run: Run
) -> None:
    proxies = server.backend.proxies
    proxies.down = {("n1", "http/192.0.2.22:80"), ("n3", "http/192.0.2.22:80")}
    server.backend.proxy_errors = {"n3": "port 81 is in use"}
    stored(run, "lb member set web 192.0.2.21 weight=3", "lb drain web n2")

    shown = run("lb show web")

    assert shown.code == 0
    assert shown.stdout.replace("⚠", "!") == SHOWN


def test_show_exits_with_2_if_a_pool_cannot_serve(run: Run) -> None:
    drained = run("lb drain web api-clone")

    assert "warning: pool api has no member left" in drained.stdout
    assert run("lb show web").code == 2
    assert run("lb show web --pool http").code == 0
    assert run("lb show web --pool apo").code == 5


def test_show_uses_another_node_if_the_holder_hangs(
    server: ApiServerThread, run: Run
) -> None:
    server.backend.proxies.hung = {"n1"}

    shown = run("lb show web --timeout 0.5s")

    assert shown.code == 3
    assert "are from n2" in shown.stdout
    assert "no statistics from n1: no response" in shown.stdout


def test_list_includes_a_stopped_load_balancer(run: Run) -> None:
    serving = run("lb list").stdout.splitlines()[1]
    stored(run, "resource stop web --wait")
    (item,) = json.loads(run("lb list -o json").stdout)["items"]

    assert " ".join(serving.split()) == "web serving 192.0.2.10 n1 80 5 of 5 active 5"
    assert (item["resource"], item["declared"]["state"]) == ("web", "stopped")
    assert run("lb list -o name").stdout == "web\n"
    assert "clusterctl explain web-proxy" in run("lb show web").stdout


def _large() -> str:
    listeners = {
        f"l{n}": {"port": 1000 + n, "members": [f"10.1.{n}.{m}" for m in range(1, 11)]}
        for n in range(100)
    }
    balancer = {"address": "192.0.2.10", "listeners": listeners}
    return yaml.safe_dump({"load-balancers": {"web": balancer}})


@pytest.mark.parametrize("text", [_large()], ids=["large"])
def test_show_lists_only_unusual_members_of_a_thousand(
    server: ApiServerThread, run: Run
) -> None:
    server.backend.proxies.down = {("n1", "l77/10.1.77.3:1077")}

    short = run("lb show web").stdout

    assert len(short.splitlines()) < 40
    assert "l77/10.1.77.3:1077" in short
    assert "Not shown: 90 listeners, 90 pools, 999 members." in short
    assert run("lb show web --all").stdout.count("/10.1.") == 1000
    assert run("lb show web --pool l5").stdout.count("/10.1.5.") == 10
    assert len(run("lb show web -o tsv").stdout.splitlines()) == 1001


def test_render_prints_the_current_modes(run: Run) -> None:
    run("lb drain web 192.0.2.22")

    lines = run("lb render web --node n2").stdout.splitlines()

    assert lines[0].startswith("# Load balancer web on n2.")
    assert [e.split()[1] for e in lines if e.endswith("disabled")] == ["192.0.2.22:80"]
    assert "Did you mean web?" in run("lb render wep").stderr


@pytest.mark.parametrize("text", [""])
def test_create_writes_the_documented_example_and_is_idempotent(run: Run) -> None:
    create = (
        "lb create web --address 192.0.2.10 --port 80 --member 192.0.2.21:8080"
        " --member 192.0.2.22:8080 --check /health"
    )
    listener = {
        "port": 80,
        "members": ["192.0.2.21:8080", "192.0.2.22:8080"],
        "check": {"path": "/health"},
    }

    assert run(f"{create} --dry-run").code == 10
    assert stored(run, f"{create} --wait") == {
        "web": {"address": "192.0.2.10", "listeners": {"http": listener}}
    }
    assert "is unchanged" in run(create).stdout
    assert run(f"{create} algorithm=source").code == 6
    assert stored(run, "lb remove web --wait") in (None, {})
    assert run("lb list").stdout == ""


def test_create_takes_listener_and_member_keys(run: Run) -> None:
    found = stored(
        run,
        "lb create db --address 192.0.2.12/24 --address 2001:db8::12 --port 3306"
        " --member api-clone --member [2001:DB8::7]:3307,backup=true protocol=tcp"
        " algorithm=single check/interval=1s",
    )

    assert found["db"] == yaml.safe_load("""
        address: [192.0.2.12/24, "2001:db8::12"]
        listeners:
          tcp:
            port: 3306
            members:
              - {resource: api-clone}
              - {address: "[2001:db8::7]:3307", backup: true}
            protocol: tcp
            algorithm: single
            check: {interval: 1s}
    """)


def test_member_edits_handle_every_written_form(run: Run) -> None:
    web = stored(
        run,
        "lb member add web api/192.0.2.30:5000 backup=true -m spare",
        "lb member add web api/192.0.2.30:5000 backup=true",
        "lb member set web api-clone weight=2",
        "lb member set web 192.0.2.22:80 weight=4",
        "lb member remove web 192.0.2.21",
    )["web"]

    assert web["listeners"]["http"]["members"] == [
        {"address": "192.0.2.22", "weight": 4}
    ]
    assert web["pools"]["api"]["members"] == [
        {"resource": "api-clone", "port": 5000, "weight": 2},
        {"address": "192.0.2.30:5000", "backup": True},
    ]
    assert "spare" in run("config log").stdout
    assert "# The public site." in run("config show").stdout


def test_removing_the_last_member_keeps_the_pool(run: Run) -> None:
    emptied = stored(run, "lb member remove web api/api-clone:5000")
    refilled = stored(run, "lb member add web api/192.0.2.30:1")

    assert emptied["web"]["pools"] == {"api": {"members": []}}
    assert refilled["web"]["pools"] == {"api": {"members": ["192.0.2.30:1"]}}


def test_listeners_and_keys_can_be_added_and_removed(run: Run) -> None:
    raw = "http-request deny if { path /a } # b: c"
    added = stored(
        run,
        "lb listener add web https --port 443 pool=api tls=secret:pem",
        "lb set web drain-timeout=1m",
        "lb set web --pool api check/path=/ready persistence=cookie",
        "lb set web --pool http check=false",
        f"lb set web --listener https 'allow=[10.0.0.0/8]' 'haproxy/frontend={raw}'",
    )["web"]
    removed = stored(
        run, "lb listener remove web https", "lb set web --pool api check/path="
    )["web"]

    assert added["drain-timeout"] == "1m"
    assert added["listeners"]["http"]["check"] is False
    assert added["listeners"]["https"] == {
        "port": 443,
        "pool": "api",
        "tls": "secret:pem",
        "allow": ["10.0.0.0/8"],
        "haproxy": {"frontend": raw},
    }
    assert added["pools"]["api"]["check"] == {"path": "/ready"}
    assert list(removed["listeners"]) == ["http"]
    assert list(removed["pools"]["api"]) == ["members", "persistence"]


@pytest.mark.parametrize(
    ("command", "code", "message"),
    [
        ("member add web 192.0.2.9", 1, "has 2 pools (http, api); write POOL/MEMBER"),
        ("member add web htp/192.0.2.9", 5, "Did you mean http?"),
        ("member add web http/192.0.2.999", 64, "192.0.2.999"),
        ("member add web http/192.0.2.9:0", 64, "invalid pool member"),
        ("member add web http/2001:db8::1", 64, "[IPv6]:PORT"),
        ("member add web http/192.0.2.9 wieght=2", 64, "wieght"),
        ("member add web http/192.0.2.22:80", 64, "192.0.2.22"),
        ("member add web http/nosuch:80", 64, "nosuch"),
        ("member remove web 192.0.2.21:81", 5, 'no member "192.0.2.21:81"'),
        ("member set web 192.0.2.21 weight=999", 64, "weight"),
        ("member set web 192.0.2.21 wieght=", 1, "unknown key `wieght`"),
        ("listener add web two --port 80 pool=api", 64, "80"),
        ("listener add web two --port 81 port=82", 64, "given both"),
        ("listener add web two --port 81 --check /a check=false", 64, "given both"),
        ("listener add web http --port 81", 6, "lb set web --listener http"),
        ("listener remove web htp", 5, "Did you mean http?"),
        ("set web colour=red", 64, "colour"),
        ("set web --pool api check/pth=", 1, "unknown key `check/pth`"),
        ("set web 'haproxy/global=a\nb'", 64, "line"),
        ("set web haproxy/global=nonsense", 64, "unknown keyword 'nonsense'"),
        ("set wep move-pause=1s", 5, "Did you mean web?"),
        ("remove api-clone", 5, 'no load balancer "api-clone"'),
        ("drain web http/n1", 5, 'no pool member "http/n1"'),
        ("drain web-proxy api/n1:5000", 1, "clusterctl lb show web"),
    ],
)
def test_bad_input_is_refused_and_changes_nothing(
    server: ApiServerThread, run: Run, command: str, code: int, message: str
) -> None:
    before = server.backend.replicated.index

    refused = run(f"lb {command}")

    assert (refused.code, message in refused.stderr) == (code, True), refused.stderr
    assert server.backend.replicated.index == before


def test_drain_is_a_hold_that_survives_a_change_and_its_undo_ends_it(run: Run) -> None:
    assert run("lb drain web n2 --dry-run").code == 10
    assert modes(run) == {}

    stored(run, "lb drain web n2 -m 'disk swap'", "lb set web move-pause=1s")
    (hold,) = json.loads(run("status -o json").stdout)["holds"]

    assert modes(run) == {"api/n2:5000": "drain"}
    assert (hold["author"], hold["message"]) == ("alice", "disk swap")
    assert "already drained" in run("lb drain web api/n2:5000").stdout
    assert run(hold["undo"].removeprefix("clusterctl ") + " --wait").code == 0
    assert modes(run) == {}
    assert "is not drained" in run("lb enable web n2").stdout


def test_enable_of_a_resource_ends_the_drains_of_its_servers(run: Run) -> None:
    stored(run, "lb drain web n2", "lb drain web api-clone")

    partly = run("lb enable web n1")

    assert (partly.code, "lb enable web api/api-clone" in partly.stderr) == (1, True)
    assert run("lb enable web api-clone").code == 0
    assert modes(run) == {}


def test_drain_waits_until_no_proxy_has_a_connection(
    server: ApiServerThread, run: Run
) -> None:
    backend = server.backend
    backend.proxies.busy = ("http/192.0.2.21:8080",)

    assert run("lb drain web 192.0.2.21 --wait=0.2s").code == 124
    assert run("lb drain web 192.0.2.21 --wait=0.2s").code == 124
    assert run("lb drain web n3 --wait").code == 0
    backend.proxies.busy = ()
    server.on_loop(backend.settle)
    assert run("lb drain web 192.0.2.21 --wait").code == 0


@pytest.mark.parametrize(
    "text", [CONFIGURATION + TEXT[TEXT.index("load-b") :].replace("api-clone", "vip")]
)
def test_haproxy_resource_is_listed_beside_a_declared_one(
    server: ApiServerThread, run: Run
) -> None:
    refused = run("lb drain haproxy api/n1 --dry-run")

    assert (refused.code, server.backend.drained) == (64, {})
    assert run("lb list -o name").stdout.split() == ["web", *["haproxy"] * 3]


@pytest.mark.parametrize(
    ("words", "prefix", "offered"),
    [
        ("render", "", ["web"]),
        ("show web --pool", "a", ["api"]),
        ("drain web", "api/n1", ["api/n1:5000"]),
        ("member remove web", "api", ["api/api-clone:5000"]),
        ("listener remove web", "", ["http"]),
    ],
)
def test_completion_offers_the_parts_of_a_load_balancer(
    server: ApiServerThread,
    monkeypatch: pytest.MonkeyPatch,
    words: str,
    prefix: str,
    offered: list[str],
) -> None:
    monkeypatch.setenv("CLUSTERD_SOCKET", server.path)
    completion = ShellComplete(lb, {}, "lb", "")

    # Completion gives up after 0.1 s, which a busy machine can exceed.
    found = wait_until(
        "completions", lambda: completion.get_completions(shlex.split(words), prefix)
    )

    assert [each.value for each in found] == offered
