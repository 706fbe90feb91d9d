"""`clusterctl cluster key`, and `node convert`, which also rotates the cluster CA."""

import time
from pathlib import Path
from typing import TypedDict, cast

import click
from click.core import ParameterSource

from clusterd.api.client import ApiError
from clusterd.api.dry_run import in_dry_run_scope, stop_if_dry_run
from clusterd.api.protocol import SOCKET_PATH, Fault, Json
from clusterd.api.responses import AuthorityDocument, ConversionDocument
from clusterd.cli.click_types import Command, Group
from clusterd.cli.direct_changes import direct_change
from clusterd.cli.errors import CommandLineError
from clusterd.cli.options import complete_nodes, session_options
from clusterd.cli.session import Session, now_wall

ROTATE_TIMEOUT = 120.0
ROTATION_EFFECT = (
    "remote users need new access files (credentials), and offline remote members must"
    " join again"
)
_SECONDS_PER_NODE = 40.0


class ExtensionDocument(TypedDict):
    """The new end of the cluster CA, as Unix time."""

    expires_wall: float


@click.group(cls=Group)
def key() -> None:
    """Rotate the cluster CA, or extend it if it has expired or is not valid yet.

    Node certificates need no maintenance: each is renewed halfway through its lifetime.
    The CA is valid for ten years; rotate it before then.

    Examples:
      clusterctl cluster key rotate
    """


@key.command()
@click.option(
    "--override", type=click.Choice(["remotes"]), multiple=True,
    help="Skip a safety check. remotes: also leave out online remote members that do"
    " not respond; they lose their leases.",
)  # fmt: skip
@session_options()
@direct_change("rotate the cluster CA")
def rotate(session: Session, override: tuple[str, ...]) -> None:
    """Create a new CA and stop trusting the old one.

    Use this after a machine was stolen or given away, because every full member holds
    the CA key. All nodes must be online, except remote members: those that are not are
    left out and must join again. Resources keep running. Remote users need new
    credentials, and join tokens become invalid. Web and API tokens stay valid; `user
    token list` shows them.

    Examples:
      clusterctl node remove node3         remove the lost machine first
      clusterctl cluster key rotate --yes
    """
    session.confirm(
        f"After a rotation, {ROTATION_EFFECT}. Proceed?",
        f"after a rotation, {ROTATION_EFFECT}; pass --yes to confirm",
    )
    args: dict[str, Json] = {"override": list(override)} if override else {}
    response = cast(
        "AuthorityDocument", session.change("rotate-keys", args, ROTATE_TIMEOUT)
    )
    if session.is_data_output:
        session.print_document(AuthorityDocument, response)
    else:
        _print_rotation(session, response)


@key.command()
@click.option(
    "--data", type=click.Path(file_okay=False, path_type=Path),
    default="/var/lib/clusterd", metavar="DIR",
    help="The daemon's directory for persistent state (default: /var/lib/clusterd).",
)  # fmt: skip
@session_options()
@direct_change("extend the cluster CA in {data}")
def extend(session: Session, data: Path) -> None:
    """Make a CA valid that has expired or is not valid yet; needs no daemon.

    Run it as root on one full member. It changes only that machine's CA certificate,
    and the other members fetch it from there. An expired CA gets another 90 days with
    the same key, so rotate it once the cluster is back. A CA that was created while the
    clock was ahead becomes valid from now.

    Examples:
      clusterctl cluster key extend --yes
      clusterctl cluster key rotate --yes    when all members are online
    """
    # These load gRPC and the cryptography library, which would slow down `rotate`.
    from clusterd.net.ca_extension import EXTENSION, extend_stored_ca  # noqa: PLC0415
    from clusterd.net.errors import CertificateError  # noqa: PLC0415

    source = click.get_current_context().get_parameter_source("data")
    is_elsewhere = session.context or session.socket_path != SOCKET_PATH
    if is_elsewhere and source is ParameterSource.DEFAULT:
        raise CommandLineError(
            "this command changes files on this machine, not the selected context or"
            " socket; name the daemon's directory with --data DIR"
        )
    clock = f"this machine's clock says {_date(now_wall())}"
    session.confirm(
        f"Extend the CA in {data}? Check first: {clock}.",
        f"{clock}; if that is correct, pass --yes to confirm",
    )
    try:
        end = extend_stored_ca(data / "tls", now_wall(), saves=not in_dry_run_scope())
    except CertificateError as error:
        raise ApiError(Fault(code="E-KEYS", text=error.text, hint=error.hint)) from None
    except OSError as error:
        text = f"cannot write {error.filename or data}: {error.strerror}"
        raise ApiError(Fault(code="E-KEYS", text=text)) from None
    stop_if_dry_run()
    text = f"the cluster CA is now valid until {_date(end)}"
    session.print_result(ExtensionDocument, {"expires_wall": end}, text)
    hint = "start clusterd wherever it is not running"
    if end <= now_wall() + EXTENSION.total_seconds():
        hint += "; when all members are online: clusterctl cluster key rotate"
    session.inform(hint)


