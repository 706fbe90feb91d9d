"""The Container agent with a real Podman and an image of one file."""

import os
import signal
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from scripts.lab.waiting import wait_until
from tests.agents.image import IMAGE, LIMITS, find_runtime, make_archive, podman
from tests.agents.namespaces import two_machines
from tests.agents.runner import AGENTS, PATH, Resource

pytestmark = pytest.mark.process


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
            "name": f"clusterd-test-{os.getpid()}",
            "command": "sleep 600",
            "options": LIMITS,
            "engine_options": runtime,
            "stop_timeout": "1s",
        },
    )
    yield resource
    resource.run("stop", timeout=60)


def test_it_lives_and_its_end_is_seen(container: Resource) -> None:
    """Found again without our files; a check in it counts at level 10."""
    codes = [container.run(a, timeout=60).code for a in ("monitor", "start", "start")]
    failing = container.having(check_command="false", failures="1")
    codes += [failing.run("monitor", level=level, timeout=60).code for level in (0, 10)]
    (container.directory / "r1.process").unlink()
    codes.append(container.run("monitor", timeout=60).code)
    os.kill(container.pid(), signal.SIGKILL)
    codes.append(container.run("monitor", interval=10).code)
    codes += [container.run(a, timeout=60).code for a in ("stop", "stop", "monitor")]

    assert codes == [7, 0, 0, 0, 1, 0, 7, 0, 0, 7]


def test_a_container_of_others_is_never_touched(container: Resource) -> None:
    """A start refuses its name; a stop leaves it alone."""
    name = container.parameters["name"]
    assert podman("create", "--name", name, IMAGE, "true") == 0

    started = container.run("start", timeout=60)
    stopped = container.run("stop", timeout=60)
    is_left = podman("rm", name) == 0

    assert (started.code, "not of this resource" in started.reason) == (1, True)
    assert (stopped.code, is_left) == (0, True)


@pytest.mark.lab
def test_an_address_comes_and_goes_with_its_container(container: Resource) -> None:
    """A container that ends and leaves its address behind has to be stopped."""
    address = "192.0.2.10"
    with two_machines() as (here, there):
        serving = container.having(
            ip=address,
            command=f"httpd -f -p {address}:80 -h /bin",
            check_url=f"http://{address}/busybox",
        )
        web = replace(serving, inside=here.inside)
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


def test_what_an_engine_has_forgotten_is_found_by_its_processes(
    container: Resource, runtime: str
) -> None:
    """Its database is lost, its storage still knows the name."""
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

    assert (codes, is_old_there) == ([0, 0, 0], False)


def test_its_folders_are_there_before_it_is(
    container: Resource, tmp_path: Path
) -> None:
    """One that is missing is a fault of this node, unless it is to be made."""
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


def test_a_missing_image_is_missing_software(container: Resource) -> None:
    """Another node may have it; only parameters that are wrong everywhere are 6."""
    absent = container.having(image="localhost/nothing", pull="never")
    wrong = container.having(volumes="'/srv")

    assert absent.run("start", timeout=60).code == 5
    assert wrong.run("start", timeout=60).code == 6


def test_the_images_own_check_counts_at_level_10(container: Resource) -> None:
    """Start waits for it; a bad answer is degraded first."""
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


@pytest.mark.long
def test_an_engine_that_hangs_keeps_no_container_alive(
    container: Resource, tmp_path: Path
) -> None:
    """Nor is a check that comes too late more than one bad check."""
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
"""


@pytest.fixture
def inhabited(container: Resource, tmp_path: Path) -> Resource:
    """Describe a container with an agent; its cluster writes down what it is asked."""
    tools = tmp_path / "tools"
    tools.mkdir()
    (tools / "crm_attribute").write_text(TOOL)
    (tools / "crm_attribute").chmod(0o755)
    resource = container.having(agent="test:Role", agent_score="7", command="")
    return replace(resource, extra={"HA_SBIN_DIR": str(tools)})


def test_an_agent_of_the_image_manages_what_is_in_it(inhabited: Resource) -> None:
    """In two roles; its words to the cluster reach the one outside."""
    actions = ["monitor", "start", "start", "monitor", "promote", "monitor", "demote"]
    actions += ["monitor", "stop", "stop", "monitor"]

    codes = [inhabited.run(action, timeout=60).code for action in actions]

    assert codes == [7, 0, 0, 0, 0, 8, 0, 0, 0, 0, 7]
    asked = (inhabited.directory / "asked").read_text().splitlines()
    assert asked == ["r1 --promotion=r1 -v 7", "r1 -p -D"]


@pytest.mark.parametrize(("instance", "rated"), [("db", "db"), ("db:1", "r1")])
def test_an_agent_rates_whoever_is_there_unless_that_may_be_several(
    inhabited: Resource, instance: str, rated: str
) -> None:
    """As ClusterLabs' agent for Galera has the best node begin."""
    assert inhabited.having(instance=instance).run("start", timeout=60).code == 0

    asked = (inhabited.directory / "asked").read_text()
    assert asked == f"{rated} --promotion={rated} -v 7\n"


def test_several_can_ask_the_agent_at_once(inhabited: Resource) -> None:
    """The cluster's monitor, and somebody by hand."""
    assert inhabited.run("start", timeout=60).code == 0

    with ThreadPoolExecutor() as pool:
        ended = list(pool.map(inhabited.run, ["monitor"] * 4))

    assert [each.code for each in ended] == [0] * 4


@pytest.mark.long
def test_nothing_in_the_container_outlives_an_action_that_is_killed(
    inhabited: Resource,
) -> None:
    """The service does; and one whose agent never stops it ends with the container."""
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
