"""Start the runner: `python -m clusterd.runner --socket PATH`."""

import argparse
import fcntl
import sys
from collections.abc import Sequence
from pathlib import Path

from clusterd.runner.loop import Loop
from clusterd.runner.service import RunnerService
from clusterd.runner.settings import Settings, reset_process_attributes
from clusterd.runner.warm import WarmStart

_EXIT_ALREADY_RUNNING = 75
"""Exit status when another runner serves this socket (EX_TEMPFAIL)."""


def main(arguments: Sequence[str]) -> int:
    """Serve until SIGTERM or until told to leave; return the exit status."""
    settings = _parse(arguments)
    settings.create_directories()
    lock = (settings.directory / "lock").open("w", encoding="ascii")
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        print(f"another runner serves {settings.socket}", file=sys.stderr)  # noqa: T201  # A program.
        return _EXIT_ALREADY_RUNNING
    reset_process_attributes()
    settings.save()
    loop = Loop()
    loop.on_terminate(loop.stop)
    warm = WarmStart(settings.warm)
    service = RunnerService(loop, settings, warm)
    loop.run()
    del service
    settings.socket.unlink(missing_ok=True)
    return 0


def _parse(arguments: Sequence[str]) -> Settings:
    parser = argparse.ArgumentParser(prog="clusterd-runner", description=__doc__)
    parser.add_argument(
        "--socket", type=_path, default=Path("/run/clusterd/runner.sock")
    )
    parser.add_argument("--guard", type=_path, help="socket told to leased agents")
    parser.add_argument("--cgroup", type=_path, help="writable cgroup v2 folder")
    parser.add_argument("--scratch", type=_path, help="HA_RSCTMP of the agents")
    parser.add_argument("--tools", type=_path, help="folder first in agents' PATH")
    parser.add_argument("--secrets", type=_path, help="folder of the secrets")
    parser.add_argument(
        "--lone", action="store_true", help="end with the first connection"
    )
    parser.add_argument(
        "--patience", type=float, help="end after so many seconds without a daemon"
    )
    parser.add_argument("--warm", help="package to keep imported; empty: none")
    given = vars(parser.parse_args(arguments))
    return Settings(
        **{name: value for name, value in given.items() if value is not None}
    )


def _path(text: str) -> Path:
    return Path(text).absolute()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
