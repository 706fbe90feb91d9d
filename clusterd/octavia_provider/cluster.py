"""The HTTP client of the provider routes of clusterd-web."""

import json
import ssl
from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from pathlib import Path
from typing import Any, NotRequired, TypedDict, cast
from urllib.parse import urlsplit

_BALANCERS = "/v2/provider/loadbalancers"
_REFUSALS = (400, 404, 409, 413, 501)
_OVER_LIMIT = "quota exceeded"
"""The only refusal with status 403; the others are about the operator's token."""

Ports = dict[str, dict[str, str]]
"""The project of the port on each subnet, by address."""


class ObjectDocument(TypedDict):
    """An object of a request; see the API method `provider-put`."""

    kind: str
    id: str
    parent: str
    attributes: dict[str, Any] | None
    ports: NotRequired[Ports]


class Report(TypedDict):
    """The state of a load balancer; see the API method `provider-report`."""

    id: str
    revision: int
    provisioning_status: str
    operating_statuses: dict[str, str]
    statistics: dict[str, dict[str, int]]
    has_holder: NotRequired[bool]
    watched_addresses: NotRequired[list[str]]


class UnavailableError(Exception):
    """The cluster cannot take requests now; a change may or may not have been made."""


class RefusedError(Exception):
    """The cluster has refused the request with the HTTP status `status`."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(text)
        self.status = status


@dataclass(frozen=True, slots=True)
class ClusterClient:
    """Every method raises RefusedError or UnavailableError."""

    urls: Sequence[str]
    token_file: Path
    ca_file: str | None
    timeout: float

    def reports(self) -> list[Report]:
        """Return the state of all load balancers that Octavia manages."""
        return cast("list[Report]", self._request("GET", _BALANCERS)["loadbalancers"])

    def check(self, objects: Sequence[ObjectDocument]) -> None:
        """Validate new or changed objects."""
        self._request("POST", "/v2/provider/check", {"objects": objects})

    def put(self, objects: Sequence[ObjectDocument]) -> Report:
        """Create or replace a load balancer."""
        found = self._request("POST", _BALANCERS, {"objects": objects})
        return cast("Report", found["loadbalancers"][0])

    def set_ports(self, ports: Ports) -> dict[str, str]:
        """Pass on Neutron's ports; return a remark on each irregular member, by id."""
        found = self._request("PUT", "/v2/provider/ports", {"ports": ports})
        return cast("dict[str, str]", found["members"])

    def delete(self, balancer: str) -> bool:
        """Delete a load balancer; return whether it has stopped."""
        return not self._request("DELETE", f"{_BALANCERS}/{balancer}")["loadbalancers"]

    def fail_over(self, balancer: str) -> None:
        """Move the address of a load balancer to another node."""
        self._request("PUT", f"/v2/lbaas/loadbalancers/{balancer}/failover")

    def _request(self, method: str, path: str, body: object = None) -> Any:
        errors = []
        for url in self.urls:
            try:
                status, found = self._send(url, method, path, body)
            except (OSError, HTTPException, ValueError) as error:
                errors.append(f"{url}: {error}")
                continue
            if status < 300:
                return found
            text = found.get("faultstring")
            if text and (status in _REFUSALS or text.startswith(_OVER_LIMIT)):
                raise RefusedError(status, text)
            errors.append(f"{url}: {text or f'HTTP status {status}'}")
        raise UnavailableError("; ".join(errors))

    def _send(self, url: str, method: str, path: str, body: object) -> tuple[int, Any]:
        parts, connection = urlsplit(url), None
        if parts.scheme == "https":
            tls = ssl.create_default_context(cafile=self.ca_file)
            tls.verify_flags &= ~ssl.VERIFY_X509_STRICT  # As before Python 3.13.
            connection = HTTPSConnection(
                parts.netloc, timeout=self.timeout, context=tls
            )
        token = self.token_file.read_text().strip()
        if not token.isprintable():  # The error of `http.client` would show it.
            raise ValueError(f"{self.token_file} must contain only the token")
        headers = {"X-Auth-Token": token, "Content-Type": "application/json"}
        data = None if body is None else json.dumps(body)
        with closing(
            connection or HTTPConnection(parts.netloc, timeout=self.timeout)
        ) as opened:
            opened.request(method, parts.path.rstrip("/") + path, data, headers)
            with opened.getresponse() as response:
                return response.status, json.loads(response.read() or "{}")
