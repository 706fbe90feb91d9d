"""A cluster to ask and to steer from Python."""

import getpass
import os
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import cast

from clusterd.api.client import Client, LocalClient, Stream
from clusterd.api.protocol import SOCKET_PATH, Json
from clusterd.api.responses import (
    ApplyAnswer,
    ChangeAnswer,
    ComparisonDocument,
    ConfigurationAnswer,
    Reached,
)
from clusterd.state.documents import (
    HealthDocument,
    HistoryDocument,
    IncidentDocument,
    StatusDocument,
)
from clusterd.state.views.incidents import incidents

DEFAULT_TIMEOUT = 5.0
"""How long an answer may take: an election takes a few heartbeats."""
WAIT_TIMEOUT = 600.0


class Cluster:
    """Asks the daemon of this machine, or of a cluster elsewhere.

    `socket` None: as `clusterctl` does, $CLUSTERD_SOCKET or the usual place.
    `author` stands in history and status beside what is changed; None: this user.
    Every method raises AnswerFault, whose `fault` has the code, the sentence and
    the hint that `clusterctl` would print. Times: seconds; `*_wall`: since 1970.
    """

    def __init__(
        self,
        socket: str | None = None,
        *,
        author: str | None = None,
        timeout: float = DEFAULT_TIMEOUT,
    ) -> None:
        socket_path = socket or os.environ.get("CLUSTERD_SOCKET") or SOCKET_PATH
        name = getpass.getuser() if author is None else author
        self._client: Client = LocalClient(socket_path, name)
        self._timeout = timeout

    @classmethod
    def elsewhere(cls, access: Path, *, timeout: float = DEFAULT_TIMEOUT) -> "Cluster":
        """Return the cluster of an access file (`clusterctl user create`)."""
        from clusterd.api.access_file import (  # noqa: PLC0415  # TLS is slow.
            parse_access_file,
        )
        from clusterd.api.remote_client import RemoteClient  # noqa: PLC0415

        cluster = cls(timeout=timeout)
        cluster._client = RemoteClient(parse_access_file(access.read_text()), access)
        return cluster

    def ask(
        self, verb: str, args: Mapping[str, Json] | None = None, timeout: float = 0.0
    ) -> Json:
        """Ask for any verb of the API; what has no method here has one there."""
        return self._client.request(verb, args, timeout or self._timeout)

    def status(self) -> StatusDocument:
        """Return whether everything is fine, and everything that is known."""
        return cast("StatusDocument", self.ask("status"))

    def health(self) -> HealthDocument:
        """Examine all nodes."""
        return cast("HealthDocument", self.ask("health"))

    def history(
        self,
        *,
        resource: str | None = None,
        node: str | None = None,
        since_wall: float | None = None,
        limit: int = 500,
    ) -> list[HistoryDocument]:
        """Return what happened, the oldest first."""
        arguments: dict[str, Json] = {
            "resource": resource,
            "node": node,
            "since_wall": since_wall,
            "limit": limit,
        }
        answer = cast(
            "dict[str, list[HistoryDocument]]", self.ask("history", arguments)
        )
        return answer["entries"]

    def incidents(self) -> list[IncidentDocument]:
        """Return what happened, each cause with what followed from it."""
        return incidents(self.history())

    def events(self, *, since_index: int | None = None) -> Iterator[HistoryDocument]:
        """Yield what happens, as it happens, without end.

        `since_index`: begin after that entry; None: with what comes next.
        """
        with self.follow(since_index) as stream:
            for event in stream:
                yield cast("HistoryDocument", event)

    def follow(self, since_index: int | None = None) -> Stream:
        """Return the events as a stream, which another thread may close."""
        if since_index is None:
            since_index = self.status()["index"]
        arguments: dict[str, Json] = {"follow": True, "since_index": since_index}
        return self._client.stream("events", arguments, self._timeout, endless=True)

    def wait(
        self,
        state: str | None = None,
        *,
        resource: str | None = None,
        node: str | None = None,
        timeout: float = WAIT_TIMEOUT,
    ) -> Reached:
        """Return when nothing is under way, or a resource or node is in `state`."""
        arguments = {"resource": resource, "node": node, "state": state}
        given: dict[str, Json] = {k: v for k, v in arguments.items() if v is not None}
        return cast("Reached", self.ask("wait", given, timeout))

    def move(
        self,
        resource: str,
        node: str | None = None,
        *,
        message: str = "",
        dry_run: bool = False,
        request_id: str | None = None,
    ) -> ChangeAnswer:
        """Move a resource now; nothing stays behind.

        `request_id`: a name of yours; asked again with it, nothing is done twice.
        """
        arguments = {"resource": resource, "node": node, "request_id": request_id}
        return self._change("move", arguments, message=message, dry_run=dry_run)

    def restart(
        self,
        resource: str,
        node: str | None = None,
        *,
        message: str = "",
        dry_run: bool = False,
        request_id: str | None = None,
    ) -> ChangeAnswer:
        """Stop and start a resource where it runs; `request_id` as for `move`."""
        arguments = {"resource": resource, "node": node, "request_id": request_id}
        return self._change("restart", arguments, message=message, dry_run=dry_run)

    def standby(
        self,
        *nodes: str,
        message: str = "",
        lasting: float | None = None,
        override: Sequence[str] = (),
        dry_run: bool = False,
    ) -> ChangeAnswer:
        """Empty nodes and keep them empty; `lasting`: for so many seconds."""
        arguments: dict[str, Json] = {
            "nodes": list(nodes),
            "override": list(override),
            "until_wall": _until(lasting),
        }
        return self._change("standby", arguments, message=message, dry_run=dry_run)

    def online(self, *nodes: str, dry_run: bool = False) -> ChangeAnswer:
        """End standby and maintenance of nodes."""
        return self._change("online", {"nodes": list(nodes)}, dry_run=dry_run)

    def maintenance(
        self,
        *,
        on: bool,
        node: str | None = None,
        resource: str | None = None,
        message: str = "",
        lasting: float | None = None,
    ) -> ChangeAnswer:
        """Take the cluster's hands off a node, a resource or everything; or on."""
        arguments: dict[str, Json] = {
            "on": on,
            "node": node,
            "resource": resource,
            "until_wall": _until(lasting),
        }
        return self._change("maintenance", arguments, message=message)

    def ban(
        self,
        resource: str,
        node: str,
        *,
        message: str = "",
        lasting: float | None = None,
    ) -> ChangeAnswer:
        """Keep a resource off a node until `unban`, or for so many seconds."""
        arguments = {"resource": resource, "node": node, "until_wall": _until(lasting)}
        return self._change("ban", arguments, message=message)

    def unban(self, resource: str, node: str | None = None) -> ChangeAnswer:
        """Let a resource run again where it was banned from; None: everywhere."""
        return self._change("unban", {"resource": resource, "node": node})

    def pin(
        self,
        resource: str,
        node: str,
        *,
        message: str = "",
        lasting: float | None = None,
    ) -> ChangeAnswer:
        """Keep a resource on a node until `unpin`, or for so many seconds."""
        arguments = {"resource": resource, "node": node, "until_wall": _until(lasting)}
        return self._change("pin", arguments, message=message)

    def unpin(self, resource: str, node: str | None = None) -> ChangeAnswer:
        """Let a resource run wherever is best again."""
        return self._change("unpin", {"resource": resource, "node": node})

    def cleanup(
        self, resource: str | None = None, node: str | None = None
    ) -> ChangeAnswer:
        """Forget failures, look again, try again."""
        return self._change("cleanup", {"resource": resource, "node": node})

    def configuration(self, version: int | None = None) -> ConfigurationAnswer:
        """Return a version of the configuration with its text; None: the newest."""
        arguments: dict[str, Json] = {} if version is None else {"version": version}
        return cast("ConfigurationAnswer", self.ask("config-show", arguments))

    def compare(self, text: str) -> ComparisonDocument:
        """Return what applying this configuration would change."""
        return cast("ComparisonDocument", self.ask("config-diff", {"text": text}))

    def apply(
        self,
        text: str,
        *,
        message: str = "",
        if_version: int | None = None,
        dry_run: bool = False,
    ) -> ApplyAnswer:
        """Put a configuration in force, all of it or nothing.

        `if_version`: only if that one is still in force. What is wrong with the text
        is no fault of the request: `ok` is False and `diagnostics` say why.
        """
        arguments: dict[str, Json] = {
            "text": text,
            "message": message,
            "if_version": if_version,
            "dry_run": dry_run,
        }
        return cast("ApplyAnswer", self.ask("config-apply", arguments))

    def _change(
        self,
        verb: str,
        args: Mapping[str, Json],
        *,
        message: str = "",
        dry_run: bool = False,
    ) -> ChangeAnswer:
        arguments = {**args, "message": message, "dry_run": dry_run}
        return cast("ChangeAnswer", self.ask(verb, arguments))


def _until(lasting: float | None) -> float | None:
    return None if lasting is None else time.time() + lasting  # noqa: TID251  # The edge.
