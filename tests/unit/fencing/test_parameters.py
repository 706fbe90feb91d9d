"""Parsing of fence device parameters and agent metadata."""

import pytest

from clusterd.fencing.device import Delay, Device, HostCheck
from clusterd.fencing.parameters import DeviceParameterError, read_device
from clusterd.fencing.traits import AgentTraits, traits_of
from clusterd.model.agent import AgentMetadata, AgentName, OperationAdvice, Parameter
from clusterd.model.fencing import FenceAction
from clusterd.model.names import ResourceName

IPMI = AgentName("fence", "", "fence_ipmilan")


def _read(traits: AgentTraits | None = None, /, **params: str) -> Device:
    known = traits if traits is not None else AgentTraits()
    return read_device(ResourceName("ipmi"), "fence_ipmilan", params, known)


def test_pacemaker_parameters_are_parsed() -> None:
    device = _read(
        ip="192.0.2.1",
        pcmk_host_map="node1:1;node2:2",
        pcmk_delay_base="5s",
        pcmk_delay_max="1m",
        pcmk_reboot_action="OFF",
        pcmk_off_timeout="90",
        pcmk_off_retries="4",
        pcmk_status_timeout="500ms",
        pcmk_action_limit="1",
    )

    assert device.params == {"ip": "192.0.2.1"}
    assert device.host_map == {"node1": "1", "node2": "2"}
    assert device.delay == Delay(base=5.0, maximum=60.0)
    assert device.action_overrides == {FenceAction.REBOOT: "off"}
    assert device.timeouts == {FenceAction.OFF: 90.0, FenceAction.STATUS: 0.5}
    assert device.tries == {FenceAction.OFF: 4}


def test_delay_base_may_be_per_node() -> None:
    device = _read(pcmk_delay_base="Node1:5s;node2:0")

    assert device.delay == Delay(per_node={"node1": 5.0, "node2": 0.0})


@pytest.mark.parametrize(
    ("params", "actions", "check"),
    [
        ({"pcmk_host_list": "node1"}, {"off", "list"}, HostCheck.STATIC_LIST),
        ({"pcmk_host_map": "node1:1"}, {"off", "list"}, HostCheck.STATIC_LIST),
        ({}, {"off", "list", "status"}, HostCheck.DYNAMIC_LIST),
        ({}, {"off", "status"}, HostCheck.STATUS),
        ({}, {"off"}, HostCheck.NONE),
        (
            {"pcmk_host_list": "node1", "pcmk_host_check": "none"},
            {"off"},
            HostCheck.NONE,
        ),
    ],
)
def test_host_check_defaults_from_parameters_and_actions(
    params: dict[str, str], actions: set[str], check: HostCheck
) -> None:
    device = _read(AgentTraits(actions=frozenset(actions)), **params)

    assert device.check is check
    assert device.check_is_configured == ("pcmk_host_check" in params)


@pytest.mark.parametrize(
    ("params", "message"),
    [
        ({"pcmk_hots_map": "x"}, "did you mean `pcmk_host_map`"),
        ({"pcmk_cycle_action": "x"}, "`pcmk_cycle_action`: unknown parameter"),
        ({"pcmk_host_check": "dynamic"}, "static-list, dynamic-list, status, none"),
        ({"pcmk_host_map": "node1"}, "entry `node1` does not have the form NODE:PORT"),
        ({"pcmk_delay_base": "soon"}, "`pcmk_delay_base`: `soon` is not a duration"),
        ({"pcmk_delay_base": "node1:"}, "5s, or NODE:5s;NODE:0"),
        ({"pcmk_off_timeout": "-1"}, "for example 30s"),
        ({"pcmk_off_retries": "many"}, "use a number of attempts"),
    ],
)
def test_invalid_parameter_is_refused_with_a_hint(
    params: dict[str, str], message: str
) -> None:
    with pytest.raises(DeviceParameterError, match=message) as caught:
        _read(**params)

    assert str(caught.value).startswith("fence device `ipmi`: `pcmk_")


def test_host_argument_defaults_from_the_agent() -> None:
    assert _read(AgentTraits(host_argument="port")).host_argument == "port"
    assert _read(pcmk_host_argument="uuid").host_argument == "uuid"
    assert _read(pcmk_host_argument="none").host_argument is None


def test_provides_unfencing_enables_unfencing() -> None:
    device = read_device(
        ResourceName("disk"), "fence_scsi", {}, provides="unfencing", priority=3
    )

    assert device.unfences
    assert device.priority == 3


def test_metadata_gives_actions_and_host_argument() -> None:
    metadata = AgentMetadata(
        name=IPMI,
        parameters=(Parameter(name="port"), Parameter(name="ip")),
        operations=tuple(
            OperationAdvice(name=each, timeout=0.0, automatic=each == "enable")
            for each in ("enable", "disable", "Status")
        ),
    )

    traits = traits_of(metadata)

    assert traits.actions == {"on", "off", "status"}
    assert traits.host_argument == "port"
    assert traits.unfences
