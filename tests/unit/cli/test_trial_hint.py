"""The hint for a node of `clusterd try` that is switched off."""

from clusterd.api.client import unreachable_error
from clusterd.cli.service_state import add_service_state
from clusterd.host.agent_files import TRIAL_VARIABLE


def test_hint_names_a_node_that_is_on(tmp_path, monkeypatch):
    for name in ("n1", "n2", "n3/run"):
        (tmp_path / name).mkdir(parents=True)
    (tmp_path / "n3/run/api.sock").touch()
    monkeypatch.setenv(TRIAL_VARIABLE, "1")
    monkeypatch.setenv("CLUSTERD_SOCKET", f"{tmp_path}/n1/run/api.sock")

    hint = add_service_state(unreachable_error("n1", "no such file")).hint

    assert hint == "if n1 is off, `power n1 on` starts it; `n3 status` asks n3"
