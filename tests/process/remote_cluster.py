"""Real daemons on loopback: the voter `n1` and remote members that run a clone."""

import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from clusterd.api.client import LocalClient
from tests.process.local_daemon import TIMEOUT, LocalDaemon, machines

AGENT = """\
state=$OCF_RESKEY_directory/$OCF_RESKEY_CRM_meta_on_node.${OCF_RESOURCE_INSTANCE%:*}
case "$1" in
meta-data) cat <<'XML'
<resource-agent name="Worker"><version>1</version><parameters>
<parameter name="directory"><content type="string"/></parameter>
<parameter name="password"><content type="string"/></parameter>
<parameter name="note"><content type="string"/></parameter>
</parameters><actions><action name="start" timeout="20s"/>
<action name="stop" timeout="20s"/><action name="monitor" timeout="20s" interval="1s"/>
</actions></resource-agent>
XML
;;
start) attrd_updater -n started -U yes; printf %s "$OCF_RESKEY_password" >"$state";;
stop) rm -f "$state";;
monitor) [ -e "$state" ] || exit 7;;
esac"""
CONFIGURATION = """\
cluster: {{name: demo}}
resources:
  worker:
    agent: test:Worker
    params: {{directory: {directory}, password: "secret:{secret}"}}
  database:
    agent: test:Worker
    params: {{directory: {directory}, password: "secret:database", note: HIDDEN-note}}
clones:
  workers: {{resource: worker}}
constraints:
  location:
    - {{resource: workers, when: {{attribute: role, value: compute}}, score: 0}}
"""
SECRETS = {"worker": "first-password", "database": "HIDDEN-password"}
"""What only full members may know contains `HIDDEN`."""


def request(node: LocalDaemon, method: str, args: dict[str, Any] | None = None) -> Any:
    """Send an API request to the node's socket. Raises ApiError."""
    client = LocalClient(str(node.directory / "run/api.sock"))
    return client.request(method, args, TIMEOUT)


def marker(node: LocalDaemon, resource: str = "worker") -> Path:
    """Return the file that exists while a resource runs there; it has the password."""
    return node.directory.parent / f"{node.name}.{resource}"


def configure(voter: LocalDaemon, secret: str = "worker") -> None:  # noqa: S107
    """Apply the configuration; the clone's password is the secret of this name."""
    done = voter.apply(
        CONFIGURATION.format(directory=voter.directory.parent, secret=secret)
    )
    assert done.returncode == 0, done.stderr


@contextlib.contextmanager
def remote_cluster(*remotes: str) -> Iterator[list[LocalDaemon]]:
    """Yield the voter and the remote members, once the clone runs on all of them."""
    with machines("n1", *remotes) as nodes:
        voter = nodes[0]
        for each in nodes:
            each.agent("Worker", AGENT)
        voter.bootstrap()
        for name, value in SECRETS.items():
            request(voter, "secret-set", {"name": name, "value": value})
        uses = str(len(remotes))
        token = voter.token("--remote", "--uses", uses, "--label", "role=compute")
        for each in nodes[1:]:
            joined = each.join(token)
            assert joined.returncode == 0, joined.stderr
        configure(voter)
        voter.wait("the clone", lambda: all(marker(each).exists() for each in nodes))
        yield nodes