def _date(wall: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(wall))


def _print_rotation(session: Session, rotation: AuthorityDocument) -> None:
    """Print the new CA, and who needs new credentials."""
    session.write(f"new CA, fingerprint {rotation['fingerprint']}")
    for each in rotation["users"]:
        session.inform(
            f"user {each} needs new credentials: clusterctl user create {each}"
            " --role ROLE (`clusterctl user list` shows the role)"
        )
    session.inform("web and API tokens stay valid: clusterctl user token list")
    if left_out := rotation.get("left_out"):
        session.write(f"left out: {', '.join(left_out)}")
        session.inform(
            "these remote members cannot connect until they have a new certificate: run"
            f" `clusterctl cluster token --remote --uses {len(left_out)}` here, and"
            " `clusterctl cluster join TOKEN` on each"
        )


@click.command(cls=Command)
@click.argument("names", nargs=-1, required=True, shell_complete=complete_nodes)
@click.option(
    "--override", type=click.Choice(["placement", "remotes"]), multiple=True,
    help="Skip a safety check. placement: convert even if resources must leave the"
    " node;"
    " remotes: as for `cluster key rotate`.",
)  # fmt: skip
@session_options()
@direct_change("convert {names} to remote members and rotate the CA")
def convert(
    session: Session, names: tuple[str, ...], override: tuple[str, ...]
) -> None:
    """Convert non-voting members to remote members, and rotate the cluster CA.

    Each node deletes its Raft log, the CA key and the secrets that its resources do not
    use. Its clones keep running; an exclusive resource on it may restart. A remote
    member runs only resources that select it with a location constraint. Run this on a
    voter.

    Examples:
      clusterctl quorum vote compute1 off
      clusterctl node convert compute1 compute2 --yes
    """
    session.confirm(
        f"The CA is rotated, so {ROTATION_EFFECT}. Convert {', '.join(names)}?",
        f"the CA would be rotated, so {ROTATION_EFFECT}; pass --yes to confirm",
    )
    args: dict[str, Json] = {"nodes": list(names), "override": list(override)}
    timeout = ROTATE_TIMEOUT + _SECONDS_PER_NODE * len(names)
    done = cast("ConversionDocument", session.change("node-convert", args, timeout))
    if session.is_data_output:
        session.print_document(ConversionDocument, done)
        return
    for name in done["nodes"]:
        verb = "was already" if name in done["skipped"] else "is"
        session.write(f"{name} {verb} a remote member")
    _print_rotation(session, done)
    for warning in done["warnings"]:
        session.inform(warning)
    # A skipped node may have been converted by an interrupted run, or joined as remote.
    converted = [each for each in done["nodes"] if each not in done["skipped"]]
    who = ", ".join(converted) or "a node that was once a full member"
    session.inform(
        f"{who} held the whole configuration and all secrets:"
        " replace the passwords in the configuration"
    )
    for name in done["secrets"]:
        session.inform(f"replace secret {name}: clusterctl secret set {name}")
