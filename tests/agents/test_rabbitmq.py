"""The RabbitMQ agent with real nodes on two hosts."""

import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from clusterd.ocf.process import identify
from clusterd.ocf.testing.cluster import Cluster
from scripts.lab.waiting import wait_until
from tests.agents.certificates import certificate
from tests.agents.delayed_syncs import wrap_program
from tests.agents.namespaces import machines
from tests.agents.programs import CLIENT, RABBITMQ, RABBITMQ_LOGIN
from tests.agents.runner import AGENTS, PATH, Outcome, Resource, execute, judged

TIMEOUT = 360
"""Seconds for a start, as the agent advises: it begins several Erlangs in a row."""
BUSY_SECONDS = 600
pytestmark = [
    pytest.mark.lab,
    pytest.mark.databases,
    pytest.mark.skipif(os.getuid() != 0, reason="network namespaces need root"),
    pytest.mark.skipif(
        not (RABBITMQ / "rabbitmq-server").exists(),
        reason="rabbitmq-server is not installed",
    ),
    pytest.mark.skipif(
        not Path("/usr/lib/python3/dist-packages/pika").exists(),
        reason="python3-pika is not installed",
    ),
]


@pytest.fixture
def nodes(request: pytest.FixtureRequest) -> Iterator[list[Resource]]:
    """Describe a member on each of two machines, or more, without any data."""
    count = getattr(request, "param", 2)
    with (
        tempfile.TemporaryDirectory(prefix="clusterd-rabbitmq-") as made,
        machines(count) as hosts,
    ):
        folder = Path(made)
        folder.chmod(0o755)
        config = folder / "rabbitmq.conf"
        config.write_text(RABBITMQ_LOGIN)
        board = Cluster(folder)
        described = [
            Resource(
                agent=AGENTS / "RabbitMQ",
                directory=folder / f"n{number}/run",
                parameters={
                    "members": members_to(count),
                    "cookie": "secret",
                    "config": str(config),
                    "programs": str(RABBITMQ),
                    "datadir": str(folder / f"n{number}/data"),
                    "log_folder": str(folder / f"n{number}/log"),
                },
                instance="mq",
                inside=machine.inside,
                extra=board.surroundings(f"n{number}") | {"PATH": f"{RABBITMQ}:{PATH}"},
            )
            for number, machine in enumerate(hosts, 1)
        ]
        try:
            yield described
        finally:
            for each in described:
                crash(each)
                each.run("stop")
                ctl(each, "epmd", "-kill")


def members_to(last: int) -> str:
    """List the members from n1 to this one."""
    return " ".join(f"n{each}=192.0.2.{each}" for each in range(1, last + 1))


def crash(node: Resource) -> None:
    """Kill the node, as a power loss would, and wait until its process has exited."""
    with suppress(FileNotFoundError, ProcessLookupError):
        pid = node.pid()
        os.killpg(pid, signal.SIGKILL)
        wait_until("the node to exit", lambda: identify(pid) is None)


def ctl(node: Resource, program: str, *words: str) -> Outcome:
    """Run a program of RabbitMQ or Erlang on that machine."""
    environment = {"PATH": f"{RABBITMQ}:{PATH}", "HOME": node.parameters["datadir"]}
    return execute([*node.inside, program, *words], environment, timeout=60)


wait = partial(wait_until, timeout=120, interval=0.2)


def examine(node: Resource) -> Outcome:
    """Run the default monitor, which must use RPC and not `rabbitmqctl`."""
    outcome = node.run("monitor", interval=10, timeout=30)
    assert "using rabbitmqctl" not in outcome.stderr
    return outcome


def name(node: Resource) -> str:
    """Return the RabbitMQ node name; n1 is at 192.0.2.1."""
    return f"rabbit@192.0.2.{node.directory.parent.name[1:]}"


def rabbitmqctl(node: Resource, *words: str) -> Outcome:
    """Run `rabbitmqctl` against the node."""
    return ctl(node, "rabbitmqctl", "-q", "--longnames", "-n", name(node), *words)


def client(node: Resource, action: str, *words: str) -> list[str]:
    """Run the AMQP client on that machine; return the numbers that it prints."""
    command = [*node.inside, *CLIENT, action, "127.0.0.1", *words]
    return execute(command, {}, timeout=TIMEOUT).stdout.split()


def configure(node: Resource, text: str) -> None:
    """Add to the configuration file that all nodes share."""
    Path(node.parameters["config"]).write_text(RABBITMQ_LOGIN + text)


