"""The Python client against a real socket; its page is the test."""

import asyncio
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from clusterd.client import AnswerFault, AsyncCluster, Cluster
from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import FakeBackend

pytestmark = pytest.mark.process

PAGE = Path(__file__).parents[2] / "docs/howto/use-from-python.md"
EXAMPLES = re.findall(r"^```python\n(.*?)^```$", PAGE.read_text(), re.M | re.S)


@pytest.fixture
def server(tmp_path: Path) -> Iterator[ApiServerThread]:
    """Serve a settled cluster of three nodes."""
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as serving:
        yield serving
    assert serving.faults == []


@pytest.mark.parametrize("number", range(len(EXAMPLES)))
def test_the_examples_of_the_page_run(number: int, server: ApiServerThread) -> None:
    """Copied from the page, they work as they stand."""
    done = subprocess.run(
        [sys.executable, "-c", EXAMPLES[number]],
        env={**os.environ, "CLUSTERD_SOCKET": server.path},
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )

    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout or "apply" in EXAMPLES[number]


def test_who_changed_it_stands_in_the_status(server: ApiServerThread) -> None:
    """The author of a program is as good as that of a person."""
    cluster = Cluster(server.path, author="deploy")

    cluster.ban("vip", "n2", message="old kernel")

    (hold,) = cluster.status()["holds"]
    assert (hold["author"], hold["message"]) == ("deploy", "old kernel")
    assert cluster.incidents()[-1]["author"] == "deploy"


def test_a_program_may_ask_again(server: ApiServerThread) -> None:
    """It got no answer, so it cannot know; the second time nothing is done."""
    cluster = Cluster(server.path)

    first = cluster.restart("vip", request_id="deploy-7")
    again = cluster.restart("vip", request_id="deploy-7")

    assert (first["changed"], again["changed"]) == (True, False)
    assert again["index"] == first["index"]


def test_events_end_when_nobody_listens_any_more(server: ApiServerThread) -> None:
    """Leaving the loop closes the stream and its thread."""

    async def listen() -> list[str]:
        cluster = AsyncCluster(server.path)
        events = cluster.events(since_index=0)
        kinds = [(await anext(events))["kind"] for _ in range(2)]
        await asyncio.wait_for(events.aclose(), 10)  # type: ignore[attr-defined]
        return kinds

    assert asyncio.run(listen()) == ["founded", "coordinator"]


def test_nobody_there_is_an_answer_fault(tmp_path: Path) -> None:
    """One exception to catch, whatever is wrong."""
    with pytest.raises(AnswerFault, match="E-UNREACHABLE"):
        Cluster(str(tmp_path / "none.sock")).status()
