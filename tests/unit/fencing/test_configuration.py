"""Extraction of the fencing configuration."""

from clusterd.fencing.configuration import read_fencing_config
from clusterd.fencing.settings import Settings
from clusterd.fencing.traits import AgentTraits
from clusterd.model.agent import AgentName
from clusterd.model.configuration import (
    Configuration,
    FencingLevel,
    NodeSettings,
    Properties,
)
from clusterd.model.names import ResourceName
from clusterd.model.resource import Meta, Primitive, Role
from tests.unit.fencing.site import node

IPMI = AgentName("fence", "", "fence_ipmilan")
NODES = frozenset({node(1), node(2)})


def _device(name: str, *, meta: Meta | None = None, **params: str) -> Primitive:
    return Primitive(
        name=ResourceName(name),
        agent=IPMI,
        params=params,
        meta=meta if meta is not None else Meta(),
    )


def test_devices_levels_and_settings_are_read() -> None:
    configuration = Configuration(
        resources=(
            _device("ipmi", pcmk_host_list="node1"),
            Primitive(
                name=ResourceName("vip"), agent=AgentName("ocf", "clusterd", "VIP")
            ),
        ),
        nodes=(NodeSettings(name=node(1), attributes={"rack": "r1"}),),
        fencing_levels=(
            FencingLevel(level=1, devices=(ResourceName("ipmi"),), node=node(1)),
        ),
        properties=Properties(fencing_timeout=90.0),
    )

    wanted = read_fencing_config(
        configuration, {IPMI: AgentTraits(host_argument="port")}, nodes=NODES
    )

    configure = wanted.configure
    assert [each.name for each in configure.devices] == ["ipmi"]
    assert configure.devices[0].host_argument == "port"
    assert configure.topology.attributes == {node(1): {"rack": "r1"}}
    assert len(configure.topology.levels_of(node(1))) == 1
    assert configure.settings == Settings(timeout=90.0)
    assert configure.nodes == NODES
    assert wanted.errors == ()


def test_invalid_device_or_level_is_skipped_with_an_error() -> None:
    configuration = Configuration(
        resources=(
            _device("bad", pcmk_off_timeout="soon"),
            _device("good", pcmk_host_list="node1"),
        ),
        fencing_levels=(FencingLevel(level=1, devices=(ResourceName("good"),)),),
    )

    wanted = read_fencing_config(configuration, {}, nodes=NODES)

    assert [each.name for each in wanted.configure.devices] == ["good"]
    assert len(wanted.errors) == 2
    assert "pcmk_off_timeout" in wanted.errors[0]


def test_stopped_device_is_disabled() -> None:
    stopped = _device("ipmi", meta=Meta(target_role=Role.STOPPED))

    wanted = read_fencing_config(Configuration(resources=(stopped,)), {}, nodes=NODES)

    assert wanted.configure.devices == ()


def test_priority_delay_applies_only_to_two_nodes() -> None:
    configuration = Configuration(properties=Properties(priority_fencing_delay=15.0))

    two = read_fencing_config(configuration, {}, nodes=NODES, is_pair=True)
    three = read_fencing_config(configuration, {}, nodes=NODES | {node(3)})

    assert two.configure.settings.priority_delay == 15.0
    assert three.configure.settings.priority_delay == 0.0
