"""The lines passed to a fence agent on standard input."""

import pytest

from clusterd.fencing.agent_input import InstructionError, build_instruction, encode
from clusterd.fencing.device import Device
from clusterd.model.fencing import FenceAction
from tests.unit.fencing.site import node, switch


def _lines(device: Device, action: FenceAction = FenceAction.OFF) -> str:
    return encode(build_instruction(device, action, node(1))).decode()


def test_action_node_and_port_precede_the_parameters() -> None:
    told = _lines(switch("a", params={"ip": "192.0.2.1"}, host_map={"node1": "7"}))

    assert told == "action=off\nnodename=node1\nplug=7\nip=192.0.2.1\n"


def test_port_defaults_to_the_node_name() -> None:
    assert "plug=node1\n" in _lines(switch("a"))


def test_host_argument_can_be_renamed_or_omitted() -> None:
    assert "port=node1\n" in _lines(switch("a", host_argument="port"))
    assert _lines(switch("a", host_argument=None)) == "action=off\nnodename=node1\n"


def test_configured_port_is_kept_unless_dynamic() -> None:
    assert "plug=3\n" in _lines(switch("a", params={"plug": "3"}))
    assert "plug=node1\n" in _lines(switch("a", params={"plug": "dynamic"}))


def test_cluster_parameters_are_not_passed() -> None:
    told = _lines(
        switch(
            "a",
            params={"pcmk_host_list": "node1", "action": "on", "provides": "unfencing"},
            host_argument=None,
        )
    )

    assert told == "action=off\nnodename=node1\n"


def test_action_override_is_sent() -> None:
    assert _lines(
        switch("a", action_overrides={FenceAction.REBOOT: "cycle"}), FenceAction.REBOOT
    ).startswith("action=cycle\n")


def test_list_has_no_target() -> None:
    assert (
        encode(build_instruction(switch("a"), FenceAction.LIST, None))
        == b"action=list\n"
    )


def test_repr_hides_secrets() -> None:
    told = build_instruction(
        switch("a", params={"password": "hunter2", "ip": "192.0.2.1"}),
        FenceAction.OFF,
        node(1),
    )

    assert "hunter2" not in repr(told)
    assert "password=***" in repr(told)
    assert "ip=192.0.2.1" in repr(told)


def test_short_values_are_not_treated_as_secrets() -> None:
    told = build_instruction(
        switch("a", params={"password": "hunter2", "power_wait": "1"}),
        FenceAction.OFF,
        node(1),
    )

    assert told.secrets() == {"hunter2"}


@pytest.mark.parametrize("value", ["x\naction=on", "x\r", "x\0"])
def test_line_break_is_refused_without_showing_the_value(value: str) -> None:
    with pytest.raises(
        InstructionError, match="`password` contains a line break"
    ) as it:
        _lines(switch("a", params={"password": value}))

    assert value not in str(it.value)