def with_variables(node: Resource, text: str) -> Resource:
    """Give a node of Debian's RabbitMQ this `rabbitmq-env.conf`."""
    etc = node.directory.parents[1] / "etc"
    etc.mkdir()
    (etc / "rabbitmq-env.conf").write_text(text)
    mount = f'mount --bind {etc} /etc/rabbitmq && exec "$@"'
    inside = (*node.inside, "unshare", "--mount", "sh", "-c", mount, "sh")
    return replace(node, inside=inside)


def await_code(node: Resource, code: int, reason: str = "") -> None:
    """Repeat the monitor until it has that result."""

    def has_result() -> bool:
        outcome = examine(node)
        return outcome.code == code and reason in outcome.reason

    wait(f"exit code {code} with `{reason}`", has_result)


def cut(node: Resource, others: Sequence[Resource]) -> None:
    """Separate a node from the others, without waiting for Erlang's tick."""
    for there in others:
        away = ("blackhole", name(there).partition("@")[2])
        assert ctl(node, "ip", "route", "add", *away).code == 0
    for there in others:
        rabbitmqctl(there, "eval", f"erlang:disconnect_node('{name(node)}').")
    rabbitmqctl(node, "eval", "[erlang:disconnect_node(N) || N <- nodes()].")


def reconnect(node: Resource) -> None:
    assert ctl(node, "ip", "route", "flush", "type", "blackhole").code == 0


def uses_khepri(node: Resource) -> bool:
    flag = "rabbit_feature_flags:is_enabled(khepri_db)."
    return rabbitmqctl(node, "eval", flag).stdout.strip() == "true"


def start_all(nodes: Sequence[Resource]) -> None:
    """Start them at once, as a cluster does: each may wait for the other."""
    started = start_together(nodes)
    assert [(each.code, each.reason) for each in started] == [(0, "")] * len(nodes)


@pytest.mark.variation
def test_nodes_form_one_cluster_and_keep_data_over_a_full_outage(
    nodes: list[Resource],
) -> None:
    first, second = nodes
    configure(first, "listeners.tcp.default = 5673\n")  # The agent must ask for it.
    start_all(nodes)
    added = rabbitmqctl(first, "add_user", "shop", "secret")
    assert added.code == 0, added.stdout
    for each in nodes:
        crash(each)
    assert [each.run("monitor", interval=10).code for each in nodes] == [7, 7]

    start_all(nodes)

    assert "shop" in rabbitmqctl(second, "list_users").stdout
    assert examine(second).code == 0
    rabbitmqctl(second, "set_vm_memory_high_watermark", "absolute", "1MB")
    await_code(second, 190, "not serving: an alarm blocks clients: memory on")
    await_code(second, 190, "raise `vm_memory_high_watermark`")
    assert second.run("start").code == 0, "it runs"
    rabbitmqctl(first, "eval", "rabbit_networking:stop_tcp_listener(5673).")
    await_code(first, 1, "Connection refused")
    for each in (first, second, second):
        assert each.run("stop", timeout=60).code == 0
    assert ctl(second, "epmd", "-names").code == 0, "others may need it"


def start_together(nodes: Sequence[Resource]) -> list[Outcome]:
    """Start them at once, and stop each one whose start fails, as a cluster does."""

    def start(node: Resource) -> Outcome:
        outcome = node.run("start", timeout=TIMEOUT)
        if outcome.code:
            assert node.run("stop", timeout=120).code == 0
        return outcome

    with ThreadPoolExecutor() as pool:
        return list(pool.map(start, nodes))


def cut_power(nodes: Sequence[Resource]) -> None:
    """Kill the nodes so that none notices the end of another."""
    for each in nodes:
        os.kill(each.pid(), signal.SIGSTOP)
    for each in nodes:
        crash(each)
        assert each.run("stop").code == 0


def require_mnesia(node: Resource) -> None:
    if not any(Path(node.parameters["datadir"]).glob("mnesia/*/schema.DAT")):
        pytest.skip("needs RabbitMQ with Mnesia")


def publish(node: Resource, queue: str, kind: str = "classic") -> None:
    assert client(node, "publish", queue, kind, "1", "60") == ["0"]


def test_neither_a_split_nor_an_empty_directory_gives_up_a_queue(
    nodes: list[Resource],
) -> None:
    first, second = nodes
    start_all(nodes)
    require_mnesia(first)
    publish(second, "orders")
    cut(first, [second])
    publish(second, "new")
    cut_power(nodes)
    reconnect(first)

    started, refused = start_together(nodes)

    assert (started.code, refused.code) == (0, 2), refused.stderr
    assert "would drop queues that only this node has: new in /." in refused.reason

    empty = [e.having(datadir=e.parameters["datadir"] + "-empty") for e in nodes]
    (refused,) = start_together(empty[1:])
    assert "queues need this node's data: orders in /." in refused.reason
    cut_power([first])
    for each in start_together(empty):
        assert (each.code, "no member has data, but" in each.reason) == (2, True)

    waiting = second.run("start", timeout=15)
    assert "which may have newer data" in waiting.reason
    assert second.run("force-boot", timeout=60).code == 0  # As the refusal says.
    start_all([second])
    assert [client(second, "consume", e) for e in ("new", "orders")] == [["0"]] * 2


