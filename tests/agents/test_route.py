"""The Route agent, in a network namespace."""

from dataclasses import replace

import pytest

from tests.agents.namespaces import two_machines
from tests.agents.runner import AGENTS, Resource

pytestmark = [pytest.mark.lab, pytest.mark.light, pytest.mark.variation_except_first]

FORMS = [
    "default via 192.0.2.2",
    "10.1.0.0/16 via 192.0.2.2 dev eth0 src 192.0.2.1 metric 7 mtu 1400 advmss 1300",
    "10.1.0.0/16 via 192.0.2.2 table 1000",
    "10.2.0.0/16 via 10.3.0.1",
    "10.3.0.1 dev eth0",
    "10.4.0.0/16 via 198.51.100.1 dev eth0 onlink",
    "10.5.0.0/16 nexthop via 192.0.2.2 weight 3 nexthop via 192.0.2.3 dev eth0",
    "blackhole 10.6.0.0/16",
    "unreachable default table default",
    "local 10.7.0.0/16 dev lo",
    "default via fe80::2 dev eth0",
    "fd01::/64 via 2001:db8::2 src 2001:db8::1 metric 7 table 7",
    "fd02::/64 nexthop via 2001:db8::2 weight 3 nexthop via 2001:db8::3",
    "fd03::/64 dev eth0",
    "prohibit fd04::/64",
]


@pytest.fixture
def host():
    with two_machines() as (left, _):
        yield left


def resource(host, directory, routes, **more):
    return Resource(
        agent=AGENTS / "Route",
        directory=directory,
        parameters={"routes": routes, **more},
        inside=host.inside,
    )


def table(host):
    """Return all routes but the kernel's own."""
    shown = "".join(
        host.run("ip", "-o", e, "route", "show", "table", "all") for e in ("-4", "-6")
    )
    return [each for each in shown.splitlines() if "proto kernel" not in each]


def monitor(routes):
    return routes.run("monitor", interval=10)


def test_routes_are_those_that_ip_adds_and_the_stop_leaves_none(host, tmp_path):
    routes = resource(host, tmp_path, "; ".join(FORMS))

    codes = [routes.run(e).code for e in ("monitor", "start", "start", "monitor")]
    added = table(host)
    codes += [routes.run(each).code for each in ("stop", "stop", "monitor")]

    assert (codes, table(host)) == ([7, 0, 0, 0, 0, 0, 7], [])
    for each in sorted(FORMS, key=lambda each: "via" in each):
        family = "-6" if ":" in each else "-4"
        host.run("ip", family, "route", "add", "proto", "77", *each.split())
    assert added == table(host)


@pytest.mark.parametrize(
    ("route", "damage"),
    [
        (FORMS[0], "ip route replace default via 192.0.2.3 metric 0"),
        (FORMS[1], "ip route change 10.1.0.0/16 via 192.0.2.2 metric 7 proto 77"),
        (
            FORMS[7],
            "ip route del 10.6.0.0/16; ip route add prohibit 10.6.0.0/16 metric 1",
        ),
        (
            FORMS[11],
            "ip address del 2001:db8::1/64 dev eth0;"
            " ip address add 2001:db8::1/64 dev eth0 nodad",
        ),
        (FORMS[12], "ip route del fd02::/64 via 2001:db8::3"),
    ],
)
def test_monitor_notices_a_change_and_start_puts_the_route_back(
    host, tmp_path, route, damage
):
    routes = resource(host, tmp_path, route)
    routes.run("start")
    before = table(host)
    host.run("sh", "-ec", damage)

    codes = [monitor(routes).code, routes.run("start").code, monitor(routes).code]

    assert codes == [1, 0, 0]
    assert [each for each in table(host) if "proto 77" in each] == before


def test_routes_of_the_host_stay(host, tmp_path):
    own = [
        "default via 192.0.2.2",
        "fd01::/64 via 2001:db8::2",
        "fd02::/64 via 2001:db8::3",
    ]
    for each in own:
        host.run("ip", "route", "add", *each.split())
    before = table(host)
    routes = resource(host, tmp_path, "; ".join(own).replace("::3", "::2"))

    codes = [routes.run(each).code for each in ("monitor", "start", "monitor", "stop")]

    assert (codes, table(host)) == ([7, 0, 0, 0], before)


def test_shared_route_goes_with_the_last_resource(host, tmp_path):
    first = resource(host, tmp_path, "default via 192.0.2.2")
    second = replace(
        first.having(routes="0.0.0.0/0 via 192.0.2.2 dev eth0"), instance="r2"
    )
    first.run("start")

    codes = [
        second.run("monitor").code,
        second.run("start").code,
        first.run("stop").code,
    ]
    shared = table(host)
    second.run("stop")

    assert (codes, len(shared), table(host)) == ([7, 0, 0], 1, [])


def test_route_that_cannot_be_added_fails_the_start_but_not_the_stop(host, tmp_path):
    routes = resource(host, tmp_path, "default dev eth0 table nowhere; ::/0 dev eth9")

    started = routes.run("start")

    assert started.code == 1
    assert "`nowhere` is not a valid number, nor a name" in started.reason
    assert routes.run("stop").code == 0


def test_ignored_error_is_reported_until_a_monitor_can_add_the_route(host, tmp_path):
    text = "10.0.0.0/8 via 198.51.100.1; blackhole 10.6.0.0/16"
    routes = resource(host, tmp_path, text, ignore_errors="true")

    assert routes.run("start").code == 0
    degraded = monitor(routes)
    assert (degraded.code, len(table(host))) == (190, 1)
    assert "cannot add route `10.0.0.0/8 via 198.51.100.1`" in degraded.reason

    host.run("ip", "address", "add", "198.51.100.9/24", "dev", "eth0")
    assert (monitor(routes).code, len(table(host))) == (0, 2)

    host.run("ip", "route", "del", "10.0.0.0/8")
    assert monitor(routes).code == 1  # The node repairs it.


def test_table_can_have_a_name_from_iproute2(host, tmp_path):
    (tmp_path / "etc/rt_tables.d").mkdir(parents=True)
    (tmp_path / "etc/rt_tables.d/isp.conf").write_text("# Uplinks\n0x64\tisp # A\n")
    bind = f'mount --bind {tmp_path}/etc /etc/iproute2 && exec "$@"'
    inside = (*host.inside, "unshare", "--mount", "sh", "-c", bind, "sh")
    routes = replace(
        resource(host, tmp_path, "default dev eth0 table isp"), inside=inside
    )

    assert routes.run("start").code == 0
    assert "table 100" in table(host)[0]
