"""A cluster of one node from any installation, in its own namespaces; needs root."""

import json
import os
import shlex
import signal
import subprocess
import sys
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from scripts.lab.waiting import wait_until
from tests.compat.release import ROOT

PROGRAMS = Path(sys.executable).parent
AGENTS = ROOT / "resource_agents"
TIMEOUT = 120
_UNSHARE = ("unshare", "--net", "--pid", "--mount-proc", "--fork", "--kill-child")
_BOOT = """set -e
ip link set lo up
ip link add eth0 up type veth peer name far0
ip link set far0 up
ip address add 192.0.2.1/24 dev eth0
mount -t tmpfs run /run
"$@" &
wait $!
"""
_ASK = """
import json, sys
from clusterd.client import Cluster
print(json.dumps(Cluster(timeout=60).ask(sys.argv[1], json.loads(sys.argv[2]))))
"""


@dataclass(frozen=True)
class Node:
    """A running daemon. `home` is its disk, and `pid` holds its namespaces."""

    programs: Path
    home: Path
    pid: int

    def run(self, program, *words, stdin=""):
        """Run a program of the node's installation, and return its output."""
        enter = ("nsenter", f"--target={self.pid}", "--net", "--mount")
        done = subprocess.run(
            [*enter, f"--wd={self.home}", self.programs / program, *words],
            env=_environment(self.home),
            input=stdin,
            text=True,
            capture_output=True,
            timeout=5 * TIMEOUT,
            check=False,
        )
        assert done.returncode == 0, (program, words, done.stderr or done.stdout)
        return done.stdout

    def run_host_program(self, *words):
        """Run one of this machine's programs on the node; return the ended process."""
        enter = ("nsenter", f"--target={self.pid}", "--net", "--mount")
        return subprocess.run(
            [*enter, *words], capture_output=True, text=True, check=False
        )

    def ask(self, method, **arguments):
        """Call a method of the API with the installation's client library."""
        return json.loads(self.run("python", "-c", _ASK, method, json.dumps(arguments)))

    def ctl(self, line, stdin=""):
        return self.run("clusterctl", "--timeout=60s", *shlex.split(line), stdin=stdin)

    def json(self, line):
        return json.loads(self.ctl(f"{line} -o json"))

    def init(self):
        self.ctl(
            "cluster init --cluster one --name n1 --address 127.0.0.1 --timing default"
        )

    def await_started(self, name):
        self.ctl(f"wait {name} --for started --wait {TIMEOUT}s")


@contextmanager
def booted(programs, home, *flags):
    """Start a daemon on the disk `home`, and kill all its processes afterwards."""
    log = home / "daemon.log"
    daemon = [programs / "clusterd", f"--data={home}/data", f"--secrets={home}/secrets"]
    with log.open("w") as journal:
        outer = subprocess.Popen(
            [*_UNSHARE, "sh", "-c", _BOOT, "boot", *daemon, *flags],
            cwd=home,
            env=_environment(home),
            stdin=subprocess.DEVNULL,
            stdout=journal,
            stderr=journal,
        )
    process = Path(f"/proc/{outer.pid}")

    def listens():
        assert outer.poll() is None, f"the daemon has exited:\n{log.read_text()}"
        # Until the node has its own /run, a socket there would be this machine's.
        run = process / "root/run"
        return (run / "clusterd/api.sock").exists() and not run.samefile("/run")

    try:
        wait_until("the API socket", listens, timeout=TIMEOUT, interval=0.2, logs=[log])
        yield Node(programs, home, outer.pid)
    finally:
        if outer.poll() is None:  # A PID namespace ends with its first process.
            first = (process / f"task/{outer.pid}/children").read_text()
            os.kill(int(first or outer.pid), signal.SIGKILL)
        outer.wait()


def current(home):
    """Start this Python's clusterd with the checkout's agents."""
    (home / "agents").mkdir()
    (home / "agents/clusterd").symlink_to(AGENTS)
    return booted(PROGRAMS, home, f"--agents={home}/agents")


def _environment(home):
    """Return an environment that leads to no checkout and to no other cluster."""
    return {
        "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
        "HOME": str(home),
        "LANG": "C.UTF-8",
    }