@pytest.mark.long
def test_side_of_a_split_restarts_only_if_that_drops_no_queue(
    nodes: list[Resource],
) -> None:
    first, second = nodes
    start_all(nodes)
    require_mnesia(first)
    columns = {"broker=running", "cluster=2 of 2", "connections=0", "queues=0"}
    assert columns <= {*second.run("report").stdout.splitlines()}
    cut(first, [second])
    for node, queue in ((second, "new"), (second, "both"), (first, "both")):
        publish(node, queue)
    reconnect(first)

    await_code(second, 190, "that would drop both in /, new in /;")
    assert [examine(each).code for each in nodes * 3] == [190] * 6
    assert rabbitmqctl(first, "delete_queue", "both").code == 0
    await_code(first, 1, "network partition")
    publish(first, "late")  # After the last check.
    assert first.run("stop", timeout=120).code == 0
    (refused,) = start_together([first])
    assert "only this node has: late in /." in refused.reason

    Path(refused.reason.split("`touch ")[1].partition("`")[0]).touch()
    start_all([first])

    assert [client(first, "consume", e) for e in ("new", "both")] == [["0"]] * 2
    assert [examine(each).code for each in nodes] == [0, 0]
    assert not any(Path(first.parameters["datadir"]).glob("mnesia/*-queues"))


@pytest.mark.parametrize("nodes", [3], indirect=True)
@pytest.mark.long
def test_member_that_stopped_before_a_power_failure_does_not_start_first(
    nodes: list[Resource],
) -> None:
    """Left to itself, Mnesia would load the tables of the lowest node name."""
    first, second, third = nodes
    start_all(nodes)
    publish(first, "deleted", "quorum")
    assert first.run("stop", timeout=120).code == 0
    assert rabbitmqctl(second, "delete_queue", "deleted").code == 0
    publish(second, "orders")
    assert rabbitmqctl(third, "eval", "mnesia:sync_log().").code == 0
    cut_power([second, third])

    start_all(nodes)

    assert client(first, "consume", "orders") == ["0"]


@pytest.mark.long
def test_monitor_ends_only_a_node_that_certainly_does_no_work(
    nodes: list[Resource],
) -> None:
    first, second = nodes
    start_all(nodes)
    acceptors = (
        "[erlang:suspend_process(P) || P <- processes(), {current_function,"
        " {prim_inet, accept0, _}} <- [process_info(P, current_function)]]"
    )
    # As without free file descriptors: no new connection, but the old ones work.
    busy = f"spawn(fun() -> timer:sleep(2000), {acceptors}, timer:sleep(600000) end)."
    assert rabbitmqctl(second, "eval", busy).code == 0

    await_code(second, 190, "not serving: 127.0.0.1:5672 does not respond")
    assert examine(second).code == 190

    os.kill(second.pid(), signal.SIGSTOP)
    assert examine(first).code == 0
    assert [examine(second).code for _ in range(2)] == [190, 1]


@pytest.mark.parametrize("nodes", [1], indirect=True)
@pytest.mark.long
def test_disk_that_hangs_or_is_full_is_only_reported(nodes: list[Resource]) -> None:
    (node,) = nodes
    home = Path(node.parameters["datadir"])
    home.mkdir(parents=True)
    image = home.with_name("disk")
    with image.open("wb") as file:
        file.truncate(200 << 20)
    subprocess.run(["mkfs.ext4", "-q", "-m", "0", image], check=True)
    subprocess.run(["mount", "-o", "loop", image, home], check=True)
    try:
        shutil.chown(home, "rabbitmq")
        start_all(nodes)
        subprocess.run(["fsfreeze", "--freeze", home], check=True)
        try:
            frozen = [examine(node) for _ in range(3)]
        finally:
            subprocess.run(["fsfreeze", "--unfreeze", home], check=True)
        await_code(node, 0)
        with (home / "filler").open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(home).free - 2**20)
        rabbitmqctl(node, "eval", "rabbit_networking:stop_tcp_listener(5672).")
        full = [examine(node) for _ in range(3)]
    finally:
        crash(node)
        subprocess.run(["umount", "--lazy", home], check=True)

    assert [each.code for each in frozen + full] == [190] * 6
    assert frozen[-1].reason.startswith("not serving: the file system of")
    assert "is nearly full" in full[-1].reason


