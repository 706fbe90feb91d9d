"""Dispatch of actions, exit codes and exit reasons."""

from collections.abc import Mapping

import pytest

from clusterd.ocf.agent import Agent, Operation, offers
from clusterd.ocf.faults import (
    AgentFault,
    BadArguments,
    Degraded,
    Failed,
    FailedPromoted,
    NoPermission,
    NotConfigured,
    NotInstalled,
    NotRunning,
    PromotedDegraded,
    Unimplemented,
)
from clusterd.ocf.parameter import Text
from clusterd.ocf.program import perform

FAULTS = {
    fault.__name__: fault
    for fault in (
        Failed,
        BadArguments,
        Unimplemented,
        NoPermission,
        NotInstalled,
        NotConfigured,
        NotRunning,
        FailedPromoted,
        Degraded,
        PromotedDegraded,
    )
}


class Example(Agent):
    """Does what its parameter says."""

    fault = Text(help="What to raise.")

    operations = offers(
        Operation("start", timeout=20),
        Operation("monitor", timeout=20, interval=10),
        Operation("promote", timeout=20),
    )

    def start(self) -> None:
        """Raise it."""
        if self.fault == "bug":
            raise KeyError("no such key")
        if self.fault == "os":
            raise FileNotFoundError(2, "No such file or directory", "/etc/x")
        if self.fault == "permission":
            raise PermissionError(13, "Permission denied", "/etc/x")
        if self.fault:
            raise FAULTS[self.fault]("it is\nso")

    def monitor(self) -> None:
        """Never runs."""
        raise NotRunning("it is gone")

    def promote(self) -> int:
        """Answer by number."""
        return 8


def call(action: str, environment: Mapping[str, str] | None = None) -> int:
    """Run one action of the example."""
    return perform(Example, [action], environment or {})


@pytest.mark.parametrize(
    ("fault", "code"),
    [
        ("Failed", 1),
        ("BadArguments", 2),
        ("Unimplemented", 3),
        ("NoPermission", 4),
        ("NotInstalled", 5),
        ("NotConfigured", 6),
        ("NotRunning", 7),
        ("FailedPromoted", 9),
        ("Degraded", 190),
        ("PromotedDegraded", 191),
    ],
)
def test_each_exception_gives_its_exit_code_and_a_one_line_reason(
    fault: str, code: int, capsys: pytest.CaptureFixture[str]
) -> None:
    assert call("start", {"OCF_RESKEY_fault": fault}) == code
    assert capsys.readouterr().err == "ocf-exit-reason:it is so\n"


def test_every_exception_class_is_covered() -> None:
    assert set(FAULTS.values()) == set(AgentFault.__subclasses__())


@pytest.mark.parametrize(("fault", "code"), [("os", 1), ("permission", 4)])
def test_os_error_becomes_the_exit_reason(
    fault: str, code: int, capsys: pytest.CaptureFixture[str]
) -> None:
    assert call("start", {"OCF_RESKEY_fault": fault}) == code
    assert "/etc/x" in capsys.readouterr().err


def test_bug_is_a_failure_with_a_traceback(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert call("start", {"OCF_RESKEY_fault": "bug"}) == 1
    told = capsys.readouterr().err
    assert "Traceback" in told
    assert told.splitlines()[-1].startswith(
        "ocf-exit-reason:bug in the agent: KeyError"
    )


def test_exit_reason_prefix_comes_from_the_environment(
    capsys: pytest.CaptureFixture[str],
) -> None:
    environment = {"OCF_RESKEY_fault": "Failed", "OCF_EXIT_REASON_PREFIX": "why:"}

    call("start", environment)

    assert capsys.readouterr().err == "why:it is so\n"


def test_probe_of_a_stopped_resource_gives_no_exit_reason(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert call("monitor") == 7
    assert capsys.readouterr().err == ""
    assert call("monitor", {"OCF_RESKEY_CRM_meta_interval": "10000"}) == 7
    assert "it is gone" in capsys.readouterr().err


def test_method_can_return_an_exit_code() -> None:
    assert call("promote") == 8


def test_unknown_action_is_unimplemented(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert call("dance") == 3
    assert "start|monitor|promote" in capsys.readouterr().err


@pytest.mark.parametrize("arguments", [[], ["start", "now"]])
def test_wrong_argument_count_prints_usage(
    arguments: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    assert perform(Example, arguments, {}) == 2
    assert capsys.readouterr().err.startswith("usage: Example {start|")
