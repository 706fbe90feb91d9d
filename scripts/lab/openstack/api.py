"""A client of the OpenStack APIs that connects from a lab host."""

import json
import socket
from http.client import HTTPConnection, HTTPException
from typing import Any

from scripts.lab.address_observer import socket_in
from scripts.lab.host import Host, LabError
from scripts.lab.openstack.settings import PASSWORD, PORTS
from scripts.lab.openstack.topology import VIP

TIMEOUT = 10.0
"""Seconds of silence after which a request fails."""

Document = dict[str, Any]


class RequestError(LabError):
    """A request got no response, or an error status."""


class OpenStack:
    """Sends requests each on a new connection, without retries.

    `user` is also the name of the user's project.
    """

    def __init__(
        self,
        host: Host,
        address: str = VIP,
        ports: dict[str, int] = PORTS,
        user: str = "admin",
    ) -> None:
        self._host = host
        self._address = address
        self._ports = ports
        self._user = user
        self._token = ""
        self.timeout = TIMEOUT

    def log_in(self) -> None:
        """Get a new token for the following requests."""
        named = {"name": self._user, "domain": {"id": "default"}}
        user = {"user": named | {"password": PASSWORD}}
        identity = {"methods": ["password"], "password": user}
        body = {"auth": {"identity": identity, "scope": {"project": named}}}
        self.request("POST", "identity", "/v3/auth/tokens", body)

    def request(
        self, method: str, service: str, path: str, body: object = None
    ) -> Document:
        """Send JSON or bytes to a service type; return the response's document."""
        kind = "octet-stream" if isinstance(body, bytes) else "json"
        data = body if isinstance(body, bytes | None) else json.dumps(body).encode()
        headers = {
            "Content-Type": f"application/{kind}",
            "OpenStack-API-Version": "compute 2.53",
            "X-Auth-Token": self._token,
        }
        assert self._host.pid is not None
        connection = HTTPConnection(self._address, self._ports[service])
        connection.sock = socket_in(
            self._host.pid, socket.AF_INET, socket.SOCK_STREAM, 0
        )
        try:
            connection.sock.settimeout(self.timeout)
            connection.sock.connect((connection.host, connection.port))
            connection.request(method, path, data, headers)
            with connection.getresponse() as response:
                text = response.read()
            if response.status >= 400:
                raise RequestError(f"{method} {path}: {response.status} {text[:400]!r}")
            document: Document = json.loads(text or "{}")
        except (OSError, HTTPException, ValueError) as error:
            raise RequestError(f"{method} {path}: {error!r}") from None
        finally:
            connection.close()
        self._token = response.getheader("X-Subject-Token") or self._token
        return document

    def create(self, service: str, path: str, kind: str, **fields: object) -> str:
        """Create an object that is wrapped in the key `kind`; return its ID."""
        return str(self.request("POST", service, path, {kind: fields})[kind]["id"])

    def nova(self, method: str, path: str, body: object = None) -> Document:
        """Send a request to Nova."""
        return self.request(method, "compute", f"/v2.1{path}", body)

    def compute_services(self) -> dict[str, Document]:
        """Return Nova's record of each nova-compute, by host."""
        services = self.nova("GET", "/os-services?binary=nova-compute")["services"]
        return {each["host"]: each for each in services}

    def server(self, server_id: str) -> Document:
        """Return an instance."""
        document: Document = self.nova("GET", f"/servers/{server_id}")["server"]
        return document