@pytest.mark.parametrize("nodes", [1], indirect=True)
@pytest.mark.long
def test_data_on_tmpfs_may_be_lost(nodes: list[Resource]) -> None:
    with tempfile.TemporaryDirectory(dir="/dev/shm") as memory:
        shutil.chown(memory, "rabbitmq")
        node = nodes[0].having(datadir=memory)
        start_all([node])
        cut_power([node])
        shutil.rmtree(Path(memory, "mnesia"))

        start_all([node])

        unix = (
            "ets:insert(rabbit_listener, {listener, node(), amqp, x,"
            ' {local, "/run/amqp"}, 0, []}).'
        )
        if not uses_khepri(node):  # RabbitMQ 4.4 can have such a listener.
            assert rabbitmqctl(node, "eval", unix).code == 0
        assert [examine(node).code for _ in range(2)] == [0, 0]
        cut_power([node])


@pytest.mark.parametrize("nodes", [1], indirect=True)
@pytest.mark.variation
def test_validation_says_why_a_node_cannot_start(nodes: list[Resource]) -> None:
    (node,) = nodes

    def validate(**changes: str) -> tuple[int | None, str]:
        outcome = node.having(**changes).run("validate-all", level=10, timeout=120)
        return outcome.code, outcome.reason

    assert validate() == (0, "")
    assert validate(user="no-such-user")[0] == 2
    assert validate(programs="/nowhere")[0] == 5
    configure(node, "net_tiktime = 5\n")
    code, reason = validate()
    assert (code, "net_tiktime" in reason) == (2, True), reason
    directory = Path(node.parameters["datadir"], "mnesia", name(node))
    directory.mkdir(parents=True)
    assert validate() == (2, f"user `rabbitmq` cannot write to {directory}")
    if "RABBITMQ_PROGRAMS" not in os.environ:
        node = with_variables(node, "MNESIA_DIR=/usr\n")
        assert validate() == (2, "user `rabbitmq` cannot write to /usr")


@pytest.mark.parametrize("nodes", [1], indirect=True)
@pytest.mark.long
def test_monitor_fails_a_node_that_a_restart_repairs(nodes: list[Resource]) -> None:
    (node,) = nodes
    vhost = "element(2, hd(supervisor:which_children(Sup)))"
    stop_vhost = (
        f"Sup = rabbit_vhost_sup_sup, supervisor:terminate_child(Sup, {vhost})."
    )
    faults = {
        "stopped virtual hosts: /": stop_vhost,
        "application is not running": "rabbit:stop().",
        "Connection refused": "rabbit_networking:stop_tcp_listener(5672).",
    }
    for reason, fault in faults.items():
        start_all(nodes)
        assert examine(node).code == 0
        assert rabbitmqctl(node, "eval", fault).code == 0
        await_code(node, 1, reason)
        assert node.run("stop", timeout=120).code == 0


@pytest.mark.parametrize("nodes", [1], indirect=True)
@pytest.mark.long
def test_open_listener_counts_although_its_record_is_gone(
    nodes: list[Resource],
) -> None:
    (node,) = nodes
    start_all(nodes)
    forget = (  # As another node does when it loses contact with this one.
        "mnesia:clear_table(rabbit_listener),"
        " catch ets:delete_all_objects(rabbit_listener_ets),"
        " rabbit_networking:node_listeners(node())."
    )

    assert rabbitmqctl(node, "eval", forget).stdout.strip() == "[]"

    assert [examine(node).code for _ in range(3)] == [0] * 3


@pytest.mark.parametrize("nodes", [1], indirect=True)
@pytest.mark.long
def test_stopped_raft_log_ends_a_node_unless_it_has_other_queues(
    nodes: list[Resource],
) -> None:
    (node,) = nodes
    start_all(nodes)
    assert client(node, "publish", "orders", "classic", "1") == ["0"]
    stop_log = (  # As on a full disk, it crashes until its supervisors give up.
        "[{catch exit(whereis(ra_log_wal), kill), timer:sleep(50)}"
        " || _ <- lists:seq(1, 100)]."
    )
    is_khepri = uses_khepri(node)

    assert rabbitmqctl(node, "eval", stop_log).code == 0

    if is_khepri:  # It ends with the log, and no queue works without it.
        assert client(node, "publish", "orders", "classic", "1", "10") == []
    else:
        outcomes = [examine(node) for _ in range(3)]
        assert [each.code for each in outcomes] == [190] * 3
        assert outcomes[-1].reason.startswith("not serving: the Raft log of quorum_")
        assert rabbitmqctl(node, "delete_queue", "orders").code == 0
    await_code(node, 1, "the Raft log of quorum_queues")


