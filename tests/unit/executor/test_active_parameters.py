"""The exit code that an event-triggered monitor expects."""

from dataclasses import replace

from clusterd.executor.active_parameters import ActiveParameters
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.status import Operation

DB = InstanceName("db:0")


def operation(task: str, *, interval: float = 0.0, expected: int = 0) -> Operation:
    """Return an operation on a clone instance."""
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
    """Return the exit code that a monitor expects after these operations."""
    inventory = ActiveParameters()
    for each in operations:
        inventory.record(each)
    monitor = inventory.event_monitor(DB)
    assert monitor is not None
    return monitor.expected


def test_started_instance_is_expected_unpromoted() -> None:
    assert expects(operation("start")) == 0


def test_promoted_instance_is_expected_promoted() -> None:
    watch = operation("monitor", interval=10.0, expected=8)

    assert expects(operation("start"), operation("promote")) == 8
    assert expects(operation("start"), operation("promote"), watch) == 8


def test_demoted_instance_is_expected_unpromoted() -> None:
    promoted = (operation("start"), operation("promote"))
    watch = operation("monitor", interval=10.0, expected=8)

    assert expects(*promoted, watch, operation("demote")) == 0


def test_event_monitor_gets_the_meta_attributes_of_an_anonymous_clone() -> None:
    clone = {"clone_max": "3", "master_max": "1", "globally_unique": "false"}
    inventory = ActiveParameters()
    inventory.record(replace(operation("start"), meta={**clone, "on_fail": "block"}))

    assert inventory.event_monitor(DB).meta == clone
