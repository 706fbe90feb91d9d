"""The blocking Python client for querying and managing a cluster."""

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
from clusterd.views.incidents import incidents

DEFAULT_TIMEOUT = 5.0
"""Seconds per request; long enough to outlast an election."""
WAIT_TIMEOUT = 600.0


class Cluster:
    """A client for the local daemon, or with `elsewhere` for a remote cluster.

    `socket` defaults to $CLUSTERD_SOCKET or the standard path, as in `clusterctl`.
    `author` is recorded with each change and defaults to the current user.

    Methods raise ApiError, whose `fault` has the code, message and hint that
    `clusterctl` would print. Durations are in seconds; `*_wall` values are Unix times.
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
        """Connect to a remote cluster with a file from `clusterctl user create`."""
        from clusterd.api.access_file import parse_access_file  # noqa: PLC0415  # Slow import.
        from clusterd.api.tls_client import TlsClient  # noqa: PLC0415

        cluster = cls(timeout=timeout)
        cluster._client = TlsClient(parse_access_file(access.read_text()), access)
        return cluster

    def ask(
        self, verb: str, args: Mapping[str, Json] | None = None, timeout: float = 0.0
    ) -> Json:
        """Call any API method by name; see docs/reference/api.md."""
        return self._client.request(verb, args, timeout or self._timeout)

    def status(self) -> StatusDocument:
        """Return the status of the cluster, its nodes and its resources."""
        return cast("StatusDocument", self.ask("status"))

    def health(self) -> HealthDocument:
        """Run the health checks on all nodes."""
        return cast("HealthDocument", self.ask("health"))

    def history(
        self,
        *,
        resource: str | None = None,
        node: str | None = None,
        since_wall: float | None = None,
        limit: int = 500,
    ) -> list[HistoryDocument]:
        """Return the event history, oldest first."""
        arguments: dict[str, Json] = {
            "resource": resource,
            "node": node,
            "since_wall": since_wall,
            "limit": limit,
        }
        response = self.ask("history", arguments)
        return cast("dict[str, list[HistoryDocument]]", response)["entries"]

    def incidents(self) -> list[IncidentDocument]:
        """Return the history grouped into incidents: a cause and its consequences."""
        return incidents(self.history(), self.status())

    def events(self, *, since_index: int | None = None) -> Iterator[HistoryDocument]:
        """Yield events as they occur, indefinitely.

        Start after the log index `since_index`, or by default with the next event.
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
        """Wait until the cluster converges, or a resource or node is in `state`."""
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
        """Move a resource without leaving a constraint behind.

        `request_id` is an idempotency key: a retry with the same ID is applied only
        once.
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
        """Restart a resource in place; `request_id` works as for `move`."""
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
        """Put nodes in standby, for `lasting` seconds or until `online`."""
        arguments: dict[str, Json] = {
            "nodes": list(nodes),
            "override": list(override),
            "until_wall": _until(lasting),
        }
        return self._change("standby", arguments, message=message, dry_run=dry_run)

    def online(self, *nodes: str, dry_run: bool = False) -> ChangeAnswer:
        """Take nodes out of standby and maintenance."""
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
        """Turn maintenance on or off for a node, a resource or the cluster."""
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
        """Keep a resource off a node, for `lasting` seconds or until `unban`."""
        arguments = {"resource": resource, "node": node, "until_wall": _until(lasting)}
        return self._change("ban", arguments, message=message)

    def unban(self, resource: str, node: str | None = None) -> ChangeAnswer:
        """Remove the ban of a resource from one node, or by default from all."""
        return self._change("unban", {"resource": resource, "node": node})

    def pin(
        self,
        resource: str,
        node: str,
        *,
        message: str = "",
        lasting: float | None = None,
    ) -> ChangeAnswer:
        """Keep a resource on a node, for `lasting` seconds or until `unpin`."""
        arguments = {"resource": resource, "node": node, "until_wall": _until(lasting)}
        return self._change("pin", arguments, message=message)

    def unpin(self, resource: str, node: str | None = None) -> ChangeAnswer:
        """Remove the pin of a resource."""
        return self._change("unpin", {"resource": resource, "node": node})

    def cleanup(
        self, resource: str | None = None, node: str | None = None
    ) -> ChangeAnswer:
        """Clear failures, so that resources are probed again and retried."""
        return self._change("cleanup", {"resource": resource, "node": node})

    def configuration(self, version: int | None = None) -> ConfigurationAnswer:
        """Return a configuration version with its text, by default the latest."""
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
        """Replace the configuration atomically.

        With `if_version`, apply it only if that version is still the active one. An
        invalid configuration does not raise: `ok` is False and `diagnostics` lists the
        errors.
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
    return None if lasting is None else time.time() + lasting  # noqa: TID251