@pytest.mark.parametrize("nodes", [1], indirect=True)
@pytest.mark.variation
def test_replicas_that_are_down_are_named(nodes: list[Resource]) -> None:
    (node,) = nodes
    start_all(nodes)
    for queue, kind in (("orders", "quorum"), ("gone", "quorum"), ("log", "stream")):
        publish(node, queue, kind)
    assert rabbitmqctl(node, "delete_queue", "gone").code == 0
    assert [examine(node).code for _ in range(2)] == [0, 0]
    stop = "ra:stop_server(quorum_queues, {'%2F_orders', node()})."

    assert rabbitmqctl(node, "eval", stop).code == 0

    await_code(node, 190, "replicas are down on this node: orders in /;")

    assert node.run("stop", timeout=120).code == 0
    former = Path(node.parameters["datadir"])
    moved = node.having(datadir=str(former.rename(f"{former}-moved")))
    start_all([moved])
    states = rabbitmqctl(moved, "list_queues", "state").stdout.split()
    outcome = [examine(moved) for _ in range(2)][-1]
    assert outcome.code == (190 if "down" in states else 0)  # By RabbitMQ's version.
    assert ("orders in /, the stream coordinator;" in outcome.reason) == (
        "down" in states
    )

    assert moved.run("stop", timeout=120).code == 0
    Path(moved.parameters["datadir"]).rename(former)
    start_all(nodes)
    assert [examine(node).code for _ in range(2)] == [0, 0]
    assert client(node, "consume", "orders") == ["0"]


@pytest.mark.parametrize("nodes", [1], indirect=True)
@pytest.mark.long
def test_virtual_host_that_cannot_start_causes_no_restart(
    nodes: list[Resource],
) -> None:
    (node,) = nodes
    start_all(nodes)
    assert node.run("stop", timeout=120).code == 0
    for store in Path(node.parameters["datadir"]).glob("**/msg_store_persistent"):
        shutil.rmtree(store)
        store.touch()

    start_all(nodes)

    outcomes = [examine(node) for _ in range(4)]
    assert [each.code for each in outcomes] == [190] * 4
    assert outcomes[-1].reason.startswith("not serving: stopped virtual hosts: /")


@pytest.mark.parametrize("nodes", [1], indirect=True)
@pytest.mark.long
def test_failed_node_that_cannot_shut_down_is_killed(nodes: list[Resource]) -> None:
    node = nodes[0].having(stop_timeout="1h")
    start_all([node])
    ignores_term = (
        "rabbit_networking:stop_tcp_listener(5672), os:set_signal(sigterm, ignore)."
    )
    assert rabbitmqctl(node, "eval", ignores_term).code == 0
    await_code(node, 1)

    with ThreadPoolExecutor() as pool:
        stop = pool.submit(node.run, "stop", timeout=3600)
        try:
            wait("the end of the stop", stop.done)
        finally:
            crash(node)

    assert (stop.result().code, "killing" in stop.result().stderr) == (0, True)


@pytest.mark.parametrize("nodes", [1], indirect=True)
@pytest.mark.long
def test_agent_follows_the_settings_of_rabbitmq(nodes: list[Resource]) -> None:
    (node,) = nodes
    home = Path(node.parameters["datadir"]).parents[1]
    variables = (
        f"MNESIA_DIR={home}/disk/data\nLOG_BASE={home}/logs\nERL_EPMD_PORT=4370\n"
    )
    node = with_variables(node, variables).having(log_folder="")
    configure(node, "listeners.tcp.default = 192.0.2.1:5673\n")

    try:
        start_all([node])
        assert examine(node).code == 0
        assert (home / "disk/data/cluster_nodes.config").exists()
        assert (home / f"logs/{name(node)}.log").exists()
        assert node.run("stop", timeout=120).code == 0
        assert node.run("force-boot", timeout=60).code == 0, "it finds the data"

        (home / "etc/rabbitmq-env.conf").write_text("ERL_EPMD_PORT=4370\n")
        shutil.rmtree(node.directory)  # A reboot.
        start_all([node])
        assert not Path(node.parameters["datadir"], "mnesia", name(node)).exists()
    finally:
        crash(node)
        ctl(node, "epmd", "-port", "4370", "-kill")


