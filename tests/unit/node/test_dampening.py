"""Dampening of node attribute changes."""

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.names import NodeName
from clusterd.node.dampening import Dampening
from clusterd.state.command import SetAttributes
from clusterd.state.replicated import Replicated

N1 = NodeName("n1")
STATE = Replicated()


def said(value: str | None, dampen: float | None = None) -> SetAttributes:
    """Return a ping agent's attribute update."""
    change = AttributeChange(
        node=N1, name="pingd", kind=AttributeKind.TRANSIENT, value=value
    )
    return SetAttributes(changes=(change,), dampen=dampen, agent="ping")


def values(commands: list[SetAttributes]) -> list[str | None]:
    """Return what comes into the log."""
    return [each.value for command in commands for each in command.changes]


def test_change_without_delay_is_submitted_at_once() -> None:
    dampening = Dampening()

    assert dampening.submit(said("100"), STATE, 0.0) == said("100")
    assert dampening.deadline() is None


def test_dampened_change_is_due_once_after_its_delay() -> None:
    dampening = Dampening()

    assert dampening.submit(said("100", 5.0), STATE, 1.0) is None

    assert dampening.deadline() == 6.0
    assert dampening.pop_due(5.9) == []
    (told,) = dampening.pop_due(6.0)
    assert values([told]) == ["100"]
    assert told.agent == "ping"
    assert dampening.deadline() is None


def test_different_value_restarts_the_delay() -> None:
    dampening = Dampening()
    dampening.submit(said("0", 5.0), STATE, 0.0)
    dampening.submit(said("100", 5.0), STATE, 4.0)

    assert dampening.pop_due(5.0) == []
    assert values(dampening.pop_due(9.0)) == ["100"]


def test_same_value_does_not_restart_the_delay() -> None:
    dampening = Dampening()
    dampening.submit(said("0", 5.0), STATE, 0.0)
    dampening.submit(said("0", 5.0), STATE, 3.0)

    assert values(dampening.pop_due(5.0)) == ["0"]


def test_delay_is_remembered_per_attribute() -> None:
    dampening = Dampening()
    dampening.submit(said("0", 5.0), STATE, 0.0)
    dampening.pop_due(5.0)

    assert dampening.submit(said("100"), STATE, 10.0) is None
    assert dampening.deadline() == 15.0


def test_increment_applies_to_the_delayed_value() -> None:
    dampening = Dampening()
    dampening.submit(said("value++", 5.0), STATE, 0.0)
    dampening.submit(said("value++", 5.0), STATE, 1.0)

    assert [each.value for each in dampening.waiting] == ["2"]
