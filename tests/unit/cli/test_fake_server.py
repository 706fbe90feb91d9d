"""The contract of the fake server, on which the other tests here rely."""

import threading

from tests.fakes.console import console


def test_backend_has_settled_when_a_command_returns(server, tmp_path):
    returned, was_late = threading.Event(), []
    server.backend.settle = lambda: was_late.append(returned.wait(0.5))
    (tmp_path / "site.yaml").write_text("resources: {}")

    console(server.path, tmp_path, f"config apply {tmp_path}/site.yaml")
    returned.set()

    assert server.on_loop(lambda: was_late) == [False]
