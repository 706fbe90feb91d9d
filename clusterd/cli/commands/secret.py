"""`clusterctl secret`: store passwords for resources outside the configuration."""

import sys
from typing import cast

import click

from clusterd.api.protocol import Exit
from clusterd.api.responses import ListedSecretDocument, SecretDocument
from clusterd.cli.click_types import Group
from clusterd.cli.direct_changes import direct_change
from clusterd.cli.errors import CommandLineError
from clusterd.cli.options import FORMATS, session_options
from clusterd.cli.session import NODE_CHECK_TIMEOUT, Session
from clusterd.state.name_lists import abbreviate

_REMOTES_HINT = (
    "Remote members whose resources use it receive it once they are connected."
)


@click.group(cls=Group)
def secret() -> None:
    """Store passwords on all nodes, for parameters set to `secret:NAME`.

    Each node keeps a secret in a file that only root can read. A node that joins or
    returns fetches the changes that it missed.

    Examples:
      clusterctl secret set ipmi
      clusterctl resource update ipmi1 password=secret:ipmi
      clusterctl secret list
    """


@secret.command("set")
@click.argument("name")
@session_options()
@direct_change("store secret {name} on all nodes")
def set_secret(session: Session, name: str) -> int:
    """Store secret NAME on all nodes, reading it from a prompt or stdin.

    It takes effect at the next agent call; `status` names the running resources that
    may need a restart. A load balancer that uses the secret loads it at once, so the
    command rejects a value that HAProxy cannot load.

    Examples:
      clusterctl secret set ipmi
      clusterctl secret set galera < password
      awk 1 chain.pem key.pem | clusterctl secret set web-pem
    """
    if session.is_interactive:
        value = click.prompt(f"Secret {name}", hide_input=True, err=True)
    else:
        value = sys.stdin.read().rstrip("\n")
    if not value:
        hint = f"clusterctl secret delete {name}"
        raise CommandLineError(
            f"a secret cannot be empty; to delete the secret: {hint}"
        )
    return _set(session, name, value)


@secret.command()
@click.argument("name")
@session_options()
@direct_change("delete secret {name} from all nodes")
def delete(session: Session, name: str) -> int:
    """Delete secret NAME from all nodes, unless a load balancer uses it.

    Examples:
      clusterctl secret delete ipmi
    """
    return _set(session, name, None)


@secret.command("list")
@session_options(*FORMATS)
def list_secrets(session: Session) -> None:
    """List the secrets without their values, and compare them between the nodes.

    A secret without a revision is not passed on to other nodes; set it once more.

    Examples:
      clusterctl secret list
    """
    found: list[ListedSecretDocument] = session.query_list("secrets", "secrets")
    header = ("NAME", "REVISION", "USED BY", "NODES")
    rows = [
        (e["name"], str(e["revision"] or "none"), abbreviate(e["used_by"]), _nodes(e))
        for e in found
    ]
    session.print_rows(ListedSecretDocument, found, header, rows, "no secrets")


def _nodes(listed: ListedSecretDocument) -> str:
    labels = ["same on"] + ["another value on"] * len(listed["nodes"])
    parts = [*zip(labels, listed["nodes"], strict=False)]
    parts += [("missing on", listed["missing"]), ("unknown on", listed["unknown"])]
    return "; ".join(f"{label} {' '.join(nodes)}" for label, nodes in parts if nodes)


def _set(session: Session, name: str, value: str | None) -> int:
    args = {"name": name, "value": value}
    response = cast(
        "SecretDocument", session.change("secret-set", args, NODE_CHECK_TIMEOUT)
    )
    action = "deleted" if value is None else "stored"
    missed, has_remotes = ", ".join(response["missed"]), response.get("has_remotes")
    nodes = "full members" if has_remotes else "nodes"
    text = f"{name} {action} on all {nodes}{' except ' * bool(missed)}{missed}"
    hints = [f"warning: {each}" for each in response.get("warnings", ())]
    if response.get("replaced"):
        hints.append(f"This has replaced another value of {name}.")
    if has_remotes and value is not None:
        hints.insert(0, _REMOTES_HINT)
    if response.get("will_catch_up"):
        hints.append("The change is committed; those nodes catch up by themselves.")
    elif missed:
        hints.append("Repeat this command when all nodes are reachable again.")
    session.print_result(SecretDocument, response, text, *hints)
    return Exit.REFUSED if response["missed"] else Exit.DONE
