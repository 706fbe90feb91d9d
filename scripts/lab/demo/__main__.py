"""Entry point of `scripts/demo`."""

import contextlib
import shlex
import sys
import time

from scripts.lab import privileges
from scripts.lab.demo.faults import FAULTS
from scripts.lab.demo.options import Options, parse
from scripts.lab.demo.report import HEAD, LATE, document, is_bad, row_of
from scripts.lab.demo.trial import Trial, run_trial
from scripts.lab.host import LabError
from scripts.lab.probe import REQUEST_TIMEOUT
from scripts.lab.progress import Screen
from scripts.lab.testbed import LabTestbed, example_testbed
from scripts.lab.web import login_link, start_web

INTERRUPTED = 130


def main() -> int:
    """Run the demo; return 0 only if every fault was handled safely."""
    words = sys.argv[1:]
    options = parse(words)
    if options.only_list:
        for fault in FAULTS:
            sys.stdout.write(f"{fault.name:22} {fault.title}\n")
        return 0
    privileges.ensure("scripts.lab.demo", words)
    screen = Screen(HEAD, on_stderr=options.as_json)
    try:
        return _run(options, screen)
    except LabError as fault:
        sys.stderr.write(f"demo failed: {fault}\n")
        return 1
    except KeyboardInterrupt:
        sys.stderr.write("interrupted; the lab has been removed\n")
        return INTERRUPTED


def _run(options: Options, screen: Screen) -> int:
    began = time.monotonic()
    trials: list[Trial] = []
    with contextlib.ExitStack() as stack:
        stack.enter_context(screen)
        screen.doing("starting three nodes and a client")
        built = stack.enter_context(
            example_testbed(screen, keep=options.keep, timing=options.timing)
        )
        setup = time.monotonic() - began
        for fault in options.faults:
            trial = run_trial(built, fault)
            trials.append(trial)
            screen.add(row_of(trial))
            if not trial.recovered:
                break  # Later measurements would be invalid.
        late = built.traffic.worst_lateness
        screen.doing("")
        kept = _access_instructions(built) if options.keep else ""
    if options.as_json:
        sys.stdout.write(document(3, trials, setup, late) + "\n")
    _conclude(screen, trials, late, kept)
    return 1 if any(is_bad(each) for each in trials) else 0


def _conclude(screen: Screen, trials: list[Trial], late: float, kept: str) -> None:
    if trials:
        screen.say(f"worst scheduling delay of the client: {late * 1000:.0f} ms")
    if any(each.fault.is_planned and each.failed_requests for each in trials):
        screen.say(
            "standby and move only delay new connections; they count as failed because"
            f" this client gives up after {REQUEST_TIMEOUT * 1000:.0f} ms"
        )
    if late > LATE:
        screen.say("warning: this machine is busy, so the figures are unreliable")
    if privileges.in_user_namespace():
        screen.say(
            "not root: without real-time priority the cluster uses slower timing"
        )
    for trial in trials:
        if is_bad(trial):
            why = trial.error or f"two holders for {trial.two_holders_s:.3f} s"
            screen.say(f"FAILED: {trial.fault.title}: {why}")
    if kept:
        screen.say(kept)


def _access_instructions(built: LabTestbed) -> str:
    """Start the dashboard; return its link and how to enter and destroy the lab."""
    hosts = [*built.lab.nodes, *([built.lab.client] if built.lab.client else [])]
    through = (
        ["--user", "--preserve-credentials"] if privileges.in_user_namespace() else []
    )
    lines = ["the cluster stays up; to enter a host:"]
    for host in hosts:
        entrance = [*host.nsenter_command(), "--", "bash"]
        entrance[1:1] = through
        lines.append(f"  {host.name}: {shlex.join(entrance)}")
    binary = built.cluster.programs
    lines.append(f"  then, on a node: {binary}/clusterctl status")
    node = built.lab.alive()[0]
    url = start_web(built.cluster, node).url
    lines.append(f"the dashboard of {node.name}; the link works once, within an hour:")
    lines.append(f"  {login_link(built.cluster, node, url)}")
    lines.append(f"  for another link, on a node: {binary}/clusterctl ui --url {url}")
    lines.append(f"to destroy it: {built.lab.cleanup_command()}")
    return "\n".join(lines)


if __name__ == "__main__":
    sys.exit(main())
