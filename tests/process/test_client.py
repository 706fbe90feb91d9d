"""The Python client over a real socket, including the examples in its guide."""

import asyncio
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from clusterd.client import AnswerFault, ApiError, AsyncCluster, Cluster
from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import FakeBackend

pytestmark = pytest.mark.process

PAGE = Path(__file__).parents[2] / "docs/howto/use-from-python.md"
EXAMPLES = re.findall(r"^```python\n(.*?)^```$", PAGE.read_text(), re.M | re.S)


@pytest.fixture
def server(tmp_path: Path) -> Iterator[ApiServerThread]:
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as serving:
        yield serving
    assert serving.faults == []


@pytest.mark.parametrize("number", range(len(EXAMPLES)))
def test_guide_example_runs(number: int, server: ApiServerThread) -> None:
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


def test_author_appears_in_status_and_incidents(server: ApiServerThread) -> None:
    cluster = Cluster(server.path, author="deploy")

    cluster.ban("vip", "n2", message="old kernel")

    (hold,) = cluster.status()["holds"]
    assert (hold["author"], hold["message"]) == ("deploy", "old kernel")
    assert cluster.incidents()[-1]["author"] == "deploy"


def test_retry_with_the_same_request_id_is_applied_once(
    server: ApiServerThread,
) -> None:
    cluster = Cluster(server.path)

    first = cluster.restart("vip", request_id="deploy-7")
    again = cluster.restart("vip", request_id="deploy-7")

    assert (first["changed"], again["changed"]) == (True, False)
    assert again["index"] == first["index"]


def test_closing_the_async_event_iterator_ends_the_stream(
    server: ApiServerThread,
) -> None:

    async def listen() -> list[str]:
        cluster = AsyncCluster(server.path)
        events = cluster.events(since_index=0)
        kinds = [(await anext(events))["kind"] for _ in range(2)]
        await asyncio.wait_for(events.aclose(), 10)  # type: ignore[attr-defined]
        return kinds

    assert asyncio.run(listen()) == ["founded", "coordinator"]


def test_missing_daemon_raises_api_error_under_both_names(tmp_path: Path) -> None:
    assert ApiError is AnswerFault
    with pytest.raises(AnswerFault, match="E-UNREACHABLE"):
        Cluster(str(tmp_path / "none.sock")).status()
