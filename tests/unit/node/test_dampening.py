"""Attributes that have to rest before the cluster hears of them."""

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.names import NodeName
from clusterd.node.dampening import Dampening
from clusterd.state.command import SetAttributes
from clusterd.state.replicated import Replicated

N1 = NodeName("n1")
STATE = Replicated()


def said(value: str | None, dampen: float | None = None) -> SetAttributes:
    """Return what an agent says of its connection."""
    change = AttributeChange(
        node=N1, name="pingd", kind=AttributeKind.TRANSIENT, value=value
    )
    return SetAttributes(changes=(change,), dampen=dampen, agent="ping")


def values(commands: list[SetAttributes]) -> list[str | None]:
    """Return what comes into the log."""
    return [each.value for command in commands for each in command.changes]


def test_without_a_delay_it_is_told_at_once() -> None:
    """Most agents ask for none."""
    dampening = Dampening()

    assert dampening.submit(said("100"), STATE, 0.0) == said("100")
    assert dampening.deadline() is None


def test_a_value_has_to_rest_as_long_as_was_asked() -> None:
    """Then it is told once, in the name of the agent."""
    dampening = Dampening()

    assert dampening.submit(said("100", 5.0), STATE, 1.0) is None

    assert dampening.deadline() == 6.0
    assert dampening.pop_due(5.9) == []
    (told,) = dampening.pop_due(6.0)
    assert values([told]) == ["100"]
    assert told.agent == "ping"
    assert dampening.deadline() is None


def test_another_value_begins_the_rest_anew() -> None:
    """A link that flaps is heard of once, when it has made up its mind."""
    dampening = Dampening()
    dampening.submit(said("0", 5.0), STATE, 0.0)
    dampening.submit(said("100", 5.0), STATE, 4.0)

    assert dampening.pop_due(5.0) == []
    assert values(dampening.pop_due(9.0)) == ["100"]


def test_the_same_value_does_not_begin_the_rest_anew() -> None:
    """Else a monitor every 3 s would put off a delay of 5 s for ever."""
    dampening = Dampening()
    dampening.submit(said("0", 5.0), STATE, 0.0)
    dampening.submit(said("0", 5.0), STATE, 3.0)

    assert values(dampening.pop_due(5.0)) == ["0"]


def test_the_delay_is_remembered() -> None:
    """As the field's attribute manager does: it is a trait of the attribute."""
    dampening = Dampening()
    dampening.submit(said("0", 5.0), STATE, 0.0)
    dampening.pop_due(5.0)

    assert dampening.submit(said("100"), STATE, 10.0) is None
    assert dampening.deadline() == 15.0


def test_counting_goes_on_from_what_waits() -> None:
    """Two steps within the rest are two steps."""
    dampening = Dampening()
    dampening.submit(said("value++", 5.0), STATE, 0.0)
    dampening.submit(said("value++", 5.0), STATE, 1.0)

    assert [each.value for each in dampening.waiting] == ["2"]
