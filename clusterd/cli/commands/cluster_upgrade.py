"""`clusterctl cluster upgrade`: check, apply and finalize a rolling upgrade."""

import time
from collections.abc import Iterator, Sequence
from typing import NotRequired, TypedDict, Unpack, cast

import click

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Fault
from clusterd.api.responses import FinalizedDocument, UpgradeAnswer
from clusterd.cli.changes import ChangeOptions, wants_wait
from clusterd.cli.click_types import DefaultGroup
from clusterd.cli.direct_changes import check_change
from clusterd.cli.errors import format_error
from clusterd.cli.layout import BLANK_LINE, line, table
from clusterd.cli.options import (
    DOCUMENT_FORMATS,
    Duration,
    change_command,
    complete_nodes,
    dry_run_option,
    refused_option,
    request_id_option,
    session_options,
    wait_option,
    yes_option,
)
from clusterd.cli.reloading import builds_table, fetch_builds, reload_processes
from clusterd.cli.rolling_upgrade import (
    GATE_TIMEOUT,
    Step,
    pass_gate,
    plan_steps,
    require_ready,
    require_upgradable,
    wait_idle,
    warn_of_short_lease,
)
from clusterd.cli.session import HEALTH_TIMEOUT, Session
from clusterd.cli.waiting import wait_for_effects
from clusterd.state.documents import StatusDocument
from clusterd.state.local.builds import (
    BuildsDocument,
    behind_newest,
    build_checks,
    unavailable_builds,
)
from clusterd.state.name_lists import abbreviate


class UpgradeDocument(UpgradeAnswer):
    """The state of a rolling upgrade.

    `behind`: nodes whose version differs from that of the responding node. `finalized`:
    older versions can no longer take part. `builds` is absent if the responding daemon
    is too old to report them.
    """

    builds: NotRequired[list[BuildsDocument]]


class RollingUpgradeDocument(TypedDict):
    """The result of `cluster upgrade apply`, also if it halted.

    `upgraded` passed the health check. `pending` are the other nodes with a process
    that is not on the installed build, in order. `skipped` did not respond. `halted` is
    the reason, or empty.
    """

    upgraded: list[str]
    pending: list[str]
    skipped: list[str]
    halted: str
    builds: list[BuildsDocument]


class ApplyOptions(TypedDict):
    """The options of `apply`."""

    dry_run: bool
    yes: bool
    request_id: str | None
    wait_for: float | None
    batch: int
    pause: float
    override: tuple[str, ...]


@click.group(cls=DefaultGroup)
def upgrade() -> None:
    """Check, apply and finalize a rolling upgrade.

    Until the upgrade is finalized, any node can return to the old version, and features
    that only the new version supports are not used.

    Examples:
      clusterctl cluster upgrade
      clusterctl cluster upgrade apply
      clusterctl cluster upgrade finalize
    """


@upgrade.command()
@session_options(*DOCUMENT_FORMATS)
def status(session: Session) -> int:
    """Show each node's installed and running builds; exit 10 if there is work left.

    A process that runs the installed build is shown as `current`.

    Examples:
      clusterctl cluster upgrade status
    """
    state = cast("UpgradeDocument", session.query("upgrade", {}, HEALTH_TIMEOUT))
    rows = [(each["name"], each["version"] or "?") for each in state["nodes"]]
    details = table(("NODE", "VERSION"), rows)
    if (builds := _builds_if_supported(session, ())) is not None:
        state["builds"], details = builds, builds_table(builds)
    findings = [e for e in build_checks(builds or ()) if e["verdict"] != "ok"]
    advice = [f"{each['text']}; next: {each['next']}" for each in findings]
    lines = (*map(line, advice or [_advice(state)]), BLANK_LINE, *details)
    session.print_result(UpgradeDocument, state, lines)
    is_done = state["finalized"] and not state["behind"] and not findings
    return Exit.DONE if is_done else Exit.DIFFERS


def _builds_if_supported(
    session: Session, nodes: Sequence[str]
) -> list[BuildsDocument] | None:
    try:
        return sorted(fetch_builds(session, nodes), key=lambda each: each["name"])
    except ApiError as error:
        if error.fault.code != "E-VERB":
            raise
        return None


def _advice(state: UpgradeDocument) -> str:
    if state["behind"]:
        return f"not yet upgraded to {state['version']}: {', '.join(state['behind'])}"
    if state["finalized"]:
        return f"all nodes run {state['version']}"
    return (
        "the upgrade is not finalized; once you no longer need to downgrade, run:"
        " clusterctl cluster upgrade finalize"
    )


