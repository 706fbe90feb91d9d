"""Only a node's last result can show that a resource is stopped."""

import pytest

from clusterd.model.activity import may_be_active
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import NodeHistory


@pytest.mark.parametrize(
    ("operation", "outcome", "code", "may"),
    [
        ("monitor", Outcome.DONE, ExitCode.NOT_RUNNING, False),
        ("monitor", Outcome.DONE, ExitCode.NOT_INSTALLED, False),
        ("monitor", Outcome.ERROR, ExitCode.NOT_INSTALLED, False),
        ("monitor", Outcome.LOST, ExitCode.NOT_INSTALLED, True),
        ("monitor", Outcome.TIMEOUT, ExitCode.GENERIC_ERROR, True),
        ("monitor", Outcome.ERROR, ExitCode.NO_PERMISSION, True),
        ("start", Outcome.ERROR, ExitCode.NOT_INSTALLED, True),
        ("stop", Outcome.DONE, ExitCode.SUCCESS, False),
        ("stop", Outcome.ERROR, ExitCode.NOT_INSTALLED, True),
    ],
)
def test_only_a_stopped_or_not_installed_result_proves_inactivity(
    operation: str, outcome: Outcome, code: ExitCode, *, may: bool
) -> None:
    last = OperationResult(
        operation_id="1.1",
        node=NodeName("n1"),
        instance=InstanceName("db"),
        operation=operation,
        outcome=outcome,
        code=code,
    )
    history = NodeHistory(node=NodeName("n1"), instance=InstanceName("db"), last=last)

    assert may_be_active(history) is may


def test_history_without_a_result_may_be_active() -> None:
    """A monitor from a stale plan leaves such a history; its process may be running."""
    history = NodeHistory(node=NodeName("n1"), instance=InstanceName("db"))

    assert may_be_active(history)