@pytest.mark.parametrize("nodes", [1], indirect=True)
@pytest.mark.long
def test_monitor_sees_an_alarm_with_tls_between_the_nodes(
    nodes: list[Resource],
) -> None:
    pem = nodes[0].directory.parents[1] / "node.pem"
    certificate(pem, days=1)
    pem.chmod(0o644)
    tls = (
        f"-proto_dist inet_tls -ssl_dist_opt server_certfile {pem}"
        " -ssl_dist_opt client_verify verify_none"
    )
    variables = f'SERVER_ADDITIONAL_ERL_ARGS="{tls}"\nCTL_ERL_ARGS="{tls}"\n'
    node = with_variables(nodes[0], variables)
    start_all([node])
    healthy = node.run("monitor", interval=10, timeout=120)

    rabbitmqctl(node, "set_vm_memory_high_watermark", "absolute", "1MB")

    assert (healthy.code, "using rabbitmqctl" in healthy.stderr) == (0, True)
    wait("an alarm", lambda: "memory on" in node.run("monitor", interval=10).reason)


@pytest.mark.long
def test_operator_can_give_up_the_queues_of_a_lost_disk(nodes: list[Resource]) -> None:
    first, second = nodes
    start_all(nodes)
    if uses_khepri(first):
        pytest.skip("needs RabbitMQ with Mnesia")  # One of two is no majority.
    for kind in ("classic", "quorum"):
        assert client(second, "publish", kind, kind, "1", "60") == ["0"]
    assert second.run("stop", timeout=120).code == 0
    shutil.rmtree(second.parameters["datadir"])
    assert "classic in /, quorum in /." in second.run("start", timeout=TIMEOUT).reason

    assert rabbitmqctl(first, "forget_cluster_node", name(second)).code == 0

    assert second.run("start", timeout=TIMEOUT).code == 0
    assert client(second, "publish", "classic", "classic", "1", "60") == ["0"]


@pytest.mark.long
def test_nodes_with_unrelated_data_are_not_taken_for_one_cluster(
    nodes: list[Resource],
) -> None:
    first, second = nodes
    start_all(
        [first.having(members="n1=192.0.2.1"), second.having(members="n2=192.0.2.2")]
    )

    await_code(second, 190, "not serving: this node is not in one RabbitMQ cluster")
    assert second.run("stop", timeout=120).code == 0
    refused = second.run("start", timeout=TIMEOUT)

    assert (refused.code, "does not belong" in refused.reason) == (2, True)
    assert second.run("stop").code == 0
    shutil.rmtree(Path(second.parameters["datadir"], "mnesia"))
    assert second.run("start", timeout=TIMEOUT).code == 0
    assert [examine(each).code for each in nodes] == [0, 0]


@pytest.mark.parametrize("nodes", [3], indirect=True)
@pytest.mark.parametrize("setting", ["", "ignore"])
@pytest.mark.long
def test_default_handling_of_partitions_yields_to_the_configuration(
    nodes: list[Resource], setting: str
) -> None:
    configure(nodes[0], setting and f"cluster_partition_handling = {setting}\n")
    start_all(nodes)

    ask = "application:get_env(rabbit, cluster_partition_handling)."
    handling = rabbitmqctl(nodes[0], "eval", ask).stdout

    assert (setting or "pause_minority") in handling


@pytest.mark.parametrize("nodes", [3], indirect=True)
@pytest.mark.long
def test_last_of_three_nodes_is_not_serving_until_another_returns(
    nodes: list[Resource],
) -> None:
    first, second, last = nodes
    start_all(nodes)
    for each in (first, second):
        assert each.run("stop", timeout=120).code == 0

    await_code(last, 190, "not serving: ")
    assert [examine(last).code for _ in range(3)] == [190] * 3

    start_all([first])
    await_code(last, 0)
    if not uses_khepri(last):  # A restart lets it serve alone.
        assert first.run("stop", timeout=120).code == 0
        await_code(last, 190, "not serving: RabbitMQ has paused")
        assert last.run("stop", timeout=120).code == 0
        start_all([last])
        assert client(last, "publish", "orders", "classic", "1", "60") == ["0"]


