"""Execute the how-tos on checks and on BIRD, with one cluster for both."""

import shutil

import pytest

from scripts.lab.cluster import Cluster
from scripts.lab.topology import lab
from scripts.lab.waiting import wait_until
from tests.lab.howto.page import follow, section, shell

pytestmark = pytest.mark.lab

TIMEOUT = 60.0
ROUTED = "192.0.2.10"
START_BIRD = """\
mount -t tmpfs tmpfs /etc/bird
mkdir /run/bird
echo 'router id 192.0.2.1; protocol device {}' >/etc/bird/bird.conf
bird </dev/null >/dev/null 2>&1
"""
"""As after installing the package, but with the host's own configuration file."""
HOOKED = """\
resources:
  vip:
    agent: clusterd:VIP
    params: {ip: 203.0.113.10/24}
    meta: {on-doubt: keep}
  hook:
    agent: clusterd:Script
    params: {stop_command: touch /run/stopped}
    meta: {on-doubt: keep}
  slow: {agent: "clusterd:Check", params: {command: sleep 1}}
groups: {front: {members: [vip, hook]}}
clones: {slow-clone: {resource: slow, meta: {target-role: stopped}}}
constraints: {location: [{resource: vip, requires: n1}]}
"""


@pytest.fixture(scope="module")
def shared():
    with lab() as built:
        cluster = Cluster(built)
        cluster.start_all()
        cluster.form(timing="default")
        yield cluster


@pytest.fixture
def cluster(shared):
    shared.wait("all nodes", lambda: shared.has_all_nodes(shared.status()), TIMEOUT)
    return shared


def by_name(cluster):
    return {each.name: each for each in cluster.lab.nodes}


def await_holder(cluster, resource, names):
    def is_there():
        status = cluster.status()
        holder = cluster.holder(status, resource)
        return cluster.is_converged(status) and holder and holder.name in names

    cluster.wait(f"{resource} on one of {names}", is_there, TIMEOUT)


def test_address_and_script_follow_a_required_check(cluster):
    hooks = {
        "left-n1": lambda: await_holder(cluster, "front", ("n2", "n3")),
        "back-on-n1": lambda: await_holder(cluster, "front", ("n1",)),
    }

    follow(section("check-a-host.md"), by_name(cluster), hooks)

    assert cluster.status()["failures"] == []


@pytest.mark.long
def test_weighted_check_moves_the_address_but_never_stops_it(cluster):
    hosts = by_name(cluster)
    follow(section("check-a-host.md", "Configure"), hosts, {})

    shell(hosts["n1"], "touch /run/cache-cold")
    await_holder(cluster, "front", ("n2", "n3"))
    for name in ("n2", "n3"):
        shell(hosts[name], "touch /run/cache-cold")

    await_holder(cluster, "front", ("n1",))


@pytest.mark.long
def test_stop_command_runs_on_a_node_that_is_cut_off(cluster):
    hosts = by_name(cluster)
    follow(section("check-a-host.md", "Configure"), hosts, {})
    shell(hosts["n1"], "clusterctl resource update role --op stop timeout=2s --yes")
    shell(hosts["n1"], "clusterctl constraint location role check ready=5 --yes")

    hosts["n1"].cut_off()
    cluster.wait(
        "a failover",
        lambda: (
            cluster.holder(cluster.status(avoid=hosts["n1"]), "front")
            in (hosts["n2"], hosts["n3"])
        ),
        TIMEOUT,
    )

    assert shell(hosts["n1"], "cat /run/role") == "backup\n"
    hosts["n1"].reconnect()
    await_holder(cluster, "front", ("n1",))


