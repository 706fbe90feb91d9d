"""The RabbitMQ agent with real nodes on two hosts."""

import os
import shutil
import signal
import tempfile
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path

import pytest

from clusterd.ocf.process import identify
from clusterd.ocf.testing.cluster import Cluster
from scripts.lab.waiting import wait_until
from tests.agents.namespaces import machines
from tests.agents.runner import AGENTS, PATH, Outcome, Resource, execute
from tests.agents.test_conformance import judged

PROGRAMS = Path(os.environ.get("RABBITMQ_PROGRAMS", "/usr/lib/rabbitmq/bin"))
"""The directory of the RabbitMQ version under test."""
TIMEOUT = 360
"""Seconds for a start, as the agent advises: it begins several Erlangs in a row."""
pytestmark = [
    pytest.mark.lab,
    pytest.mark.databases,
    pytest.mark.skipif(os.getuid() != 0, reason="network namespaces need root"),
    pytest.mark.skipif(
        not (PROGRAMS / "rabbitmq-server").exists(),
        reason="rabbitmq-server is not installed",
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
        config.write_text("net_ticktime = 5\n")
        board = Cluster(folder)
        described = [
            Resource(
                agent=AGENTS / "RabbitMQ",
                directory=folder / f"n{number}/run",
                parameters={
                    "members": members_to(count),
                    "cookie": "secret",
                    "config": str(config),
                    "programs": str(PROGRAMS),
                    "datadir": str(folder / f"n{number}/data"),
                    "log_folder": str(folder / f"n{number}/log"),
                },
                instance="mq",
                inside=machine.inside,
                extra=board.surroundings(f"n{number}") | {"PATH": f"{PROGRAMS}:{PATH}"},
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
    environment = {"PATH": f"{PROGRAMS}:{PATH}", "HOME": node.parameters["datadir"]}
    return execute([*node.inside, program, *words], environment, timeout=60)


wait = partial(wait_until, timeout=120, interval=0.2)


def examine(node: Resource) -> Outcome:
    """Run a level 10 monitor, which must use RPC and not `rabbitmqctl`."""
    outcome = node.run("monitor", interval=20, level=10, timeout=60)
    assert "using rabbitmqctl" not in outcome.stderr
    return outcome


def name(node: Resource) -> str:
    """Return the RabbitMQ node name; n1 is at 192.0.2.1."""
    return f"rabbit@192.0.2.{node.directory.parent.name[1:]}"


def rabbitmqctl(node: Resource, *words: str) -> Outcome:
    """Run `rabbitmqctl` against the node."""
    return ctl(node, "rabbitmqctl", "-q", "--longnames", "-n", name(node), *words)


def start_all(nodes: Sequence[Resource]) -> None:
    """Start them at once, as a cluster does: each may wait for the other."""
    with ThreadPoolExecutor() as pool:
        started = list(pool.map(lambda each: each.run("start", timeout=TIMEOUT), nodes))
    assert [(each.code, each.reason) for each in started] == [(0, "")] * len(nodes)


def test_nodes_form_one_cluster_and_keep_data_over_a_full_outage(
    nodes: list[Resource],
) -> None:
    first, second = nodes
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
    wait("an alarm", lambda: "memory on" in examine(second).reason)
    assert examine(second).code == 190
    assert second.run("start").code == 0, "it runs"
    for each in (first, second, second):
        assert each.run("stop", timeout=60).code == 0
    assert ctl(second, "epmd", "-names").code == 0, "others may need it"


@pytest.mark.long
def test_minority_partition_fails_and_rejoins(
    nodes: list[Resource],
) -> None:
    first, second = nodes
    start_all(nodes)
    away = ("blackhole", "192.0.2.2")
    assert ctl(first, "ip", "route", "add", *away).code == 0
    for here, there in (nodes, reversed(nodes)):
        rabbitmqctl(here, "eval", f"erlang:disconnect_node('{name(there)}').")
    ask = "rabbit_nodes:all_running()."
    for here, there in (nodes, reversed(nodes)):
        wait("two", lambda: name(there) not in rabbitmqctl(here, "eval", ask).stdout)  # noqa: B023  # Asked at once.
    assert ctl(first, "ip", "route", "del", *away).code == 0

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
    flag = "rabbit_feature_flags:is_enabled(khepri_db)."
    if rabbitmqctl(leader, "eval", flag).stdout.strip() != "true":
        pytest.skip("needs RabbitMQ 4 with the khepri_db feature flag")
    assert examine(follower).code == 0

    crash(leader)
    wait("a minority", lambda: "no majority" in examine(follower).reason)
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

    def replicas() -> str:
        return rabbitmqctl(first, "eval", look).stdout.strip()

    assert replicas() == "3"
    crash(third)
    shutil.rmtree(third.parameters["datadir"])
    assert third.run("start", timeout=TIMEOUT).code == 0
    assert replicas() == "3"

    crash(third)
    fewer = first.having(members=members_to(2))
    assert fewer.run("reload-agent", timeout=60).code == 0
    assert replicas() == "2"
    assert name(third) not in rabbitmqctl(first, "cluster_status").stdout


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