@pytest.mark.parametrize("nodes", [3], indirect=True)
@pytest.mark.long
def test_blocked_port_between_the_nodes_is_named_and_causes_no_restart(
    nodes: list[Resource],
) -> None:
    first, _, last = nodes
    configure(first, "net_ticktime = 5\n")
    start_all(nodes)
    chain = "add chain inet t c {type filter hook input priority 0;}"
    rules = f"add table inet t\n{chain}\n"
    blocked = "cannot connect to TCP port 25672 of 192.0.2.{} (timed out)"

    # This also blocks the monitor's own query.
    drop = (
        "add rule inet t c tcp dport 25672 drop; add rule inet t c tcp sport 25672 drop"
    )
    assert ctl(last, "nft", rules + drop).code == 0
    await_code(first, 190, "partition from n3: " + blocked.format(3))
    assert not examine(first).reason.startswith("not serving")
    if not uses_khepri(first):
        await_code(last, 190, "not serving: RabbitMQ refuses clients")
    outcomes = [examine(last) for _ in range(3)]
    assert {(e.code, blocked.format(3) in e.reason) for e in outcomes[1:]} == {
        (190, True)
    }

    assert ctl(last, "nft", "insert rule inet t c iifname lo accept").code == 0
    await_code(last, 190, "partition from n1, n2: " + blocked.format(1))
    assert examine(last).reason.startswith("not serving")

    assert ctl(last, "nft", "delete table inet t").code == 0
    for each in (last, first):
        await_code(each, 0)

    crash(last)  # As in maintenance, it does not withdraw its state.
    wait("epmd to exit", lambda: ctl(last, "epmd", "-kill").code == 0)
    assert [examine(first).code for _ in range(3)] == [0] * 3


@pytest.mark.long
def test_node_without_a_list_of_partitions_is_healthy_and_is_drained(
    nodes: list[Resource],
) -> None:
    """In RabbitMQ 4.3, `rabbit_node_monitor:partitions` fails because it is gone."""
    first, _ = nodes
    start_all(nodes)
    assert rabbitmqctl(first, "eval", "unregister(rabbit_node_monitor).").code == 0

    assert [examine(first).code for _ in range(2)] == [0, 0]
    stopped = first.run("stop", timeout=120)

    assert (stopped.code, "without draining" in stopped.stderr) == (0, False)
    log = Path(first.parameters["log_folder"], "rabbit@192.0.2.1.log")
    assert "maintenance (drain) mode" in log.read_text()


@pytest.mark.parametrize("nodes", [3], indirect=True)
@pytest.mark.long
def test_busy_cluster_with_slow_syncs_is_not_reported_as_sick(
    nodes: list[Resource],
) -> None:
    home = nodes[0].directory.parents[1] / "programs"
    home.mkdir()
    wrap_program(RABBITMQ / "rabbitmq-server", home)
    for program in ("rabbitmqctl", "rabbitmq-queues"):
        (home / program).symlink_to(RABBITMQ / program)
    nodes = [each.having(programs=str(home)) for each in nodes]
    start_all(nodes)
    assert "syncs.so" in Path(f"/proc/{nodes[0].pid()}/maps").read_text()
    loads = [(node, kind) for node in nodes for kind in ("classic", "quorum")]
    for node, kind in loads:
        assert client(node, "publish", kind + name(node), kind, "1", "60") == ["0"]

    with ExitStack() as stack:

        def launch(*command: str) -> subprocess.Popen[bytes]:
            process = subprocess.Popen(command, stdout=subprocess.PIPE)
            stack.enter_context(process)
            stack.callback(process.kill)
            return process

        (home / "slow").touch()
        stack.callback((home / "slow").unlink)
        limit = str(2 * BUSY_SECONDS)
        for _ in range(os.cpu_count() or 1):
            launch(
                CLIENT[0],
                "-c",
                f"import signal; signal.alarm({limit})\nwhile 1: 0",
            )
        publishers = []
        for node, kind in loads:
            words = ("127.0.0.1", kind + name(node), kind, "9999999", limit)
            publishers.append(launch(*node.inside, *CLIENT, "publish", *words))

        end, seen = time.monotonic() + BUSY_SECONDS, set()
        while time.monotonic() < end:
            seen |= {(each.code, each.reason) for each in map(examine, nodes)}
            time.sleep(2)

        assert seen == {(0, "")}
        for each in publishers:
            assert each.poll() is None
            each.kill()
            assert each.communicate()[0], "no message was confirmed"


@pytest.mark.long
def test_minority_partition_fails_and_rejoins(
    nodes: list[Resource],
) -> None:
    first, second = nodes
    start_all(nodes)
    if uses_khepri(first):
        pytest.skip("needs RabbitMQ with Mnesia")
    cut(first, [second])
    reconnect(first)

    wait("news of the split", lambda: "network partition" in examine(first).reason)
    wait("failures in a row", lambda: examine(second).code == 1)
    assert examine(first).code == 190

    assert second.run("stop", timeout=60).code == 0
    assert second.run("start", timeout=TIMEOUT).code == 0
    assert [examine(each).code for each in nodes] == [0, 0]


