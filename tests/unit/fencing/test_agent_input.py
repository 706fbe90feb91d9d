"""What an agent reads on its standard input."""

import pytest

from clusterd.fencing.agent_input import InstructionError, build_instruction, encode
from clusterd.fencing.device import Device
from clusterd.model.fencing import FenceAction
from tests.unit.fencing.site import node, switch


def _lines(device: Device, action: FenceAction = FenceAction.OFF) -> str:
    return encode(build_instruction(device, action, node(1))).decode()


def test_action_name_and_port_come_first_then_the_parameters() -> None:
    """FENCE.md 1."""
    told = _lines(switch("a", params={"ip": "192.0.2.1"}, host_map={"node1": "7"}))

    assert told == "action=off\nnodename=node1\nplug=7\nip=192.0.2.1\n"


def test_without_a_map_the_port_is_the_name() -> None:
    """Hypervisors know their machines by name."""
    assert "plug=node1\n" in _lines(switch("a"))


def test_the_argument_can_be_another_or_none() -> None:
    """pcmk_host_argument."""
    assert "port=node1\n" in _lines(switch("a", host_argument="port"))
    assert _lines(switch("a", host_argument=None)) == "action=off\nnodename=node1\n"


def test_a_fixed_port_is_left_alone_unless_it_is_dynamic() -> None:
    """The user's own value counts."""
    assert "plug=3\n" in _lines(switch("a", params={"plug": "3"}))
    assert "plug=node1\n" in _lines(switch("a", params={"plug": "dynamic"}))


def test_the_clusters_own_parameters_stay_here() -> None:
    """A configured `action` is ignored as well."""
    told = _lines(
        switch(
            "a",
            params={"pcmk_host_list": "node1", "action": "on", "provides": "unfencing"},
            host_argument=None,
        )
    )

    assert told == "action=off\nnodename=node1\n"


def test_another_word_may_be_sent() -> None:
    """pcmk_reboot_action=cycle."""
    assert _lines(
        switch("a", action_overrides={FenceAction.REBOOT: "cycle"}), FenceAction.REBOOT
    ).startswith("action=cycle\n")


def test_a_question_about_nobody_names_nobody() -> None:
    """`list` and `monitor`."""
    assert (
        encode(build_instruction(switch("a"), FenceAction.LIST, None))
        == b"action=list\n"
    )


def test_no_representation_shows_a_secret() -> None:
    """Effects are logged, and shown when a test fails."""
    told = build_instruction(
        switch("a", params={"password": "hunter2", "ip": "192.0.2.1"}),
        FenceAction.OFF,
        node(1),
    )

    assert "hunter2" not in repr(told)
    assert "password=***" in repr(told)
    assert "ip=192.0.2.1" in repr(told)


def test_short_values_are_not_struck_out_of_output() -> None:
    """Else the `1` of an option would blank every digit of a message."""
    told = build_instruction(
        switch("a", params={"password": "hunter2", "power_wait": "1"}),
        FenceAction.OFF,
        node(1),
    )

    assert told.secrets() == {"hunter2"}


@pytest.mark.parametrize("value", ["x\naction=on", "x\r", "x\0"])
def test_a_line_break_in_a_value_is_refused_without_showing_it(value: str) -> None:
    """It would smuggle in another option."""
    with pytest.raises(InstructionError, match="`password` holds a line break") as it:
        _lines(switch("a", params={"password": value}))

    assert value not in str(it.value)
