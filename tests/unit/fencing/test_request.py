"""Validation of fencing requests."""

import pytest

from clusterd.fencing.request import Request
from clusterd.model.fencing import FenceAction
from tests.unit.fencing.site import node


@pytest.mark.parametrize(
    ("action", "reason", "message"),
    [
        (FenceAction.STATUS, "why", "`status` is not a fencing action"),
        (FenceAction.OFF, "", "needs a reason"),
    ],
)
def test_request_needs_a_fencing_action_and_a_reason(
    action: FenceAction, reason: str, message: str
) -> None:
    with pytest.raises(ValueError, match=message):
        Request(
            number="r1", target=node(1), action=action, requested_by="x", reason=reason
        )
