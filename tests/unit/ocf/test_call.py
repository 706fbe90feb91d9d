"""How `Call` reads the environment, and its defaults."""

from pathlib import Path

import pytest

from clusterd.ocf.call import Call


@pytest.mark.parametrize(
    ("action", "interval", "is_probe"),
    [
        pytest.param("monitor", None, True, id="Pacemaker leaves it unset"),
        pytest.param("monitor", "0", True, id="the shell library sets 0"),
        pytest.param("monitor", "10000", False, id="recurring"),
        pytest.param("start", None, False, id="not a monitor"),
    ],
)
def test_probe_is_a_monitor_with_unset_or_zero_interval(
    action: str, interval: str | None, *, is_probe: bool
) -> None:
    environment = {"OCF_RESKEY_CRM_meta_interval": interval} if interval else {}

    assert Call(action, environment).is_probe is is_probe


def test_timeout_is_in_milliseconds_and_defaults_to_20_s() -> None:
    limits = [
        Call("start", {"OCF_RESKEY_CRM_meta_timeout": text}).timeout
        for text in ("1500", "", "x")
    ]

    assert limits == [1.5, 20.0, 20.0]


def test_remaining_time_is_never_negative() -> None:
    call = Call("stop", {"OCF_RESKEY_CRM_meta_timeout": "1000000"})

    assert 500 < call.remaining() <= 1000
    assert call.remaining(reserve=5000) == 0.0


def test_state_files_stay_in_the_state_directory(tmp_path: Path) -> None:
    folder = tmp_path / "run"
    call = Call("start", {"HA_RSCTMP": str(folder), "OCF_RESOURCE_INSTANCE": "../a:1"})

    assert call.file("pid") == f"{folder}/.._a:1.pid"
    assert folder.is_dir()
