"""A minimal container image and a small promotable OCF agent to run in it."""

import shutil
import subprocess
from pathlib import Path

IMAGE = "localhost/clusterd-test"
LIMITS = "--network=host --ulimit nofile=1024:1024 --ulimit nproc=1000:1000"
"""Options with which a container runs in most places, also in another one."""
RUNTIMES = ("crun", "runc")
"""Podman's own choice does not run everywhere: crun wants one kind of cgroups."""

AGENT = """\
#!/bin/sh
state=$HA_RSCTMP/$OCF_RESOURCE_INSTANCE
is_alive() { [ -e "$state.pid" ] && kill -0 "$(cat "$state.pid")" 2>/dev/null; }
[ "$1" != "$OCF_RESKEY_hangs" ] || sleep 54321
case $1 in
start)
    is_alive && exit 0
    setsid sleep 100000 >/dev/null 2>&1 &
    echo $! >"$state.pid"
    echo 0 >"$state.code"
    crm_attribute --promotion="$OCF_RESOURCE_INSTANCE" -v "$OCF_RESKEY_score" ;;
stop)
    is_alive && kill "$(cat "$state.pid")"
    rm -f "$state.pid"
    crm_attribute -p -D ;;
monitor)
    is_alive || exit 7
    exit "$(cat "$state.code")" ;;
promote) echo 8 >"$state.code" ;;
demote) echo 0 >"$state.code" ;;
*) exit 3 ;;
esac
"""
"""`ocf:test:Role`: a process that does nothing, and a file with monitor's answer."""


def podman(*words: str) -> int:
    """Call Podman; return its exit status."""
    command = ["podman", *words]
    return subprocess.run(command, check=False, capture_output=True).returncode


def make_archive(folder: Path) -> Path | None:
    """Make the image as a file for `podman import`; None if something is missing."""
    busybox = shutil.which("busybox")
    if shutil.which("podman") is None or busybox is None:
        return None
    root, archive = folder / "image", folder / "image.tar"
    agent = root / "usr/lib/ocf/resource.d/test/Role"
    for each in (root / "bin", root / "tmp", agent.parent):
        each.mkdir(parents=True)
    shutil.copy(busybox, root / "bin")
    applets = subprocess.run(
        [busybox, "--list"], check=True, capture_output=True, text=True
    )
    for name in set(applets.stdout.split()) - {"busybox"}:
        (root / "bin" / name).symlink_to("busybox")
    agent.write_text(AGENT)
    agent.chmod(0o755)
    subprocess.run(["tar", "-cf", archive, "-C", root, "."], check=True)
    return archive


def find_runtime() -> str | None:
    """Return the runtime with which Podman can run the image; None: it cannot."""
    tried = ["run", *LIMITS.split(), "--rm", IMAGE, "true"]
    works = [each for each in RUNTIMES if not podman("--runtime", each, *tried)]
    return works[0] if works else None
