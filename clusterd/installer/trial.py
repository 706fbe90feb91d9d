"""`clusterd try`: a temporary cluster on the loopback interface, without root.

Each node runs in its own user, PID and mount namespace, with an empty `/run`. Even
when started by root, a node cannot change the machine's network or reach its systemd.
It can reach other machines, so fence agents are refused. A node lives until a pipe from
this process closes, so none outlives it.
"""

import contextlib
import os
import secrets
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from types import FrameType
from typing import NoReturn, cast

from clusterd.api.client import ApiError, LocalClient
from clusterd.api.protocol import Json
from clusterd.host.agent_files import TRIAL_VARIABLE
from clusterd.host.interpreter import PYTHON, module_command
from clusterd.installer.errors import InstallerError

PORT = 17447
"""Not the default port, on which a real daemon may be listening."""
START_TIMEOUT = 120.0
_POLL_INTERVAL = 0.1
_SOCKET_PATH_MAX = 107
_UNSHARE = ("unshare", "--map-root-user", "--pid", "--mount-proc", "--kill-child")
_INIT = 'mount -t tmpfs run /run && { "$@" </dev/null & cat; }'
"""PID 1 of a node. When `cat` reads end of file, the kernel kills all the others."""
_POWER = """\
import socket, sys
with socket.socket(socket.AF_UNIX) as control:
    control.connect(sys.argv[1])
    control.sendall(" ".join(sys.argv[2:]).encode() + b"\\n")
    sys.exit(control.makefile().read() or None)
"""
_GUIDE = """\
This shell controls a temporary cluster. `exit` stops it and deletes {directory}.

  clusterctl status               ask n1; `{last} status` asks {last}
  clusterctl explain job          show why a resource runs where it does
  clusterctl move job {last}          move it
  power {last} off                    cut a node's power; `power {last} on` restores it
  clusterctl config edit          change the configuration
"""


class TrialNode:
    """One node: its directory, loopback address and namespace."""

    def __init__(self, directory: Path, address: str) -> None:
        self.name = directory.name
        self.address = f"{address}:{PORT}"
        self.socket = directory / "run/api.sock"
        self._directory = directory
        self._init: subprocess.Popen[bytes] | None = None
        directory.mkdir()

    def power_on(self) -> None:
        """Start the daemon, unless it is running; do not wait for it."""
        if self._init is not None:
            return
        names = ("data", "run", "secrets", "agents")
        places = [f"--{each}={self._directory / each}" for each in names]
        daemon = module_command("clusterd", *places)
        with (self._directory / "log").open("ab") as log:
            self._init = subprocess.Popen(  # noqa: S603
                [*_UNSHARE, "sh", "-c", _INIT, "init", *daemon],
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                cwd=self._directory,
                env={**os.environ, TRIAL_VARIABLE: "1"},
                start_new_session=True,
            )

    def power_off(self) -> None:
        """Kill all processes of the node, and discard its runtime directory."""
        if self._init is not None:
            self._init.communicate()
            self._init = None
            shutil.rmtree(self.socket.parent, ignore_errors=True)

    def request(self, method: str, **args: Json) -> Json:
        """Send an API request, retrying while the daemon or the cluster starts."""
        deadline = time.monotonic() + START_TIMEOUT
        while True:
            try:
                client = LocalClient(str(self.socket))
                return client.request(method, args, START_TIMEOUT)
            except ApiError as error:
                log = (self._directory / "log").read_text(errors="replace").strip()
                is_early = error.fault.code in ("E-UNREACHABLE", "E-NO-QUORUM")
                if not is_early or time.monotonic() > deadline:
                    last = "\n".join(log.splitlines()[-5:])
                    text = f"{self.name}: {error.fault.text}; its log ends:\n{last}"
                    raise InstallerError(text) from None
            time.sleep(_POLL_INTERVAL)


def run_trial(
    count: int,
    configuration: Path,
    command: Sequence[str],
    report: Callable[[str], None],
) -> int:
    """Run `command`, or a shell, beside a new cluster; return its exit status.

    Raises InstallerError and OSError.
    """
    if not configuration.is_file():
        raise InstallerError(f"--config: {configuration} is not a file")
    _check_namespaces()
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, _exit)
    with _temporary_nodes(count) as (directory, nodes):
        report(f"starting {', '.join(each.name for each in nodes)} in {directory}")
        _form_cluster(nodes)
        environment = _write_commands(directory, nodes)
        apply = ["clusterctl", "config", "apply", str(configuration), "--yes", "--wait"]
        done = subprocess.run(apply, env=environment, capture_output=True, check=False)  # noqa: S603
        if done.returncode:
            report((done.stdout + done.stderr).decode(errors="replace").rstrip())
            return done.returncode
        if not command:
            report(f"\n{_GUIDE.format(directory=directory, last=nodes[-1].name)}")
        with _power_switch(directory / "power.sock", nodes):
            return _run(command or [os.environ.get("SHELL", "sh")], environment)


