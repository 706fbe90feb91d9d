"""`scripts/openstack`: raise the cloud, then measure scenarios or leave it running."""

import argparse
import os
import signal
import sys
import time
from pathlib import Path

from scripts.lab.host import LabError
from scripts.lab.openstack.cloud import Cloud, running_cloud
from scripts.lab.openstack.image import CACHE
from scripts.lab.openstack.scenarios import SCENARIOS, blackout

NAMES = (*SCENARIOS, "blackout")


def main() -> int:
    """Return 0, 1 if the cloud did not start or recover, or 130 if interrupted."""
    options = _parse_arguments()
    if os.geteuid() != 0:
        sys.exit("scripts/openstack must run as root")
    for each in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(each, signal.default_int_handler)
    began = time.monotonic()

    def report(text: str) -> None:
        sys.stdout.write(f"{time.monotonic() - began:5.0f} s  {text}\n")
        sys.stdout.flush()

    try:
        with running_cloud(report, options.logs) as cloud:
            report(f"instance {cloud.boot_server()} is active")
            for name in options.scenarios:
                report(f"{name}: {_measure(cloud, name)}")
            if not options.scenarios:
                for host in cloud.lab.nodes:
                    report(f"{host.name}: {' '.join(host.nsenter_command())} bash")
                report("press Ctrl-C to remove the cloud")
                signal.pause()
    except KeyboardInterrupt:
        return 130
    except LabError as error:
        sys.stderr.write(f"{error}\n")
        return 1
    return 0


def _measure(cloud: Cloud, name: str) -> str:
    if name == "blackout":
        return f"an instance was active {blackout(cloud):.0f} s after power-on"
    return SCENARIOS[name](cloud).describe()


def _parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="scripts/openstack",
        description="Run examples/openstack on three controllers and two compute nodes."
        " Without --scenarios, the cloud runs until Ctrl-C.",
        epilog=f"The packages and initial databases are cached in {CACHE}"
        " ($CLUSTERD_OPENSTACK_CACHE). Delete it to install current packages.",
    )
    parser.add_argument(
        "--scenarios",
        type=_scenario_names,
        default=[],
        metavar="NAME,...",
        help=f"what to measure, in this order: {', '.join(NAMES)}",
    )
    parser.add_argument("--logs", type=Path, help="directory for the hosts' logs")
    return parser.parse_args()


def _scenario_names(text: str) -> list[str]:
    names = text.split(",")
    if unknown := [each for each in names if each not in NAMES]:
        raise argparse.ArgumentTypeError(f"unknown scenario: {', '.join(unknown)}")
    return names


if __name__ == "__main__":
    sys.exit(main())