@upgrade.command()
@click.argument("nodes", nargs=-1, shell_complete=complete_nodes)
@click.option(
    "--batch", type=click.IntRange(min=1), default=20, show_default=True, metavar="N",
    help="Number of remote members to reload at the same time.",
)  # fmt: skip
@click.option(
    "--pause", type=Duration(), default=3.0, show_default="3s",
    help="How long to watch for failures after each step.",
)  # fmt: skip
@click.option(
    "--override", type=click.Choice(["health"]), multiple=True,
    help="Skip a safety check. health: begin although a full member is down or the"
    " cluster's status is FAILED.",
)  # fmt: skip
@dry_run_option
@yes_option
@request_id_option
@wait_option("Give the cluster more than 1min to recover after each step.")
@refused_option("--no-wait", "each step must be awaited", is_flag=True)
@session_options()
def apply(
    session: Session, nodes: tuple[str, ...], **options: Unpack[ApplyOptions]
) -> int:
    """Restart clusterd on all nodes, or on NODES, onto the build installed there.

    Replaces the daemon, guard and runner; resources keep running. Full members go one
    at a time, then remote members in batches, and the coordinator last. After each step
    the cluster must be as healthy as before, within 1min or --wait=DURATION. Otherwise
    the command halts; run it again to continue. Exits with 10 if nodes were skipped or
    have different builds installed.

    Examples:
      clusterctl cluster upgrade apply --dry-run
      clusterctl cluster upgrade apply node3
      clusterctl cluster upgrade apply --yes --batch 50 --pause 30s
    """
    before, builds = session.status(), _builds_if_supported(session, ())
    if builds is None:
        builds = [unavailable_builds(before["node"], "too old", old="0.1.0")]
    require_upgradable(builds)  # Also the nodes that are not named.
    if nodes:
        builds = _builds_if_supported(session, nodes) or []
    require_ready(builds, before, checks_health=not options["override"])
    steps = plan_steps(builds, before, options["batch"])
    plan = "\n".join(f"reload {each}" for each in steps)
    if steps:
        warn_of_short_lease(session, before)
    if options["dry_run"] and steps:
        first = steps[0]
        check_change(
            session, lambda s: reload_processes(s, first.nodes, first.processes)
        )
        result = _result(builds, before, [], "")
        session.print_result(RollingUpgradeDocument, result, plan)
        session.inform("Nothing was changed.")
        return Exit.DIFFERS
    if steps and session.may_ask:
        session.write(plan)
        click.confirm("Proceed?", abort=True, err=True)
    upgraded: list[str] = []
    fault: Fault | None = None
    try:
        for step in _run_steps(session, builds, before, options):
            upgraded += step.nodes  # Needed after an exception.
    except ApiError as error:
        fault = error.fault
    except KeyboardInterrupt:
        fault = Fault(code="E-RELOAD", text="interrupted", exit=Exit.INTERRUPTED)
    try:
        builds = _builds_if_supported(session, nodes) or builds
    except ApiError as error:
        builds = [unavailable_builds(e["name"], error.fault.text) for e in builds]
    result = _result(builds, before, upgraded, fault.text if fault else "")
    return _report(session, result, fault, is_for_all=not nodes)


def _run_steps(
    session: Session,
    builds: list[BuildsDocument],
    before: StatusDocument,
    options: ApplyOptions,
) -> Iterator[Step]:
    """Yield each step once it has passed the gate. Raises ApiError."""
    seconds, left = options["wait_for"] or GATE_TIMEOUT, builds
    # Planned again after each step, because the coordinator may change.
    while steps := plan_steps(left, before, options["batch"], is_first=left is builds):
        step = steps[0]
        if left is builds:
            wait_idle(session, before["index"], seconds)
            before = session.status()
        session.inform(f"reloading {step}")
        reload_processes(session, step.nodes, step.processes)
        time.sleep(options["pause"])
        before = pass_gate(session, step, before, seconds)
        left = [each for each in left if each["name"] not in step.nodes]
        yield step


def _result(
    builds: list[BuildsDocument],
    before: StatusDocument,
    upgraded: list[str],
    halted: str,
) -> RollingUpgradeDocument:
    return {
        "upgraded": upgraded,
        "pending": [step.nodes[0] for step in plan_steps(builds, before, 1)],
        "skipped": [each["name"] for each in builds if each["unavailable"]],
        "halted": halted,
        "builds": builds,
    }


def _report(
    session: Session,
    result: RollingUpgradeDocument,
    fault: Fault | None,
    *,
    is_for_all: bool,
) -> int:
    summary = [
        f"{title}: {abbreviate(names)}"
        for title, names in (
            ("upgraded", result["upgraded"]),
            ("not upgraded", result["pending"]),
            ("not responding", result["skipped"]),
        )
        if names
    ]
    newest, others = behind_newest(result["builds"])
    if others:
        summary.append(f"build {newest} is not installed on {abbreviate(others)}")
    lines = map(line, summary or ["every process runs the installed build"])
    details = (*builds_table(result["builds"]), BLANK_LINE, *lines)
    session.print_result(RollingUpgradeDocument, result, details)
    if fault is not None:
        session.inform(format_error(fault))
        session.inform("The upgrade has halted. To continue, run this command again.")
        return fault.exit
    is_incomplete = result["pending"] or result["skipped"] or others
    if is_for_all and result["upgraded"] and not is_incomplete:
        session.inform(
            "Next, on each node that runs it: systemctl try-restart clusterd-web\nIf"
            " this is a new release, once you no longer need to downgrade: clusterctl"
            " cluster upgrade finalize"
        )
    return Exit.DIFFERS if is_incomplete else Exit.DONE


@upgrade.command()
@change_command
def finalize(session: Session, **options: Unpack[ChangeOptions]) -> int:
    """Enable the new clusterd version's features; downgrading is then impossible.

    Examples:
      clusterctl cluster upgrade finalize
    """
    if options["dry_run"]:
        return _preview_finalize(session)
    # A cluster is finalized only once, so a retry needs no request ID.
    result = cast("FinalizedDocument", session.change("upgrade-finalize", {}))
    already = "" if result["changed"] else " already"
    text = f"the upgrade to {result['version']} is{already} finalized"
    session.print_result(FinalizedDocument, result, text)
    if not wants_wait(session, options):
        return Exit.DONE
    index = session.status()["index"]
    return wait_for_effects(session, index, options["wait_for"]).exit_code


def _preview_finalize(session: Session) -> int:
    check_change(session, lambda checking: checking.change("upgrade-finalize", {}))
    state = cast("UpgradeDocument", session.query("upgrade", {}, HEALTH_TIMEOUT))
    is_due = not state["finalized"]
    text = f"the upgrade to {state['version']} {'would be' if is_due else 'is already'}"
    result = FinalizedDocument(changed=False, version=state["version"])
    session.print_result(FinalizedDocument, result, f"{text} finalized")
    return Exit.DIFFERS if is_due else Exit.DONE
