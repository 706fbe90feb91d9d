"""A pytest plugin for testing resource agents without a cluster.

    T=clusterd.ocf.testing
    pytest -p $T --pyargs $T.lifecycle --agent ./Shop --agent-param port=8080

Your own tests can use the `subject` fixture or create a `Subject`.
"""

from pathlib import Path

import pytest

from clusterd.ocf.testing.subject import Subject


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the options `--agent` and `--agent-param`."""
    group = parser.getgroup("resource agents")
    group.addoption(
        "--agent", type=Path, metavar="FILE", help="path of the resource agent to test"
    )
    group.addoption(
        "--agent-param",
        action="append",
        default=[],
        metavar="NAME=VALUE",
        help="a parameter to pass to the agent; may be repeated",
    )


@pytest.fixture
def subject(request: pytest.FixtureRequest, tmp_path: Path) -> Subject:
    """Return the agent given by `--agent`, stopped, with its own state directory."""
    agent: Path | None = request.config.getoption("--agent")
    if agent is None:
        pytest.skip("no --agent was given")
    given: list[str] = request.config.getoption("--agent-param")
    pairs = (each.partition("=") for each in given)
    made = Subject(
        agent=agent.absolute(),
        folder=tmp_path,
        parameters={name: value for name, _, value in pairs},
    )
    request.addfinalizer(lambda: _leave_nothing(made))  # noqa: PT021  # Also after a skip.
    return made


def _leave_nothing(subject: Subject) -> None:
    """Stop the resource and kill any process that a failed test left."""
    subject.run("stop")
    subject.kill()
