"""The latest release's runner runs current agents, and its example agent still runs."""

import shutil
from pathlib import Path

import pytest

from scripts.lab.waiting import wait_for_exit, wait_for_text
from tests.agents.runner import AGENTS, ROOT, Resource
from tests.compat.release import LATEST, released_tree
from tests.process.runner_harness import run_request, running_runner

pytestmark = pytest.mark.process

PARAMETERS = {
    "Alert": {"command": "true"},
    "ApiService": {"command": "sleep 60"},
    "Container": {"image": "none", "ip": "192.0.2.99"},
    "Dummy": {},
    "Filesystem": {"device": "/dev/none", "directory": "/srv/not-mounted"},
    "Galera": {"members": "node1"},
    "HAProxy": {},
    "Ping": {"hosts": "127.0.0.1"},
    "Process": {"command": "sleep 60"},
    "RabbitMQ": {"members": "node1"},
    "Stateful": {},
    "VIP": {"ip": "192.0.2.99"},
}


def test_released_example_agent_runs_on_the_current_sdk(tmp_path: Path) -> None:
    agent = shutil.copy(released_tree(LATEST) / "examples/agents/Sleeper", tmp_path)
    resource = Resource(
        agent=Path(agent),
        directory=tmp_path,
        parameters={},
        extra={"PYTHONPATH": str(ROOT)},
    )

    outcomes = [resource.run(each) for each in ("start", "monitor", "stop", "monitor")]

    assert [each.code for each in outcomes] == [0, 0, 0, 7], outcomes


def test_released_runner_runs_current_agents(tmp_path: Path) -> None:
    """The SDK that it has preloaded is replaced, as by an installation."""
    tree = tmp_path / "tree"
    shutil.copytree(released_tree(LATEST) / "clusterd", tree / "clusterd")
    with running_runner(tmp_path, prefix=_from_tree(tree)) as runner:
        shutil.rmtree(tree / "clusterd")
        shutil.copytree(ROOT / "clusterd", tree / "clusterd")
        daemon = runner.connect()
        for name, parameters in PARAMETERS.items():
            agent = AGENTS / name
            resource = Resource(agent=agent, directory=tmp_path, parameters=parameters)
            environment = resource.environment(20)
            environment["OCF_RESKEY_CRM_meta_interval"] = "10000"
            for attempt in range(2):  # The second call may go to a reused process.
                run = f"{name}-{attempt}"
                exited = daemon.run(
                    run_request(agent, run=run, environment=environment)
                )

                assert exited.status == 7, (name, exited.stderr)


def _from_tree(tree: Path) -> tuple[str, ...]:
    return ("env", "-C", str(tree), f"PYTHONPATH={tree}")


@pytest.mark.parametrize("is_upgrade", [True, False], ids=["upgrade", "downgrade"])
def test_runner_kills_the_orphans_of_the_other_version(
    tmp_path: Path, *, is_upgrade: bool
) -> None:
    trees = (released_tree(LATEST), ROOT)
    old, new = trees if is_upgrade else reversed(trees)
    with running_runner(tmp_path, prefix=_from_tree(old)) as runner:
        daemon = runner.connect()
        agent = runner.agent("A", f"echo $$ >{tmp_path}/pid; sleep 300")
        daemon.send(run_request(agent))
        pid = int(wait_for_text(tmp_path / "pid"))
        daemon.run(run_request(runner.agent("B", "true"), run="after the spawn"))

        runner.kill()
        runner.prefix = _from_tree(new)
        runner.start()
        runner.connect()

        wait_for_exit(pid)