@pytest.mark.long
def test_work_on_a_passing_check_does_not_stop_the_address(cluster):
    n1 = cluster.lab.node("n1")
    file = cluster.lab.directory / "hooked.yaml"
    file.write_text(HOOKED)
    cluster.apply(file)
    required = HOOKED.replace("n1}]", "n1}, {resource: vip, check: slow}]")
    file.write_text(required.replace("stopped}}}", "started}}}"))

    def readmit():
        n1.cut_off()
        cluster.ctl(cluster.lab.node("n2"), "wait", "n1", "--for", "lost")
        n1.reconnect()

    steps = {
        "attach": lambda: cluster.apply(file),
        "cleanup": lambda: cluster.ctl(n1, "cleanup"),
        "reload": lambda: cluster.ctl(n1, "resource", "reload", "slow-clone"),
        "update": lambda: cluster.ctl(n1, "resource", "update", "slow", "fall=3"),
        "restart": lambda: cluster.ctl(n1, "resource", "restart", "slow-clone", "-y"),
        "restart the daemon": lambda: cluster.kill_and_restart([n1]),
        "readmit": readmit,
    }
    for name, step in steps.items():
        step()
        await_holder(cluster, "front", ("n1",))
        assert not n1.path("/run/stopped").exists(), name


@pytest.fixture(scope="module")
def routed(shared):
    """Follow the BIRD how-to, with the lab's client as the router.

    BGP sessions come up in any order. Here the target of the move is always last.
    """
    if shutil.which("bird", path="/usr/sbin") is None:
        pytest.skip("needs BIRD (Debian package bird2)")
    hosts = by_name(shared) | {"router": shared.lab.client}
    for each in hosts.values():
        shell(each, START_BIRD)
    drop_packets(hosts["n2"], [hosts["router"]])

    def refuse_move_then_connect():
        holder = await_route(shared)
        move = shared.ctl(holder, "move", "service-ip", "n2", "--yes", check=False)
        assert move.returncode == 1
        assert "E-NO-TARGET" in move.stderr
        assert await_route(shared) is holder
        accept_packets(hosts["n2"])
        preview = ("move", "service-ip", "n2", "--dry-run")
        wait_until(
            "n2's BGP session",
            lambda: shared.ctl(holder, *preview, check=False).returncode != 1,
            timeout=120,
            interval=1.0,
        )

    hooks = {
        "late-session": refuse_move_then_connect,
        "routed": lambda: await_route(shared),
    }
    follow(section("route-an-address.md"), hosts, hooks)
    return shared


def drop_packets(host, senders):
    addresses = ", ".join(each.address for each in senders)
    chain = "chain ip cut input { type filter hook input priority 0; }"
    rule = f"rule ip cut input ip saddr {{ {addresses} }} drop"
    shell(host, f"nft 'add table ip cut; add {chain}; add {rule}'")


def accept_packets(host):
    shell(host, "nft delete table ip cut")


def await_route(cluster, *, without=None):
    """Wait until the router's only route leads to the holder; return that node."""

    def routed_holder():
        holder = cluster.holder(cluster.status(avoid=without), "service-ip")
        routes = shell(cluster.lab.client, f"birdc show route {ROUTED}/32 || true")
        kernel = shell(cluster.lab.client, f"ip route show {ROUTED}")
        is_routed = holder is not None and f"via {holder.address} " in kernel
        return (
            is_routed and holder is not without and routes.count("via ") == 1 and holder
        )

    return wait_until(
        "a route to the holder",
        routed_holder,
        timeout=TIMEOUT,
        interval=0.2,
        describe=cluster.describe_state,
    )


def test_router_reaches_the_address_after_a_move(routed):
    assert await_route(routed).name == "n2"
    connect = f"curl -s --max-time 5 {ROUTED}:9 || echo $?"
    assert shell(routed.lab.client, connect) == "7\n"  # Refused by the holder.


@pytest.mark.long
def test_end_of_the_lease_withdraws_the_route(routed):
    holder = await_route(routed)

    drop_packets(holder, [each for each in routed.lab.nodes if each is not holder])

    await_route(routed, without=holder)
    assert "Established" in shell(holder, "birdc show protocols uplink")
    accept_packets(holder)


@pytest.mark.long
def test_route_follows_the_address_when_bird_exits(routed, cluster):
    holder = await_route(routed)

    shell(holder, "birdc down")

    await_route(routed, without=holder)


@pytest.mark.long
def test_route_follows_the_address_after_a_power_cut(routed, cluster):
    holder = await_route(routed)

    holder.power_off()

    await_route(routed, without=holder)
