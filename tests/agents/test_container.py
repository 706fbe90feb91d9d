"""The Container agent, with real Podman and a one-file image."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from secrets import token_hex
from tempfile import TemporaryDirectory

import pytest

from scripts.lab.waiting import wait_until
from tests.agents.image import IMAGE, LIMITS, find_runtime, make_archive, podman
from tests.agents.namespaces import two_machines
from tests.agents.runner import AGENTS, PATH, Resource

# Only this tier uses the Podman store, because the process tier runs at the same time.
pytestmark = [pytest.mark.lab, pytest.mark.variation]


@pytest.fixture(scope="module")
def runtime(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """Make the image; return the options with which Podman can run it."""
    archive = make_archive(tmp_path_factory.mktemp("image"))
    if archive is None:
        pytest.skip("podman or busybox is not installed")
    podman("import", str(archive), IMAGE)
    found = find_runtime()
    if found is None:
        pytest.skip("podman cannot run containers here")
    yield f"--runtime {found}"
    podman("rmi", "--force", IMAGE)


@pytest.fixture
def container(tmp_path: Path, runtime: str) -> Iterator[Resource]:
    """Describe a container, and remove it after the test."""
    resource = Resource(
        agent=AGENTS / "Container",
        directory=tmp_path / "run",
        parameters={
            "image": IMAGE,
            "name": f"clusterd-test-{token_hex(4)}",
            "command": "sleep 600",
            "options": LIMITS,
            "engine_options": runtime,
            "stop_timeout": "1s",
        },
    )
    yield resource
    resource.run("stop", timeout=60)


@pytest.mark.in_gate
def test_container_lifecycle_and_exit_detection(container: Resource) -> None:
    codes = [container.run(a, timeout=60).code for a in ("monitor", "start", "start")]
    failing = container.having(check_command="false", failures="1")
    codes += [failing.run("monitor", interval=n, timeout=60).code for n in (0, 10)]
    (container.directory / "r1.process").unlink()
    codes.append(container.run("monitor", timeout=60).code)
    os.kill(container.pid(), signal.SIGKILL)
    codes.append(container.run("monitor", interval=10).code)
    codes += [container.run(a, timeout=60).code for a in ("stop", "stop", "monitor")]

    assert codes == [7, 0, 0, 0, 1, 0, 7, 0, 0, 7]


@pytest.mark.long
def test_suspended_container_fails_monitor(container: Resource) -> None:
    assert container.run("start", timeout=60).code == 0
    assert container.run("monitor", interval=10, timeout=60).code == 0
    assert (container.directory / "r1.unchecked").exists()

    os.kill(container.pid(), signal.SIGSTOP)

    wait_until("a failure", lambda: container.run("monitor", interval=10).code == 1)
    assert container.run("stop", timeout=60).code == 0


@pytest.mark.in_gate
def test_stop_fails_if_the_engine_of_a_running_container_is_gone(
    container: Resource,
) -> None:
    assert container.run("start", timeout=60).code == 0
    hide = 'mount --bind /dev/null "$(command -v podman)" && exec "$@"'

    outcome = replace(container, inside=("unshare", "-m", "sh", "-c", hide, "-")).run(
        "stop"
    )

    assert outcome.code == 1
    assert f"still runs as process {container.pid()}" in outcome.reason


@pytest.mark.in_gate
def test_foreign_container_with_the_same_name_is_never_touched(
    container: Resource,
) -> None:
    name = container.parameters["name"]
    assert podman("create", "--name", name, IMAGE, "true") == 0

    started = container.run("start", timeout=60)
    stopped = container.run("stop", timeout=60)
    is_left = podman("rm", name) == 0

    assert (started.code, "this resource did not create it" in started.reason) == (
        1,
        True,
    )
    assert (stopped.code, is_left) == (0, True)


def test_address_follows_the_container(container: Resource, tmp_path: Path) -> None:
    address = "192.0.2.10"
    (tmp_path / "python3").symlink_to("/bin/false")  # As if it lacked clusterd.
    with two_machines() as (here, there):
        serving = container.having(
            ip=address,
            command=f"httpd -f -p {address}:80 -h /bin",
            check_url=f"http://{address}/busybox",
        )
        web = replace(
            serving,
            inside=(*here.inside, sys.executable),
            extra={"PATH": f"{tmp_path}:{PATH}"},
        )
        codes = [web.run(action, timeout=60).code for action in ("monitor", "start")]
        there.run("busybox", "wget", "-q", "-O", "/dev/null", f"{address}/busybox")
        codes.append(web.run("monitor", interval=10).code)
        os.kill(web.pid(), signal.SIGKILL)
        left_behind = web.run("monitor", interval=10)
        was_here = f"{address}/24" in here.addresses()
        codes += [web.run(action, timeout=60).code for action in ("stop", "monitor")]

        assert codes == [7, 0, 0, 0, 7]
        assert (left_behind.code, was_here) == (1, True)
        assert "exit code 137" in left_behind.reason
        assert here.addresses()[0] == "192.0.2.1/24"
        assert f"{address}/24" not in here.addresses()


@pytest.mark.in_gate
def test_container_lost_by_the_engine_is_found_by_its_processes(
    container: Resource, runtime: str
) -> None:
    with TemporaryDirectory() as folder:  # Podman wants a short path.
        store = ["--root", f"{folder}/root", "--runroot", f"{folder}/run"]
        assert podman("save", "--output", f"{folder}/image", IMAGE) == 0
        assert podman(*store, "load", "--input", f"{folder}/image") == 0
        lost = container.having(engine_options=f"{runtime} {' '.join(store)}")
        assert lost.run("start", timeout=60).code == 0
        old = lost.pid()
        Path(folder, "root/libpod/bolt_state.db").unlink()

        codes = [lost.run(action, timeout=60).code for action in ("start", "monitor")]
        is_old_there = Path(f"/proc/{old}").exists()
        codes.append(lost.run("stop", timeout=60).code)
        # Conmon runs `podman container cleanup`, which mounts the store again.
        search = ["pgrep", "--full", folder]
        wait_until("the end of Podman's cleanup", lambda: subprocess.call(search) == 1)

    assert (codes, is_old_there) == ([0, 0, 0], False)


def test_volume_directory_must_exist_unless_mkdir_is_set(
    container: Resource, tmp_path: Path
) -> None:
    folder = tmp_path / "data"
    missing = container.having(volumes=f"{folder}:/data").run("start", timeout=60)
    was_made = folder.exists()
    made = container.having(
        volumes=f"{folder}:/data:rw,mkdir",
        environment="'SECRET=two words'",
        command="sh -c 'echo \"$SECRET\" >/data/said; exec sleep 600'",
        check_command="test -s /data/said",
    )
    started = made.run("start", timeout=60)

    assert (missing.code, was_made, started.code) == (2, False, 0)
    assert str(folder) in missing.reason
    assert (folder / "said").read_text() == "two words\n"


def test_missing_image_is_not_installed(container: Resource) -> None:
    absent = container.having(image="localhost/nothing", pull="never")
    wrong = container.having(volumes="'/srv")

    assert absent.run("start", timeout=60).code == 5
    assert wrong.run("start", timeout=60).code == 6


def test_node_check_names_what_a_start_would_lack(container: Resource) -> None:
    def reason(**changes: str) -> str:
        return container.having(**changes).run("validate-all", level=10).reason

    assert reason() == ""
    assert "`localhost/nothing` is not on this node" in reason(
        image="localhost/nothing"
    )
    assert reason(image="registry.example/web") == ""
    assert "directory `/nowhere` not found" in reason(volumes="/nowhere:/data:ro")
    assert reason(volumes="/nowhere:/data:ro,mkdir") == ""


def test_image_health_check_runs_at_level_10(container: Resource) -> None:
    options = f"{LIMITS} --health-cmd 'test -e /well'"
    checked = container.having(
        healthcheck="yes",
        options=options,
        command="sh -c 'touch /well; exec sleep 600'",
    )
    name = container.parameters["name"]
    assert checked.run("start", timeout=60).code == 0
    well = checked.run("monitor", level=10, timeout=60).code
    assert podman("exec", name, "rm", "/well") == 0
    ill = [checked.run("monitor", level=n, timeout=60).code for n in (0, 10, 10)]

    assert (well, ill) == (0, [0, 190, 1])
    for _ in range(3):  # As the engine's timer would.
        podman(
            *container.parameters["engine_options"].split(), "healthcheck", "run", name
        )
    unasked = [container.run("monitor", interval=10, timeout=60) for _ in range(3)]
    assert [each.code for each in unasked] == [190] * 3
    assert unasked[0].reason.startswith("not serving: the image's health check fails")


@pytest.mark.long
def test_hanging_engine_does_not_prevent_stop(
    container: Resource, tmp_path: Path
) -> None:
    slow = container.having(check_command="sleep 30")
    assert container.run("start", timeout=60).code == 0
    main = Path(f"/proc/{container.pid()}")
    late = [slow.run("monitor", level=10, timeout=6).code for _ in range(2)]
    (tmp_path / "podman").write_text("#!/bin/sh\nexec sleep 30\n")
    (tmp_path / "podman").chmod(0o755)
    hanging = replace(container, extra={"PATH": f"{tmp_path}:{PATH}"})

    codes = [hanging.run("stop", timeout=8).code, hanging.run("monitor").code]

    assert (late, codes, main.exists()) == ([190, 1], [0, 7], False)


SERVING = {"sh /run/clusterd/idle", "sleep 86400", "sleep 100000"}
"""What runs in a container that serves: its main process, and the service."""
TOOL = """#!/bin/sh
echo "$OCF_RESOURCE_INSTANCE $*" >>"$HA_RSCTMP/asked"
echo "$CLUSTERD_CONTAINER" >"$HA_RSCTMP/container"
"""


@pytest.fixture
def inhabited(container: Resource, tmp_path: Path) -> Resource:
    """Return a container with an inner agent and recording cluster commands."""
    tools = tmp_path / "tools"
    tools.mkdir()
    (tools / "crm_attribute").write_text(TOOL)
    (tools / "crm_attribute").chmod(0o755)
    resource = container.having(agent="test:Role", agent_score="7", command="")
    return replace(resource, extra={"HA_SBIN_DIR": str(tools)})


def test_inner_agent_manages_the_service_in_both_roles(inhabited: Resource) -> None:
    actions = ["monitor", "start", "start", "monitor", "promote", "monitor", "demote"]
    actions += ["monitor", "stop", "stop", "monitor"]

    codes = [inhabited.run(action, timeout=60).code for action in actions]

    assert codes == [7, 0, 0, 0, 0, 8, 0, 0, 0, 0, 7]
    asked = (inhabited.directory / "asked").read_text().splitlines()
    assert asked == ["r1 --promotion=r1 -v 7", "r1 -p -D"]
    assert (inhabited.directory / "container").read_text().strip()


@pytest.mark.parametrize(("instance", "rated"), [("db", "db"), ("db:1", "r1")])
def test_inner_agent_scores_any_node_unless_instances_are_numbered(
    inhabited: Resource, instance: str, rated: str
) -> None:
    assert inhabited.having(instance=instance).run("start", timeout=60).code == 0

    asked = (inhabited.directory / "asked").read_text()
    assert asked == f"{rated} --promotion={rated} -v 7\n"


def test_inner_agent_accepts_concurrent_calls(inhabited: Resource) -> None:
    assert inhabited.run("start", timeout=60).code == 0

    with ThreadPoolExecutor() as pool:
        ended = list(pool.map(inhabited.run, ["monitor"] * 4))

    assert [each.code for each in ended] == [0] * 4


@pytest.mark.long
def test_killed_action_leaves_no_process_in_the_container(
    inhabited: Resource,
) -> None:
    hanging = inhabited.having(agent_hangs="monitor")
    stubborn = inhabited.having(agent_hangs="stop")
    codes = [hanging.run("start", timeout=60).code]
    codes += [hanging.run("monitor", timeout=2).code]
    wait_until(
        "only the service",
        lambda: _processes(inhabited) == SERVING,
        describe=lambda: _processes(inhabited),
    )

    codes += [stubborn.run(action, timeout=20).code for action in ("stop", "monitor")]

    assert codes == [0, None, 0, 7]


def _processes(container: Resource) -> set[str]:
    """Return what runs in the container."""
    command = ["podman", "top", container.parameters["name"], "args"]
    said = subprocess.run(command, check=True, capture_output=True, text=True)
    return {each.strip().removeprefix("/bin/") for each in said.stdout.splitlines()[1:]}
