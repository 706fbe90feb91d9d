"""Each standard has its own call and its own meanings."""

import pytest

from clusterd.agents.invocation import agent_input, interpret_exit, standard_of
from clusterd.model.agent import AgentName
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.result import ExitCode, Outcome
from clusterd.model.status import Operation

HERE = NodeName("n1")
SECRET = "hunter2"  # noqa: S105  # Nobody's.


def operation(agent: str, action: str = "monitor") -> Operation:
    """Return an operation of this agent with a secret."""
    return Operation(
        operation_id="1",
        node=HERE,
        session=1,
        instance=InstanceName("r"),
        operation=action,
        agent=agent,
        timeout=7.0,
        params={"token": SECRET},
    )


def test_only_fence_agents_read_parameters() -> None:
    """OCF agents find them in their environment, services have none."""
    ocf, fence, unit = (
        agent_input(operation(each), HERE)
        for each in ("ocf:x:Y", "fence:fence_x", "systemd:web")
    )

    assert ocf.environment["OCF_RESKEY_token"] == SECRET
    assert not ocf.stdin
    assert f"token={SECRET}\n" in fence.stdin
    assert SECRET not in str(dict(fence.environment))
    assert SECRET not in str(dict(unit.environment))
    assert unit.environment["CLUSTERD_TIMEOUT"] == "7"


def test_a_secret_is_in_no_representation() -> None:
    """What is logged by mistake must not hold it."""
    told = agent_input(operation("fence:fence_x"), HERE)

    assert SECRET in told.stdin
    assert SECRET not in repr(told)


@pytest.mark.parametrize("agent", ["lsb:web", "systemd:web", "service:web"])
def test_services_answer_as_init_scripts(agent: str) -> None:
    """3 is their word for not running, and it comes with what they said last."""
    found = interpret_exit(operation(agent), 3, "noise\nweb is dead\n")

    assert found.code is ExitCode.NOT_RUNNING
    assert found.reason == "web is dead"


def test_the_same_status_means_something_else_to_an_ocf_agent() -> None:
    """There it is unimplemented."""
    assert interpret_exit(operation("ocf:x:Y"), 3, "").code is ExitCode.UNIMPLEMENTED


def test_the_reason_of_a_fence_agent_is_what_was_wrong() -> None:
    """Its library adds a time, blank lines, and a hint that never helps."""
    stamp = "2026-12-22 19:17:39,593 ERROR: "
    told = f"{stamp}Failed: No plug\n\n{stamp}Please use '-h' for usage\n\n"

    assert (
        interpret_exit(operation("fence:fence_x", "off"), 1, told).reason == "No plug"
    )


@pytest.mark.parametrize("agent", ["lsb:web", "fence:fence_x", "ocf:x:Y"])
def test_death_by_signal_is_an_error_for_all(agent: str) -> None:
    """No standard gives it a meaning."""
    found = interpret_exit(operation(agent), -9, "")

    assert (found.outcome, found.code) == (Outcome.ERROR, ExitCode.GENERIC_ERROR)
    assert found.reason == "interrupted by SIGKILL"


def test_success_has_no_reason() -> None:
    """Words on stderr are not one."""
    assert (
        interpret_exit(operation("lsb:web", "start"), 0, "starting web\n").reason == ""
    )


def test_unknown_standard_is_none() -> None:
    assert standard_of(AgentName("upstart", "", "x")) is None
