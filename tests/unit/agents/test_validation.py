"""Parameters against metadata."""

import pytest

from clusterd.agents.validation import validate_parameters
from clusterd.model.agent import AgentMetadata, AgentName, Parameter

VIP = AgentMetadata(
    name=AgentName("ocf", "heartbeat", "IPaddr"),
    parameters=(
        Parameter(name="ip", required=True),
        Parameter(name="arp_count", kind="integer", default="5"),
        Parameter(name="announce", kind="boolean", default="true"),
        Parameter(name="pin", kind="integer", private=True),
    ),
)


def texts(**params: str) -> list[str]:
    """Return what is wrong with these parameters."""
    return [each.text for each in validate_parameters(VIP, params)]


def test_all_mistakes_are_told_at_once_with_the_nearest_name() -> None:
    """Mending one after the other is a waste of a person's time."""
    assert texts(ipp="1", announce="perhaps") == [
        'parameter "ipp" unknown (did you mean "ip"?)',
        '"ip" is required',
        'parameter "announce" is true or false, not "perhaps"',
    ]


def test_good_parameters_have_no_mistakes() -> None:
    """Also those that the cluster understands, not the agent."""
    assert texts(ip="10.0.0.9", arp_count="-3", announce="No", trace_ra="1") == []


def test_an_empty_value_is_none_for_what_is_required() -> None:
    """A template that was not filled in."""
    assert texts(ip="") == ['"ip" is required, and it is empty']


@pytest.mark.parametrize("value", ["12x", "", "1.5"])
def test_a_number_is_a_number(value: str) -> None:
    """Agents would take a part of it, or nothing."""
    assert len(texts(ip="1", arp_count=value)) == 1


def test_a_secret_is_not_repeated() -> None:
    """The message may end up in a log."""
    assert texts(ip="1", pin="hunter2") == [
        'parameter "pin" is an integer, not that value'
    ]
