"""A small Keystone and Nova on loopback, for the `NovaRecovery` agent.

It follows Nova 26 (Zed), which `tests/lab/test_openstack.py` runs:

- Any change of a service, not only a heartbeat, changes `updated_at`.
- An evacuation is refused while the host's service is up, and for most `vm_state`s.
  It is accepted while another one is in progress.
- `forced_down` cannot be cleared until nova-compute has restarted and cleaned up after
  the evacuations that are done.
"""

import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, HTTPServer
from itertools import count
from typing import Any
from urllib.parse import parse_qs, urlsplit

PASSWORD = "nova-password"  # noqa: S105

_Response = tuple[int, object]


@dataclass
class FakeInstance:
    """A virtual machine."""

    host: str
    vm_state: str = "active"
    task_state: str | None = None
    migration: str | None = None
    """The status of its latest evacuation."""


@dataclass
class FakeNova:
    """The state of the cloud; tests read and change its fields."""

    url: str = ""
    updated_at: dict[str, int] = field(default_factory=dict)
    forced_down: set[str] = field(default_factory=set)
    disabled: dict[str, str] = field(default_factory=dict)
    """The reason, by host."""
    instances: dict[str, FakeInstance] = field(default_factory=dict)
    evacuations: list[str] = field(default_factory=list)
    """The instance of every accepted request."""
    awaiting_cleanup: set[str] = field(default_factory=set)
    tokens: set[str] = field(default_factory=set)
    is_available: bool = True
    refused_logins: int = 0
    _serial: Iterator[int] = field(default_factory=count)

    def report(self, *hosts: str) -> None:
        """Receive a heartbeat from each host; the first registers its service."""
        for host in hosts:
            self.updated_at[host] = next(self._serial)

    def finish_evacuations(self, target: str | None) -> None:
        """Complete the running evacuations; without a target, they fail."""
        for each in self.instances.values():
            if each.migration == "accepted":
                each.migration = "done" if target else "failed"
            if each.task_state == "rebuilding" and target:
                self.awaiting_cleanup.add(each.host)
                each.host, each.vm_state, each.task_state = target, "active", None
            elif each.task_state == "rebuilding":
                each.vm_state, each.task_state = "error", None

    def respond(self, method: str, url: str, headers: Any, body: Any) -> _Response:
        """Return the status and document for a request."""
        if not self.is_available:
            return 503, None
        parts = urlsplit(url)
        path, query = parts.path.strip("/").split("/"), parse_qs(parts.query)
        if path == ["v3", "auth", "tokens"]:
            return self._log_in(body["auth"]["identity"]["password"]["user"])
        if headers["X-Auth-Token"] not in self.tokens:
            return _error(401, "The request you have made requires authentication.")
        assert headers["OpenStack-API-Version"] == "compute 2.53"
        match method, path[1:]:
            case "GET", ["os-services"]:
                return 200, {"services": list(map(self._service, self.updated_at))}
            case "GET", ["os-migrations"]:
                status = self.instances[query["instance_uuid"][0]].migration
                return 200, {"migrations": [{"status": status}] if status else []}
            case "PUT", ["os-services", service] if "status" in body:
                return self._set_status(service.removeprefix("id-"), body)
            case "PUT", ["os-services", service]:
                return self._force(service.removeprefix("id-"), body["forced_down"])
            case "GET", ["servers", "detail"] if "all_tenants" in query:
                return 200, {"servers": self._servers(query["host"][0])}
            case "POST", ["servers", name, "action"] if body == {"evacuate": {}}:
                return self._evacuate(name)
        return _error(404, "The resource could not be found.")

    def _log_in(self, user: dict[str, str]) -> _Response:
        if user["password"] != PASSWORD:
            self.refused_logins += 1
            return _error(401, "The request you have made requires authentication.")
        self.tokens = {f"token-{next(self._serial)}"}
        endpoint = {
            "interface": "internal",
            "region_id": "One",
            "url": f"{self.url}/v2.1",
        }
        return 201, {
            "token": {"catalog": [{"type": "compute", "endpoints": [endpoint]}]}
        }

    def _service(self, host: str) -> dict[str, object]:
        return {
            "id": f"id-{host}",
            "host": host,
            "forced_down": host in self.forced_down,
            "updated_at": str(self.updated_at[host]),
            "status": "disabled" if host in self.disabled else "enabled",
            "disabled_reason": self.disabled.get(host),
        }

    def _set_status(self, host: str, body: dict[str, str]) -> _Response:
        self.disabled.pop(host, None)
        if body["status"] == "disabled":
            self.disabled[host] = body["disabled_reason"]
        self.report(host)
        return 200, {"service": self._service(host)}

    def _force(self, host: str, is_down: object) -> _Response:
        if not is_down and host in self.awaiting_cleanup:
            return _error(400, "`done` evacuation migration records remain")
        (self.forced_down.add if is_down else self.forced_down.discard)(host)
        self.report(host)
        return 200, {"service": self._service(host)}

    def _servers(self, host: str) -> list[dict[str, object]]:
        return [
            {
                "id": name,
                "OS-EXT-SRV-ATTR:host": each.host,
                "OS-EXT-STS:vm_state": each.vm_state,
                "OS-EXT-STS:task_state": each.task_state,
            }
            for name, each in self.instances.items()
            if each.host == host
        ]

    def _evacuate(self, name: str) -> _Response:
        instance = self.instances[name]
        if instance.vm_state not in ("active", "stopped", "error"):
            return _error(409, f"Cannot 'evacuate' in vm_state {instance.vm_state}")
        if instance.host not in self.forced_down:
            return _error(400, f"Compute service of {instance.host} is still in use.")
        instance.task_state, instance.migration = "rebuilding", "accepted"
        self.evacuations.append(name)
        return 200, None


def _error(status: int, message: str) -> _Response:
    return status, {"error": {"code": status, "message": message}}


@contextmanager
def fake_nova() -> Iterator[FakeNova]:
    """Serve a cloud without hosts on a free port."""
    nova = FakeNova()

    class Handler(BaseHTTPRequestHandler):
        wbufsize = -1

        def do_GET(self) -> None:
            text = self.rfile.read(int(self.headers["Content-Length"] or 0))
            body = json.loads(text or "null")
            status, document = nova.respond(self.command, self.path, self.headers, body)
            self.send_response(status)
            if status == 201:
                self.send_header("X-Subject-Token", *nova.tokens)
            self.end_headers()
            self.wfile.write(json.dumps(document).encode() if document else b"")

        do_PUT = do_POST = do_GET  # noqa: N815

        def log_request(self, *_: object, **__: object) -> None:
            pass

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        nova.url = f"http://127.0.0.1:{server.server_port}"
        thread = threading.Thread(target=server.serve_forever, args=(0.005,))
        thread.start()
        try:
            yield nova
        finally:
            server.shutdown()
            thread.join()