def _check_namespaces() -> None:
    probe = [*_UNSHARE, "sh", "-c", _INIT, "init", "true"]
    try:
        done = subprocess.run(probe, input=b"", capture_output=True, check=False)  # noqa: S603
        problem = done.stderr.decode().strip() if done.returncode else None
    except FileNotFoundError:
        problem = "`unshare` (package util-linux) is not in PATH"
    if problem is not None:
        raise InstallerError(
            f"cannot create the namespaces that separate the nodes: {problem}",
            "allow user namespaces; in a container, which may not mount /proc, try it"
            " in a virtual machine instead",
        )


@contextlib.contextmanager
def _temporary_nodes(count: int) -> Iterator[tuple[Path, list[TrialNode]]]:
    parent = Path(tempfile.gettempdir()).resolve()
    longest = parent / "clusterd-try-12345678/n1/run/runner.sock"
    if parent.is_relative_to("/run") or len(bytes(longest)) > _SOCKET_PATH_MAX:
        parent = Path("/tmp")  # noqa: S108  # Only the parent of a private directory.
    network = f"127.{1 + secrets.randbelow(254)}.{secrets.randbelow(256)}"
    with contextlib.ExitStack() as stack:
        made = tempfile.TemporaryDirectory(prefix="clusterd-try-", dir=parent)
        directory = Path(stack.enter_context(made))
        nodes = [
            TrialNode(directory / f"n{number}", f"{network}.{number}")
            for number in range(1, count + 1)
        ]
        for node in nodes:
            stack.callback(node.power_off)
            node.power_on()
        yield directory, nodes


def _form_cluster(nodes: Sequence[TrialNode]) -> None:
    first, *others = nodes
    for node in nodes:
        node.request("version")
    first.request(
        "cluster-init", cluster="trial", name=first.name, address=first.address
    )
    for node in others:
        token = cast("dict[str, str]", first.request("cluster-token"))["token"]
        node.request("cluster-join", token=token, name=node.name, address=node.address)


def _write_commands(directory: Path, nodes: Sequence[TrialNode]) -> dict[str, str]:
    """Write `clusterctl`, `power` and one command per node; return the environment."""
    commands = directory / "bin"
    commands.mkdir()
    main = "import sys; from clusterd.cli.main import main; sys.argv[0] = 'clusterctl'"
    clusterctl = [*PYTHON, "-c", f"{main}; main()"]
    scripts = {
        "clusterctl": clusterctl,
        "power": [*PYTHON, "-c", _POWER, str(directory / "power.sock")],
        **{e.name: ["env", f"CLUSTERD_SOCKET={e.socket}", *clusterctl] for e in nodes},
    }
    for name, words in scripts.items():
        (commands / name).write_text(f'#!/bin/sh\nexec {shlex.join(words)} "$@"\n')
        (commands / name).chmod(0o755)
    # CLUSTERD_CONTEXT would send the commands to a real cluster.
    inherited = {k: v for k, v in os.environ.items() if not k.startswith("CLUSTERD_")}
    return inherited | {
        "CLUSTERD_SOCKET": str(nodes[0].socket),
        TRIAL_VARIABLE: "1",
        "PATH": f"{commands}:{os.environ.get('PATH', os.defpath)}",
    }


@contextlib.contextmanager
def _power_switch(path: Path, nodes: Sequence[TrialNode]) -> Iterator[None]:
    """Serve the `power` command in a thread."""

    def switch(words: list[str]) -> str:
        node = next((each for each in nodes if [each.name] == words[:1]), None)
        if node is None or words[1:] not in (["on"], ["off"]):
            return f"usage: power {'|'.join(each.name for each in nodes)} on|off"
        if words[1] == "on":
            node.power_on()
        else:
            node.power_off()
        return ""

    def serve() -> None:
        while True:
            try:
                client, _ = listener.accept()
            except OSError:  # The listener was shut down.
                return
            with client, contextlib.suppress(OSError):
                words = client.recv(256).decode(errors="replace").split()
                client.sendall(switch(words).encode())

    with socket.create_server(str(path), family=socket.AF_UNIX) as listener:
        thread = threading.Thread(target=serve)
        thread.start()
        try:
            yield
        finally:
            listener.shutdown(socket.SHUT_RDWR)
            thread.join()


def _run(command: Sequence[str], environment: dict[str, str]) -> int:
    signal.signal(signal.SIGINT, lambda *_: None)  # Ctrl-C is for the command.
    try:
        status = subprocess.call(command, env=environment)  # noqa: S603
    except OSError as error:
        raise InstallerError(f"cannot run {command[0]}: {error.strerror}") from None
    return status if status >= 0 else 128 - status


def _exit(number: int, _: FrameType | None) -> NoReturn:
    sys.exit(128 + number)
