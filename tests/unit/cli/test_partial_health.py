"""`cluster health` claims nothing about the nodes that it could not ask."""

import re

from tests.fakes.backend import FakeBackend
from tests.fakes.console import console


def test_isolated_node_speaks_only_for_itself(server, tmp_path):
    def health():
        (result,) = console(server.path, tmp_path, "cluster health")
        return " ".join(result.stdout.split())

    backend, text = server.backend, "resources: {mail: {agent: clusterd:Alert}}"
    backend.replicated = FakeBackend.with_nodes("n1", "n2", "n3", text=text).state()
    assert "running: mail" in health()

    backend.has_quorum, backend.unfit = False, {"n2": None, "n3": None}

    assert "alerts not checked: no quorum" in health()
    assert "agents no problem found; not checked on n2, n3" in health()
    assert re.findall(r"every (?:node|process|daemon)", health()) == []
