"""Agents inside containers, with a fake engine that only starts a session."""

import contextlib
import os
import select
from pathlib import Path

import pytest

from clusterd.builtin_agents.container.inner_agent import MOUNT_POINT, InnerAgent
from clusterd.ocf.call import Call

pytestmark = pytest.mark.process

ENGINE = f"""#!/bin/sh
printf '%s\\n' "$@" >{{folder}}/argv
until [ "$1" = box ]; do shift; done
program=$2
shift 2
exec setsid sh "{{folder}}/db.inside${{{{program#{MOUNT_POINT}}}}}" "$@"
"""
TOOL = """#!/bin/sh
printf '%s|' "$OCF_RESOURCE_INSTANCE" "$@"
echo no >&2
exit 5
"""
LONG = 30.0


class Box:
    """The host and container sides; `run` runs a script as the inner agent."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._write("engine", ENGINE.format(folder=folder))
        self._write("tools/crm_attribute", TOOL)

    def run(
        self, agent: str, action: str = "monitor", seconds: float = LONG
    ) -> int | None:
        """Return the exit code; None: it took too long."""
        self._write("ocf/resource.d/test/Box", f"#!/bin/sh\ncd {self.folder}\n{agent}")
        environment = {
            **os.environ,
            "HA_RSCTMP": str(self.folder),
            "HA_SBIN_DIR": str(self.folder / "tools"),
            "OCF_ROOT": str(self.folder / "ocf"),
            "OCF_RESOURCE_INSTANCE": "db",
            "OCF_RESKEY_image": "an image",
            "OCF_RESKEY_CRM_meta_interval": "1000",
            "OCF_RESKEY_crm_feature_set": "3.19.7",
        }
        call = Call(action, environment)
        inside = InnerAgent(call, [str(self.folder / "engine")], "box", "test:Box")
        return inside.run({"password": "hidden77"}, seconds)

    def read(self, name: str) -> str:
        """Return what a file says."""
        return (self.folder / name).read_text()

    def _write(self, name: str, text: str) -> None:
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)


def test_inner_agent_gets_only_its_own_parameters(tmp_path: Path) -> None:
    box = Box(tmp_path)

    code = box.run('env >told; echo "$1" >>told; exit 8')

    told = set(box.read("told").splitlines())
    assert code == 8
    assert told >= {
        "monitor",
        "OCF_RESKEY_password=hidden77",
        "OCF_RESKEY_CRM_meta_interval=1000",
        "OCF_RESKEY_crm_feature_set=3.19.7",
        "OCF_RESOURCE_TYPE=Box",
    }
    assert "hidden77" not in box.read("argv")
    assert "image" not in box.read("argv")


def test_cluster_commands_are_forwarded_to_the_host(tmp_path: Path) -> None:
    box = Box(tmp_path)

    box.run("crm_attribute '' 'a  b' \"it's\n\" '*' >out 2>err; echo $? >code")

    assert box.read("out") == "db||a  b|it's\n|*|"
    assert (box.read("err"), box.read("code")) == ("no\n", "5\n")


def test_inner_agent_is_killed_when_its_caller_exits(tmp_path: Path) -> None:
    box = Box(tmp_path)

    code = box.run(
        "sleep 1000 & echo $$ $! >pids; mkfifo go; read -r _ <go", seconds=1.0
    )

    assert code is None
    for pid in map(int, box.read("pids").split()):
        with contextlib.suppress(ProcessLookupError):
            handle = os.pidfd_open(pid)
            assert select.select([handle], [], [], LONG)[0], pid
            os.close(handle)


def test_symlinked_request_directory_is_not_followed(tmp_path: Path) -> None:
    box = Box(tmp_path)
    ours = tmp_path / "ours"
    ours.mkdir()
    (ours / "words").write_bytes(b"crm_attribute\0")

    asked = 'ln -s ../../ours turns/x; echo x ../../ours >"$CLUSTERD_ASK"'
    box.run(f"cd db.inside; {asked}; crm_attribute >out 2>err")

    assert [each.name for each in ours.iterdir()] == ["words"]
