"""Parse and run the subcommands of `clusterd` that do not start the daemon."""

import argparse
import os
import signal
import sys
from pathlib import Path

from clusterd.host.package_data import PACKAGE_DATA
from clusterd.installer.drain import drain
from clusterd.installer.errors import InstallerError
from clusterd.installer.install import ROOT, install
from clusterd.installer.release_wait import await_release
from clusterd.installer.trial import run_trial
from clusterd.installer.uninstall import uninstall


def main(arguments: list[str]) -> int:
    """Run a subcommand and return the exit status."""
    options = argument_parser().parse_args(arguments)
    try:
        return _run(options)
    except (InstallerError, OSError) as error:
        _report(f"error: {error}")
        if isinstance(error, InstallerError) and error.hint:
            _report(f"hint: {error.hint}")
        return 1
    except KeyboardInterrupt:
        return 128 + signal.SIGINT


def _run(options: argparse.Namespace) -> int:
    match options.subcommand:
        case "install":
            os.umask(0o022)  # Every user reads the manual pages and the completion.
            install(
                PACKAGE_DATA,
                options.root.resolve(),
                _report,
                web=options.web,
                force=options.force,
                start=not options.no_start,
            )
        case "uninstall":
            root = options.root.resolve()
            uninstall(PACKAGE_DATA, root, _report, force=options.force)
        case "drain" if options.await_release:
            return await_release(_report)
        case "drain":
            return drain(_report, is_shutdown=options.shutdown)
        case "try":
            return run_trial(options.nodes, options.config, options.command, _report)
        case _:
            sys.stdout.write(f"{PACKAGE_DATA.examples}\n")
    return 0


def _report(line: str) -> None:
    sys.stderr.write(f"{line}\n")


def argument_parser() -> argparse.ArgumentParser:
    """Return the argument parser of the subcommands."""
    parser = argparse.ArgumentParser(prog="clusterd")
    commands = parser.add_subparsers(dest="subcommand", required=True)
    adding = commands.add_parser(
        "install",
        description="Install the commands, systemd units, manual pages and shell"
        " completion, then enable and start the service. Run it again after an"
        " upgrade: it keeps edited files and never restarts a running daemon.",
    )
    adding.add_argument(
        "--web", action="store_true", help="also enable and start clusterd-web"
    )
    adding.add_argument(
        "--force",
        action="store_true",
        help="replace edited files, and save each as FILE.old",
    )
    adding.add_argument(
        "--no-start", action="store_true", help="enable the units but do not start them"
    )
    removing = commands.add_parser(
        "uninstall",
        description="Stop and disable the service, and remove the files of `clusterd"
        " install`. Cluster data, secrets and edited files are kept. Refused while"
        " resources run on this node.",
    )
    removing.add_argument(
        "--force",
        action="store_true",
        help="proceed although resources may be running: move or stop them as at"
        " shutdown, and list those that remain",
    )
    for each in (adding, removing):
        each.add_argument(
            "--root",
            type=Path,
            default=ROOT,
            metavar="DIR",
            help="change the files below DIR, and start or stop nothing",
        )
    draining = commands.add_parser(
        "drain",
        description="Wait for nodes that are coming back, put this node in standby"
        " until its daemon starts again, and wait for the resources to move. The"
        " systemd units run this; by hand, use `clusterctl standby`.",
    )
    draining.add_argument(
        "--shutdown", action="store_true", help="the whole machine is going down"
    )
    draining.add_argument(
        "--await-release",
        action="store_true",
        help="the daemon has exited: only wait until the self-fencing process has"
        " stopped what is left",
    )
    trying = commands.add_parser(
        "try",
        description="Start a temporary cluster on the loopback interface and open a"
        " shell that controls it. Root is not needed, and nothing remains afterwards."
        " Its nodes cannot manage IP addresses or systemd units.",
    )
    trying.add_argument(
        "--nodes",
        type=int,
        choices=range(1, 10),
        default=3,
        metavar="N",
        help="number of nodes, 1 to 9 (default: 3)",
    )
    trying.add_argument(
        "--config",
        type=Path,
        default=PACKAGE_DATA.examples / "trial.yaml",
        metavar="FILE",
        help="configuration to apply (default: the example trial.yaml)",
    )
    trying.add_argument(
        "command",
        nargs="*",
        metavar="-- COMMAND",
        help="run this instead of a shell, and exit with its status",
    )
    commands.add_parser(
        "examples",
        description="Print the directory with the example configurations and agents.",
    )
    return parser


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
