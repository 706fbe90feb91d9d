"""Bundles and their implicit resources."""

from clusterd.model.score import INFINITY
from clusterd.policy.unpack.parameters import parameters
from clusterd.policy.world.enums import ProbeMode
from clusterd.policy.world.world import World
from tests.unit.policy.unpack.builders import ids, node, primitive, scores, unpacked

_NETWORK = '<network ip-range-start="192.168.122.131" host-netmask="24"/>'
_DOCKER = '<docker image="web" replicas="2"/>'


def _bundle(
    engine: str = _DOCKER, network: str = _NETWORK, inside: str = "", *, first: str = ""
) -> World:
    return unpacked(f'{first}<bundle id="b">{engine}{network}{inside}</bundle>')


def test_replica_has_container_address_and_connection() -> None:
    """INP-72."""
    w = _bundle(inside=primitive("r"))

    assert ids(w.by_id["b"].children) == [
        "b-docker-0",
        "b-ip-192.168.122.131",
        "b-0",
        "b-docker-1",
        "b-ip-192.168.122.132",
        "b-1",
        "b-clone",
    ]
    assert w.by_id["b-0"].launcher is w.by_id["b-docker-0"]


def test_addresses_wrap_to_next_network_after_253() -> None:
    """INP-72."""
    w = _bundle(network='<network ip-range-start="10.0.0.253"/>')

    assert [each.address for each in w.by_id["b"].replicas] == [
        "10.0.0.253",
        "10.0.1.1",
    ]


def test_container_parameters_match_pacemaker() -> None:
    """INP-74: checked against digests that real clusters recorded."""
    w = _bundle(inside=primitive("r"))

    assert parameters(w, w.by_id["b-docker-0"], None) == {
        "image": "web",
        "allow_pull": "true",
        "force_kill": "false",
        "reuse": "false",
        "run_opts": " --restart=no -h b-0 -e PCMK_stderr=1 -e PCMK_remote_port=3121"
        " -v /etc/pacemaker/authkey:/etc/pacemaker/authkey"
        " -v /var/log/pacemaker/bundles/b-0:/var/log"
        " -p 192.168.122.131:3121:3121"
        "  --add-host=b-0:192.168.122.131 --add-host=b-1:192.168.122.132",
        "mount_points": "/var/log/pacemaker/bundles/b-0",
        "monitor_cmd": "/bin/true",
        "run_cmd": "/usr/sbin/pacemaker-remoted",
    }


def test_run_options_end_in_space_without_addresses() -> None:
    """INP-74."""
    w = _bundle('<podman image="web" network="host"/>', "")

    run_opts = parameters(w, w.by_id["b-podman-0"], None)["run_opts"]
    assert run_opts == " -e PCMK_stderr=1 --net=host -e PCMK_remote_port=3121 "


def test_address_resource_gets_host_netmask() -> None:
    """INP-74."""
    w = _bundle()

    assert parameters(w, w.by_id["b-ip-192.168.122.131"], None) == {
        "ip": "192.168.122.131",
        "cidr_netmask": "24",
    }


def test_bundle_node_is_reserved_for_its_instance() -> None:
    """INP-73."""
    w = _bundle(inside=primitive("r"))

    inside = w.by_id["r:1"]
    assert scores(w, "r:1") == {"b-1": 500}
    assert inside.table.mode(node(w, "b-1")) is ProbeMode.EXCLUSIVE
    assert node(w, "b-1").score == -INFINITY
    assert scores(w, "b-clone") == {
        "n1": 0,
        "n2": 0,
        "b-0": -INFINITY,
        "b-1": -INFINITY,
    }
    assert scores(w, "b-0") == {"n1": 0, "n2": 0}


def test_earlier_resources_are_banned_from_configured_bundle_node() -> None:
    """INP-73."""
    w = unpacked(
        primitive("early")
        + f'<bundle id="b">{_DOCKER}{_NETWORK}{primitive("r")}</bundle>',
        nodes='<node id="1" uname="n1"/><node id="b-0" uname="b-0" type="remote"/>',
    )

    early = w.by_id["early"].table
    assert scores(w, "early") == {"n1": 0, "b-0": -INFINITY}
    assert early.mode(node(w, "b-0")) is ProbeMode.NEVER
    assert scores(w, "b-docker-0") == {"n1": 0, "b-0": 0}


def test_promoted_max_makes_promotable_clone() -> None:
    """INP-71."""
    w = _bundle('<docker image="web" promoted-max="3"/>', inside=primitive("r"))

    clone = w.by_id["b-master"]
    assert clone.promotable
    assert (clone.clone_max, clone.promoted_max) == (3, 3)


def test_bundled_primitive_needs_address_or_control_port() -> None:
    """INP-71."""
    w = _bundle(network="", inside=primitive("r"))

    assert w.resources == []
    assert "ip-range-start or control-port" in w.notices[0]


def test_control_port_forces_one_replica_per_host() -> None:
    """INP-71."""
    engine = '<docker image="web" replicas="4" replicas-per-host="2"/>'
    w = _bundle(engine, '<network control-port="9999"/>', primitive("r"))

    assert w.by_id["b"].clone_node_max == 1
    assert parameters(w, w.by_id["b-0"], None) == {"addr": "#uname", "port": "9999"}


def test_container_gets_utilization_of_bundled_primitive() -> None:
    """PLC-147."""
    use = '<utilization id="u"><nvpair id="v" name="cpu" value="2"/></utilization>'
    w = _bundle(inside=primitive("r", use))

    assert w.by_id["b-docker-0"].utilization == {"cpu": 2}
    assert w.by_id["r:0"].utilization == {}
