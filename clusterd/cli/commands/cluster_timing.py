"""`clusterctl cluster timing`: show or change the timing profile."""

import time
from typing import TypedDict, Unpack, cast

import click

from clusterd.api.protocol import Exit, Json
from clusterd.cli.changes import ChangeOptions, run_change, wants_wait
from clusterd.cli.click_types import Command
from clusterd.cli.errors import CommandLineError
from clusterd.cli.layout import BLANK_LINE, line, table
from clusterd.cli.options import change_command
from clusterd.cli.session import Session
from clusterd.cli.waiting import WAIT_TIMEOUT, report_interrupt

_POLL_INTERVAL = 0.1


class TimingDocument(TypedDict):
    """The timing profile and its values in seconds.

    `address_wait`: from a node's last heartbeat until its addresses may move. During a
    change, `previous` lists the earlier profiles and `waiting_for` the nodes that have
    not confirmed the new one.
    """

    profile: str
    heartbeat: float
    loss: float
    lease: float
    drift: float
    address_wait: float
    previous: list[str]
    waiting_for: list[str]


@click.command(cls=Command)
@click.argument("profile", required=False)
@change_command
def timing(
    session: Session, profile: str | None, **options: Unpack[ChangeOptions]
) -> int:
    """Show or change the timing profile, which sets how soon a node is lost.

    PROFILE is ultrafast, fastest, fast, default or slow, optionally followed by
    `,drift=RATE` for clocks whose rate is off by more than 0.01. Nothing is restarted.
    The change is complete when every online node has confirmed it, which takes up to
    one lease of the old profile. Until then the longer timeouts apply.

    Examples:
      clusterctl cluster timing
      clusterctl cluster timing ultrafast --dry-run
      clusterctl cluster timing slow --wait
    """
    if profile is None:
        if options["dry_run"]:
            raise CommandLineError("--dry-run needs a PROFILE")
        _show(session)
        return Exit.DONE
    args: dict[str, Json] = {"profile": profile}
    code = run_change(session, "timing-set", args, {**options, "no_wait": True})
    if options["dry_run"] or not wants_wait(session, options):
        return code
    try:
        return _wait(session, options["wait_for"] or WAIT_TIMEOUT)
    except KeyboardInterrupt:
        return report_interrupt()


def _query(session: Session) -> TimingDocument:
    return cast("TimingDocument", session.query("timing"))


def _show(session: Session) -> None:
    found = _query(session)
    rows = [
        ("heartbeat interval", f"{found['heartbeat']:g} s"),
        ("loss timeout", f"{found['loss']:g} s"),
        ("lease", f"{found['lease']:g} s"),
        ("wait for an address", f"{found['address_wait']:.2f} s"),
        ("clock drift", f"{100 * found['drift']:g} %"),
    ]
    lines = (line(_headline(found)), BLANK_LINE, *table(("SETTING", "VALUE"), rows))
    session.print_result(TimingDocument, found, lines)


def _headline(found: TimingDocument) -> str:
    if not found["previous"]:
        return f"timing profile {found['profile']} is in effect"
    return (
        f"timing profile is changing from {', '.join(found['previous'])} to"
        f" {found['profile']}; waiting for {', '.join(found['waiting_for'])}"
    )


def _wait(session: Session, seconds: float) -> int:
    deadline = time.monotonic() + seconds
    while (found := _query(session))["previous"] and time.monotonic() < deadline:
        time.sleep(_POLL_INTERVAL)
    session.inform(_headline(found))
    return Exit.TIMEOUT if found["previous"] else Exit.DONE
