"""The VIP agent, on two hosts connected by a veth pair."""

import json
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from clusterd.host.resources.reserved_addresses import ReservedAddresses
from scripts.lab.waiting import wait_until
from tests.agents.fake_guard import FakeGuard
from tests.agents.namespaces import Machine, listening, machine, two_machines
from tests.agents.runner import AGENTS, Resource

pytestmark = [pytest.mark.lab, pytest.mark.light, pytest.mark.variation_except_first]

IPV4, IPV6 = "192.0.2.10", "2001:db8::10"
REPAIR = {"OCF_RESKEY_CRM_meta_repair": "true"}
SECOND_LINK = (
    "ip link add svc0 type veth peer name svc1; ip link set svc0 up;"
    " ip link set svc1 up; ip route add default via 192.0.2.2"
)


@pytest.fixture
def machines() -> Iterator[tuple[Machine, Machine]]:
    """Two machines, .1 and .2."""
    with two_machines() as pair:
        yield pair


def vip(
    where: Machine, directory: Path, extra: dict[str, str] | None = None, **more: str
) -> Resource:
    """Describe a VIP on a machine."""
    return Resource(
        agent=AGENTS / "VIP",
        directory=directory,
        parameters={"ip": IPV4, **more},
        inside=where.inside,
        extra=extra,
    )