@pytest.mark.long
def test_start_without_the_last_stopped_node_needs_force_boot(
    nodes: list[Resource],
) -> None:
    first, second = nodes
    start_all(nodes)
    assert first.run("force-boot", timeout=60).code == 1
    assert first.run("stop", timeout=60).code == 0
    log = Path(first.parameters["log_folder"], "rabbit@192.0.2.1.log")
    assert "maintenance (drain) mode" in log.read_text()
    assert second.run("stop", timeout=60).code == 0

    alone = first.run("start", timeout=20)
    assert (alone.code, "waiting for n2" in alone.reason) == (1, True)
    assert first.run("stop", timeout=60).code == 0
    assert first.run("force-boot", timeout=60).code == 0

    assert first.run("start", timeout=TIMEOUT).code == 0


@pytest.mark.long
def test_khepri_without_a_majority_is_reported(nodes: list[Resource]) -> None:
    leader, follower = nodes  # A surviving leader could still remove the other node.
    start_all(nodes)
    if not uses_khepri(leader):
        pytest.skip("needs RabbitMQ 4 with the khepri_db feature flag")
    assert examine(follower).code == 0

    crash(leader)
    await_code(
        follower, 190, "not serving: the metadata store (Khepri) has no majority"
    )
    kept = follower.having(members="n2=192.0.2.2").run("reload-agent", timeout=20)
    crash(follower)
    follower.run("stop")
    forced = follower.run("force-boot", timeout=60)

    assert (kept.code, "cannot forget" in kept.reason) == (190, True)
    assert (forced.code, "Khepri" in forced.reason) == (1, True)


@pytest.mark.parametrize("nodes", [3], indirect=True)
@pytest.mark.long
def test_replacement_node_takes_over_the_replicas(
    nodes: list[Resource],
) -> None:
    first, _, third = nodes
    start_all(nodes)
    queue = 'rabbit_misc:r(<<"/">>, queue, <<"orders">>)'
    kind = '[{<<"x-queue-type">>, longstr, <<"quorum">>}]'
    make = f'rabbit_amqqueue:declare({queue}, true, false, {kind}, none, <<"me">>), ok.'
    assert rabbitmqctl(first, "eval", make).code == 0
    look = (
        f"{{ok, Q}} = rabbit_amqqueue:lookup({queue}), "
        "length(maps:get(nodes, amqqueue:get_type_state(Q)))."
    )

    def replicas(of: str = "orders") -> str:
        return rabbitmqctl(first, "eval", look.replace("orders", of)).stdout.strip()

    assert replicas() == "3"
    publish(first, "events", "stream")
    crash(third)
    shutil.rmtree(third.parameters["datadir"])
    assert third.run("start", timeout=TIMEOUT).code == 0
    assert replicas() == "3"
    assert replicas("events") == "3"
    assert any(Path(third.parameters["datadir"]).glob("**/stream/*events*/*.segment"))
    assert [examine(each).reason for each in nodes * 2] == [""] * 6

    crash(third)
    fewer = first.having(members=members_to(2))
    assert fewer.run("reload-agent", timeout=60).code == 0
    assert replicas() == "2"
    assert name(third) not in rabbitmqctl(first, "cluster_status").stdout
    assert [examine(fewer).reason for _ in range(2)] == [""] * 2


@pytest.mark.long
def test_joining_node_gets_a_replica_of_a_queue_that_has_only_one(
    nodes: list[Resource],
) -> None:
    first, second = nodes
    start_all(nodes)
    queue = 'rabbit_misc:r(<<"/">>, queue, <<"orders">>)'
    kind = '{<<"x-queue-type">>, longstr, <<"quorum">>}'
    size = '{<<"x-quorum-initial-group-size">>, long, 1}'
    options = f'true, false, [{kind}, {size}], none, <<"me">>'
    make = f"rabbit_amqqueue:declare({queue}, {options}), ok."
    assert rabbitmqctl(first, "eval", make).code == 0
    assert name(second) not in rabbitmqctl(first, "list_queues", "members").stdout

    crash(second)
    shutil.rmtree(second.parameters["datadir"])
    assert second.run("start", timeout=TIMEOUT).code == 0

    assert name(second) in rabbitmqctl(first, "list_queues", "members").stdout


@pytest.mark.parametrize("nodes", [1], indirect=True)
@pytest.mark.long
def test_single_member_passes_the_conformance_tests(nodes: list[Resource]) -> None:
    alone = nodes[0].having(members="node1=192.0.2.1", listen="192.0.2.1:5672")
    given = [f"--agent-param={name}={word}" for name, word in alone.parameters.items()]

    code, told = judged(alone.agent, *given, inside=alone.inside)

    assert code == 0, told
