"""A monitor imports no module that is slow to load."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.process, pytest.mark.variation_except_first]

ROOT = Path(__file__).resolve().parents[2]
HEAVY = {
    "argparse", "asyncio", "ctypes", "dataclasses", "difflib", "enum", "h11", "http",
    "inspect", "json", "logging", "pathlib", "re", "shlex", "signal", "socket", "ssl",
    "subprocess", "threading", "typing", "urllib",
}  # fmt: skip


@pytest.mark.parametrize(
    "name",
    [
        *("VIP", "HAProxy", "ApiService", "Dummy", "Process", "Filesystem", "Ping"),
        *("Galera", "RabbitMQ", "Check", "Route", "Script"),
    ],
)
def test_monitor_imports_nothing_heavy(name: str, tmp_path: Path) -> None:
    """Measured: `enum` 3 ms, `socket` 7, `pathlib` 9, `typing` 5, `dataclasses` 14."""
    environment = {
        "PATH": os.environ["PATH"],
        "HA_RSCTMP": str(tmp_path),
        "OCF_RESKEY_ip": "192.0.2.99",
        "OCF_RESKEY_command": "sleep 60",
        "OCF_RESKEY_members": "n1 n2",
        "OCF_RESKEY_routes": "blackhole 192.0.2.0/24",
        "OCF_RESKEY_hosts": "192.0.2.1",
        "OCF_RESKEY_device": "/dev/sdz1",
        "OCF_RESKEY_directory": "/srv/shop",
    }
    command = [sys.executable, "-S", "-E", "-X", "importtime"]
    agent = ROOT / "resource_agents" / name

    done = subprocess.run(
        [*command, str(agent), "monitor"],
        env=environment,
        capture_output=True,
        text=True,
        check=False,
    )

    lines = [
        line for line in done.stderr.splitlines() if line.startswith("import time:")
    ]
    imported = {line.rpartition("|")[2].strip().partition(".")[0] for line in lines}
    assert done.returncode == 7
    assert "clusterd" in imported
    assert imported & HEAVY == set()


def test_http_check_without_h11_reports_the_missing_package() -> None:
    program = (
        "from clusterd.ocf.http_check import complaint_about\n"
        "complaint_about('http://127.0.0.1/', 1)"
    )

    done = subprocess.run(
        [sys.executable, "-S", "-E", "-c", program],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )

    assert "NotInstalled: HTTP checks need the Python package h11" in done.stderr