def test_start_and_stop_are_idempotent(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, _ = machines
    resource = vip(left, tmp_path)

    codes = [resource.run("monitor").code]
    codes += [resource.run("start").code for _ in range(2)]
    held = left.addresses()
    codes += [resource.run("monitor").code]
    codes += [resource.run("stop").code for _ in range(2)]
    codes += [resource.run("monitor").code]

    assert codes == [7, 0, 0, 0, 0, 0, 7]
    assert f"{IPV4}/24" in held
    assert left.addresses()[0] == "192.0.2.1/24"


def test_prefix_length_can_follow_the_address(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, _ = machines
    resource = vip(left, tmp_path, ip=f"{IPV4}/25")

    codes = [resource.run(action).code for action in ("start", "monitor")]
    held = left.addresses()
    codes += [resource.run(action).code for action in ("stop", "monitor")]

    assert codes == [0, 0, 0, 7]
    assert f"{IPV4}/25" in held


def test_stop_of_an_invalid_address_succeeds(tmp_path: Path) -> None:
    resource = Resource(
        agent=AGENTS / "VIP", directory=tmp_path, parameters={"ip": "192.0.2.300/24"}
    )

    assert resource.run("stop").code == 0


def test_background_announcer_does_not_hold_the_agents_pipes(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, _ = machines

    started = vip(left, tmp_path, announce_count="5").run("start")

    assert started.code == 0
    assert started.let_go


def test_ipv4_address_is_announced_immediately_and_repeatedly(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, right = machines
    resource = vip(left, tmp_path, announce_count="2", announce_interval="300ms")

    with listening(right) as ear:
        assert resource.run("start").code == 0
        heard = [ear.next_about(IPV4) for _ in range(4)]

    kinds = [kind for _, kind, _ in heard]
    assert kinds == ["request", "reply", "request", "reply"]
    assert {mac for _, _, mac in heard} == {left.mac()}
    assert heard[2][0] - heard[0][0] > 0.15, "the repeat waits for its interval"


def test_announcements_stop_when_the_address_is_removed(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, right = machines
    first = vip(left, tmp_path, announce_count="50", announce_interval="300ms")
    witness = vip(left, tmp_path, ip="192.0.2.11", announce_interval="700ms")

    with listening(right) as ear:
        first.run("start")
        first.run("stop")
        witness.run("start")
        claimed = []
        while claimed.count("192.0.2.11") < 4:
            claimed.append(ear.next_claim()[0])

    # The first one would have repeated between the witness's two announcements.
    assert claimed[:2] == [IPV4, IPV4]
    assert claimed[-4:] == ["192.0.2.11"] * 4


def test_neighbours_follow_a_moved_address_immediately(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, right = machines
    old = ("lladdr", "02:00:00:00:00:99", "nud", "stale")
    right.run("ip", "neigh", "replace", IPV4, "dev", "eth0", *old)

    vip(left, tmp_path).run("start")

    assert left.mac() in right.run("ip", "neigh", "show", IPV4)


def test_collision_check_fail_reports_the_holders_mac(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, right = machines
    right.run("ip", "addr", "add", f"{IPV4}/24", "dev", "eth0")

    outcome = vip(left, tmp_path, collision_check="fail").run("start")

    assert outcome.code == 1
    assert right.mac() in outcome.reason
    assert f"{IPV4}/24" not in left.addresses()


def test_ordinary_monitor_reports_a_conflict_until_it_ends(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, right = machines
    right.run("ip", "addr", "add", f"{IPV4}/24", "dev", "eth0")
    resource = vip(left, tmp_path)
    resource.run("start")

    during = resource.run("monitor", interval=10)
    right.run("ip", "addr", "del", f"{IPV4}/24", "dev", "eth0")
    after = resource.run("monitor", interval=10)
    right.run("ip", "addr", "add", f"{IPV4}/24", "dev", "eth0")
    early = resource.run("monitor", interval=10)
    (tmp_path / "r1.conflict-check").write_text("1")  # The interval has passed.
    later = resource.run("monitor", interval=10)

    assert [each.code for each in (during, after, early, later)] == [190, 0, 0, 190]
    assert right.mac() in during.reason


def test_answer_from_the_gateway_is_described_as_a_possible_proxy(machines, tmp_path):
    left, right = machines
    left.run("ip", "route", "add", "default", "via", "192.0.2.2")
    right.run("ip", "addr", "add", f"{IPV4}/24", "dev", "eth0")

    reason = vip(left, tmp_path).run("start").reason

    assert reason.startswith(f"the gateway (MAC address {right.mac()}")
    assert "`collision_check: off`" in reason


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ("ip addr flush dev svc0", ["svc0", "198.51.100.9/24"]),
        ("ip addr flush dev svc0; ip link set svc0 down", []),
        ("ip link del svc0", []),
    ],
)
def test_repair_uses_the_former_interface_and_prefix_or_fails(
    machines, tmp_path, change, expected
):
    left, _ = machines
    left.run("sh", "-ec", f"{SECOND_LINK}; ip addr add 198.51.100.1/24 dev svc0")
    vip(left, tmp_path, ip="198.51.100.9").run("start")
    left.run("sh", "-ec", change)

    outcome = vip(left, tmp_path, REPAIR, ip="198.51.100.9").run("start")

    found = left.run("ip", "-o", "addr", "show", "to", "198.51.100.9").split()
    assert (outcome.code, found[1:4:2]) == (int(not expected), expected)


def test_repair_fails_if_routes_have_gone_with_the_address(machines, tmp_path):
    left, _ = machines
    left.run("sh", "-ec", SECOND_LINK)
    params = {"ip": "198.51.100.9/24", "nic": "svc0"}
    vip(left, tmp_path, **params).run("start")
    left.run("ip", "route", "add", "10.0.0.0/8", "via", "198.51.100.1")
    vip(left, tmp_path, **params).run("monitor", interval=10)
    left.run("ip", "addr", "del", params["ip"], "dev", "svc0")

    outcome = vip(left, tmp_path, REPAIR, **params).run("start")

    assert "routes through svc0 were removed" in outcome.reason


def test_repair_succeeds_if_a_route_resource_puts_the_routes_back(machines, tmp_path):
    left, _ = machines
    left.run("sh", "-ec", SECOND_LINK)
    params = {"ip": "198.51.100.9/24", "nic": "svc0"}
    routes = Resource(
        agent=AGENTS / "Route",
        directory=tmp_path,
        parameters={"routes": "default via 198.51.100.1; 10.0.0.0/8 via 198.51.100.1"},
        instance="routes",
        inside=left.inside,
    )
    vip(left, tmp_path, **params).run("start")
    assert routes.run("start").code == 0
    vip(left, tmp_path, **params).run("monitor", interval=10)
    left.run("ip", "addr", "del", params["ip"], "dev", "svc0")

    assert vip(left, tmp_path, REPAIR, **params).run("start").code == 0


def test_second_interface_on_the_network_is_no_conflict(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, _ = machines
    left.run("ip", "link", "add", "one", "type", "veth", "peer", "name", "two")
    for name in ("one", "two"):
        left.run("ip", "link", "set", name, "up")
    resource = vip(left, tmp_path, nic="one", ip="198.51.100.9/24")

    assert resource.run("start").reason == ""
    assert resource.run("monitor", interval=10, level=10).code == 0


def test_collision_check_wait_starts_after_the_holder_releases(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, right = machines
    right.run("ip", "addr", "add", f"{IPV4}/24", "dev", "eth0")
    waiting = vip(left, tmp_path, collision_check="wait")

    refused = waiting.run("start", timeout=2)
    with listening(right) as ear, ThreadPoolExecutor(1) as pool:
        starting = pool.submit(waiting.run, "start", timeout=60)
        ear.next_about(IPV4)  # The holder has answered.
        right.run("ip", "addr", "del", f"{IPV4}/24", "dev", "eth0")
        started = starting.result()

    assert (refused.code, started.code) == (1, 0)
    assert right.mac() in refused.reason
    assert f"{IPV4}/24" in left.addresses()


def test_monitor_repeats_the_announcement(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, right = machines
    resource = vip(left, tmp_path, announce_count="1", announce_refresh="1ms")
    resource.run("start")
    with listening(right) as ear:
        resource.run("monitor", interval=10)
        _, _, mac = ear.next_about(IPV4)

    assert mac == left.mac()


def test_interface_can_be_given_by_an_alternative_name(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, _ = machines
    name = "the-network-of-the-shop"
    left.run("ip", "link", "property", "add", "dev", "eth0", "altname", name)
    named = vip(left, tmp_path, nic=name)

    codes = [named.run(action).code for action in ("start", "monitor", "stop")]

    assert codes == [0, 0, 0]


def test_conflict_only_warns_by_default(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, right = machines
    right.run("ip", "addr", "add", f"{IPV4}/24", "dev", "eth0")

    outcome = vip(left, tmp_path).run("start")

    assert outcome.code == 0
    assert right.mac() in outcome.reason
    assert f"{IPV4}/24" in left.addresses()


def test_ipv6_address_is_usable_when_start_returns(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, right = machines
    resource = vip(left, tmp_path, ip="2001:0db8:0::0010")

    with listening(right) as ear:
        outcome = resource.run("start")
        _, kind, mac = ear.next_about(IPV6)

    assert outcome.code == 0
    assert "tentative" not in left.run("ip", "addr", "show", "dev", "eth0", "to", IPV6)
    assert (kind, mac) == ("override", left.mac())
    assert resource.run("monitor").code == 0
    assert [resource.run("stop").code for _ in range(2)] == [0, 0]
    assert resource.run("monitor").code == 7


def test_ipv6_conflict_fails_start_and_removes_the_address(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, right = machines
    right.run("ip", "addr", "add", f"{IPV6}/64", "dev", "eth0", "nodad")

    outcome = vip(left, tmp_path, ip=IPV6).run("start")

    assert outcome.code == 1
    assert "in use by another host" in outcome.reason
    assert f"{IPV6}/64" not in left.addresses()


def test_nodad_makes_an_ipv6_address_usable_immediately(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, _ = machines

    outcome = vip(left, tmp_path, ip=IPV6, nodad="yes").run("start")

    assert outcome.code == 0
    shown = left.run("ip", "-o", "addr", "show", "dev", "eth0", "to", IPV6).split()
    assert f"{IPV6}/64" in shown
    assert "nodad" in shown
    assert "tentative" not in shown


def test_missing_carrier_is_a_failure(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, right = machines
    resource = vip(left, tmp_path)
    resource.run("start")

    right.run("ip", "link", "set", "eth0", "down")
    monitored = resource.run("monitor", interval=10)
    tolerated = resource.having(link_required="no").run("monitor", interval=10)
    resource.run("stop")
    started = resource.run("start")

    assert (monitored.code, tolerated.code, started.code) == (1, 0, 1)
    assert "no carrier" in monitored.reason
    assert "no carrier" in resource.run("validate-all", level=10).reason


def test_address_on_another_interface_is_a_failure(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, _ = machines
    left.run("ip", "link", "add", "lan0", "type", "veth", "peer", "name", "lan1")
    left.run("ip", "addr", "add", f"{IPV4}/32", "dev", "lan0")
    resource = vip(left, tmp_path, nic="eth0")

    monitored, started = resource.run("monitor"), resource.run("start")

    assert (monitored.code, started.code) == (1, 1)
    assert "lan0" in monitored.reason
    assert "lan0" in started.reason


@pytest.mark.parametrize("nic", ["eth0", ""])
def test_copy_on_loopback_is_left_alone(machines, tmp_path, nic):
    """A real server of LVS direct routing has the address on `lo`."""
    left, _ = machines
    left.run("ip", "addr", "add", f"{IPV4}/32", "dev", "lo")
    resource = vip(left, tmp_path, nic=nic)

    actions = ("monitor", "stop", "start", "monitor", "stop", "monitor")
    codes = [resource.run(action).code for action in actions]

    assert codes == [7, 0, 0, 0, 0, 7]
    assert f"{IPV4}/32" in left.addresses("lo")


def test_monitor_leases_a_found_address_and_retries_after_refusal(machines, tmp_path):
    left, _ = machines
    left.run("ip", "addr", "add", f"{IPV4}/24", "dev", "eth0")
    path = tmp_path / "guard"
    resource = vip(left, tmp_path, extra={"CLUSTERD_GUARD": str(path)})

    with FakeGuard(path=path, machine=left, refusal="no lease yet") as guard:
        codes = [resource.run("monitor").code]
        guard.refusal = ""
        codes += [resource.run("monitor").code for _ in range(2)]

    assert codes == [0, 0, 0]
    assert guard.verbs() == ["hold", "hold"]
    assert shown(left, IPV4)["valid_life_time"] <= 60


def test_cluster_address_is_neither_started_nor_stopped(machines, tmp_path):
    left, _ = machines
    guard = tmp_path / "guard"
    ReservedAddresses(guard).write(["192.0.2.1"])
    resource = vip(left, tmp_path, {"CLUSTERD_GUARD": str(guard)}, ip="192.0.2.1")

    outcomes = [resource.run(action) for action in ("monitor", "start", "stop")]

    assert [each.code for each in outcomes] == [7, 6, 0]
    assert "for cluster traffic" in outcomes[1].reason
    assert "192.0.2.1/24" in left.addresses()


def test_secondary_addresses_survive_the_stop_of_the_primary(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, _ = machines
    left.run("ip", "addr", "del", "192.0.2.1/24", "dev", "eth0")
    resource = vip(left, tmp_path, prefix="24", nic="eth0")
    resource.run("start")
    left.run("ip", "addr", "add", "192.0.2.1/24", "dev", "eth0")

    assert resource.run("stop").code == 0

    assert "192.0.2.1/24" in left.addresses()
    assert f"{IPV4}/24" not in left.addresses()


def shown(where: Machine, ip: str) -> dict[str, object]:
    """Return what the kernel tells of an address on eth0."""
    (link,) = json.loads(where.run("ip", "-j", "addr", "show", "dev", "eth0"))
    return next(dict(each) for each in link["addr_info"] if each["local"] == ip)


def test_address_options_reach_the_kernel(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, _ = machines
    resource = vip(left, tmp_path, ip="198.51.100.9", prefix="24", nic="eth0").having(
        label="eth0:vip", scope="link", metric="77", preferred="no"
    )

    started = resource.run("start")
    found = shown(left, "198.51.100.9")
    route = left.run("ip", "route", "show", "198.51.100.0/24")
    resource.run("stop")
    resource.having(noprefixroute="yes").run("start")

    assert started.code == 0
    assert (found["label"], found["scope"], found["metric"]) == ("eth0:vip", "link", 77)
    assert found["deprecated"]
    assert "metric 77" in route
    assert not left.run("ip", "route", "show", "198.51.100.0/24")


@pytest.mark.parametrize(("ip", "host"), [(IPV4, "192.0.2.2"), (IPV6, "2001:db8::2")])
def test_announce_to_updates_a_host_that_ignores_gratuitous_arp(
    machines: tuple[Machine, Machine], tmp_path: Path, ip: str, host: str
) -> None:
    left, right = machines
    left.run("ip", "route", "add", "default", "via", host)
    resource = vip(left, tmp_path, ip=ip, nodad="yes", announce_count="1")

    resource.run("start")
    ignored = right.run("ip", "neigh", "show", ip)
    by_name = resource.having(announce_to=host).run("reload-agent")
    learnt = right.run("ip", "neigh", "show", ip)
    right.run("ip", "neigh", "flush", "all")
    resource.having(announce_to="gateway").run("reload-agent")

    assert by_name.code == 0
    assert left.mac() not in ignored
    assert left.mac() in learnt
    assert left.mac() in right.run("ip", "neigh", "show", ip)


@pytest.mark.parametrize("ip", [IPV4, IPV6])
def test_later_conflict_is_degraded_at_level_10(
    machines: tuple[Machine, Machine], tmp_path: Path, ip: str
) -> None:
    left, right = machines
    resource = vip(left, tmp_path, ip=ip, collision_wait="2s", announce_count="1")
    resource.run("start")
    alone = resource.run("monitor", interval=60, level=10)
    right.run("ip", "addr", "add", f"{ip}/32", "dev", "eth0", "nodad")

    codes = [resource.run("monitor", interval=10).code]
    outcome = resource.run("monitor", interval=60, level=10)

    assert (alone.code, codes, outcome.code) == (0, [0], 190)
    assert right.mac() in outcome.reason


def test_agent_probes_for_ipv6_conflicts_with_nodad(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, right = machines
    right.run("ip", "addr", "add", f"{IPV6}/64", "dev", "eth0", "nodad")
    resource = vip(left, tmp_path, ip=IPV6, nodad="yes", collision_wait="5s")

    outcome = resource.having(collision_check="fail").run("start")

    assert outcome.code == 1
    assert right.mac() in outcome.reason
    assert f"{IPV6}/64" not in left.addresses()


def test_optimistic_address_is_usable_during_dad(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, right = machines
    resource = vip(left, tmp_path, ip=IPV6, optimistic_dad="yes")
    bind = f"import socket; socket.create_server(('{IPV6}', 80), family=10)"

    started = resource.run("start")
    left.run("python3", "-c", bind)
    resource.run("stop")
    right.run("ip", "addr", "add", f"{IPV6}/64", "dev", "eth0", "nodad")
    actions = ["start", *["monitor"] * 1000]
    outcomes = (resource.run(action, interval=10) for action in actions)
    found = next(each for each in outcomes if each.code != 0)

    assert started.code == 0
    assert found.code == 1
    assert "DAD failed" in found.reason


def test_address_is_added_only_in_the_given_namespace(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, _ = machines
    with machine() as other:
        inside = f"/proc/{left.pid}/ns/net"
        resource = vip(other, tmp_path, netns=inside)
        gone = resource.having(netns="gone")

        codes = [resource.run(a).code for a in ("monitor", "start", "monitor")]
        held, here = left.addresses(), other.run("ip", "addr")
        codes += [resource.run(action).code for action in ("stop", "monitor")]
        missing = [gone.run(a).code for a in ("monitor", "stop", "start")]

    assert codes == [7, 0, 0, 0, 7]
    assert f"{IPV4}/24" in held
    assert IPV4 not in here
    assert missing == [7, 0, 2]


def test_removed_interface_means_stopped(tmp_path: Path) -> None:
    with machine() as alone:
        resource = vip(alone, tmp_path, nic="eth7")

        stopped, probed = resource.run("stop"), resource.run("monitor")
        started = resource.run("start")

    assert (stopped.code, probed.code, started.code) == (0, 7, 2)
    assert "eth7" in started.reason


@pytest.mark.parametrize(
    ("wrong", "says"),
    [
        pytest.param({"ip": ""}, "`ip` is required", id="missing"),
        pytest.param({"ip": "300.1.1.1"}, "IPv4 or IPv6", id="malformed"),
        pytest.param({"ip": f"{IPV4}/24", "prefix": "25"}, "is 25", id="two prefixes"),
        pytest.param({"ip": f"{IPV4}/x"}, "not a prefix length", id="bad prefix"),
        pytest.param({"prefix": "33"}, "too large", id="prefix beyond IPv4"),
        pytest.param({"prefix": "many"}, "whole number", id="not a number"),
        pytest.param({"nik": "eth0"}, "did you mean `nic`", id="misspelt"),
        pytest.param({"collision_check": "fial"}, "did you mean `fail`", id="choice"),
        pytest.param({"label": "x" * 16}, "label", id="long label"),
        pytest.param({"ip": IPV6, "scope": "link"}, "scope", id="scope of IPv6"),
        pytest.param({"announce_to": "router"}, "announce_to", id="a name"),
        pytest.param(
            {"announce_to": "::1"}, "not in the address family", id="other family"
        ),
    ],
)
def test_invalid_parameters_are_named_in_the_reason(
    wrong: dict[str, str], says: str, tmp_path: Path
) -> None:
    resource = Resource(
        agent=AGENTS / "VIP", directory=tmp_path, parameters={"ip": IPV4, **wrong}
    )

    outcomes = [resource.run(action) for action in ("start", "validate-all")]

    assert [outcome.code for outcome in outcomes] == [6, 6]
    assert all(says in outcome.reason for outcome in outcomes)


def test_guard_adds_the_address_with_a_lifetime(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, right = machines
    path = tmp_path / "guard"
    resource = vip(left, tmp_path, extra={"CLUSTERD_GUARD": str(path)})

    with FakeGuard(path=path, machine=left) as guard, listening(right) as ear:
        started = resource.run("start")
        heard = ear.next_about(IPV4)
        shown = left.run("ip", "addr", "show", "dev", "eth0", "to", IPV4)
        monitored = resource.run("monitor")
        again = resource.run("start")
        stopped = [resource.run("stop").code for _ in range(2)]

    assert (started.code, monitored.code, again.code) == (0, 0, 0)
    assert stopped == [0, 0]
    assert "valid_lft 60sec" in shown
    assert heard[2] == left.mac()
    assert guard.verbs() == ["hold", "hold", "release", "release"]
    assert guard.requests[0] == {
        "verb": "hold",
        "resource": "r1",
        "address": IPV4,
        "prefix": 24,
        "nic": "eth0",
        "label": "",
    }
    assert f"{IPV4}/24" not in left.addresses()


def test_secondary_addresses_survive_lease_expiry(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, _ = machines
    left.run("ip", "addr", "del", "192.0.2.1/24", "dev", "eth0")
    path = tmp_path / "guard"
    resource = vip(
        left, tmp_path, {"CLUSTERD_GUARD": str(path)}, prefix="24", nic="eth0"
    )

    with FakeGuard(path=path, machine=left):
        resource.run("start")
    left.run("ip", "addr", "add", "192.0.2.1/24", "dev", "eth0")
    left.run("ip", "addr", "del", f"{IPV4}/24", "dev", "eth0")

    assert "192.0.2.1/24" in left.addresses()


def test_guard_refusal_fails_start_with_its_reason(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, _ = machines
    path = tmp_path / "guard"
    resource = vip(left, tmp_path, extra={"CLUSTERD_GUARD": str(path)})

    with FakeGuard(path=path, machine=left, refusal="the lease ran out"):
        outcome = resource.run("start")

    assert outcome.code == 1
    assert "the lease ran out" in outcome.reason
    assert f"{IPV4}/24" not in left.addresses()


def test_missing_guard_fails_start_but_not_stop_of_an_absent_address(
    machines: tuple[Machine, Machine], tmp_path: Path
) -> None:
    left, _ = machines
    path = tmp_path / "nobody"
    resource = vip(left, tmp_path, extra={"CLUSTERD_GUARD": str(path)})

    started, stopped = resource.run("start"), resource.run("stop")

    assert (started.code, stopped.code) == (1, 0)
    assert "does not respond" in started.reason


SELF_CONNECTION = """
import socket, sys
server = socket.create_server(("::", 80), family=socket.AF_INET6, dualstack_ipv6=True)
clients = [socket.create_connection((ip, 80), timeout=20) for ip in sys.argv[1:]]
print(clients[0].getsockname()[0], flush=True)
try:
    clients[0].recv(1)
except ConnectionError:
    clients[1].send(b"the node's own connection is not affected")
    print("aborted")
"""


@pytest.mark.parametrize("ip", [f"{IPV4}/32", f"{IPV6}/64"])
@pytest.mark.parametrize("has_expired", [False, True])
def test_local_client_does_not_hang_after_the_address_has_gone(
    machines: tuple[Machine, Machine], tmp_path: Path, ip: str, *, has_expired: bool
) -> None:
    left, _ = machines
    resource = vip(left, tmp_path, ip=ip, nodad="yes", announce_count="0")
    bare = ip.partition("/")[0]
    assert resource.run("start").code == 0
    command = [*left.inside, sys.executable, "-c", SELF_CONNECTION, bare, "192.0.2.1"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as client:
        assert client.stdout is not None
        assert client.stdout.readline() == f"{bare}\n"

        if has_expired:
            left.run("ip", "address", "del", ip, "dev", "eth0")
            assert resource.run("monitor").code == 7
        else:
            assert resource.run("stop").code == 0

        assert client.stdout.readline() == "aborted\n"


EARLY_CONNECTION = """
import select, socket, sys
server = socket.create_server(("::", 80), family=socket.AF_INET6, dualstack_ipv6=True)
client = socket.socket(socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET)
client.setblocking(False)
client.connect_ex((sys.argv[1], 80))
print("connecting", flush=True)
select.select([], [client], [], 15)
client.getpeername()
"""


@pytest.mark.parametrize(("ip", "table"), [(IPV4, ""), (IPV6, ""), (IPV6, "700")])
def test_local_client_that_connects_before_the_start_succeeds(
    machines: tuple[Machine, Machine], tmp_path: Path, ip: str, table: str
) -> None:
    left, _ = machines
    if table:
        left.run("ip", "-6", "route", "add", f"{ip}/64", "dev", "eth0", "table", table)
        left.run("ip", "-6", "rule", "add", "preference", "100", "lookup", table)
    # Resolution must outlast a slow start.
    settings = [f"net.ipv{n}.neigh.eth0.mcast_solicit=30" for n in (4, 6)]
    left.run("sysctl", "-w", *settings)
    # The end of DAD would invalidate the client's cached route by itself.
    link_local = ("ip", "-6", "address", "show", "eth0", "scope", "link", "-tentative")
    wait_until("the link-local address", lambda: left.run(*link_local), timeout=30.0)
    show_routes = ("ip", "-6", "route", "show", "table", table or "main")
    routes = left.run(*show_routes)
    command = [*left.inside, sys.executable, "-c", EARLY_CONNECTION, ip]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as client:
        assert client.stdout is not None
        assert client.stdout.readline() == "connecting\n"

        started = vip(left, tmp_path, ip=ip, nodad="yes", announce_count="0").run(
            "start"
        )

        assert started.code == 0
        assert client.wait() == 0
    assert left.run(*show_routes) == routes
