"""What was brought up here, and what a monitor nobody configured has to expect."""

from clusterd.executor.active_parameters import ActiveParameters
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.status import Operation

DB = InstanceName("db:0")


def operation(task: str, *, interval: float = 0.0, expected: int = 0) -> Operation:
    """Return an operation of a copy."""
    return Operation(
        operation_id=task,
        node=NodeName("n1"),
        session=1,
        instance=DB,
        operation=task,
        interval=interval,
        expected=expected,
    )


def expects(*operations: Operation) -> int:
    """Return what a monitor expects after these were carried out."""
    inventory = ActiveParameters()
    for each in operations:
        inventory.record(each)
    monitor = inventory.event_monitor(DB)
    assert monitor is not None
    return monitor.expected


def test_a_started_copy_runs_unpromoted() -> None:
    """Exit code 0."""
    assert expects(operation("start")) == 0


def test_a_promoted_copy_is_expected_to_be_promoted() -> None:
    """Exit code 8 is no failure then: an event would demote it otherwise."""
    watch = operation("monitor", interval=10.0, expected=8)

    assert expects(operation("start"), operation("promote")) == 8
    assert expects(operation("start"), operation("promote"), watch) == 8


def test_a_demoted_copy_is_not() -> None:
    """It runs as it was started."""
    promoted = (operation("start"), operation("promote"))
    watch = operation("monitor", interval=10.0, expected=8)

    assert expects(*promoted, watch, operation("demote")) == 0
