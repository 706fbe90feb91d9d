"""A client for the few Keystone and Nova requests that `NovaRecovery` needs."""

import json
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from typing import Any
from urllib.parse import quote, urlsplit

from clusterd.ocf.http_check import Trust

MICROVERSION = "compute 2.53"
"""The first with service UUIDs. From 2.95 on, evacuated instances stay stopped."""
TIMEOUT = 20.0
LOGIN_PAUSE, LOGIN_PAUSE_MAX = 60.0, 900.0
"""Seconds after a refused login, doubled each time: Keystone may lock the account."""
_ENDED_MIGRATIONS = ("done", "completed", "failed", "error")


class NovaError(Exception):
    """A request failed; `status` is the HTTP status, or 0 without a response."""

    def __init__(self, text: str, status: int = 0) -> None:
        super().__init__(text)
        self.status = status

    @property
    def is_refusal(self) -> bool:
        """Whether Nova works, but rejects this request for this object."""
        return self.status in (400, 403, 404, 409)


@dataclass(frozen=True, slots=True, kw_only=True)
class Account:
    """A Keystone account, and which endpoint of its catalog to use."""

    auth_url: str
    username: str
    password: str = field(repr=False)
    project: str
    domain: str
    region: str
    interface: str
    ca_file: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ComputeService:
    """Nova's record of one nova-compute. Each heartbeat changes `updated_at`."""

    id: str
    host: str
    forced_down: bool
    updated_at: str
    is_disabled: bool
    disabled_reason: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Instance:
    """A virtual machine; `task_state` is empty if no task is in progress."""

    id: str
    vm_state: str
    task_state: str


class NovaApi:
    """Logs in when it has no valid token. All methods raise NovaError."""

    def __init__(
        self, account: Account, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._account = account
        self._clock = clock
        self._token = ""
        self._endpoint = ""
        self._refusal = ""
        self._refused_at = self._pause = 0.0

    def set_password(self, password: str) -> None:
        """Use this password for the next login; a new one ends the pause."""
        if password != self._account.password:
            self._account, self._pause = replace(self._account, password=password), 0.0

    def compute_services(self) -> list[ComputeService]:
        """Return the nova-compute services of all reachable cells."""
        return [
            ComputeService(
                id=each["id"],
                host=each["host"],
                forced_down=each["forced_down"],
                updated_at=each["updated_at"],
                is_disabled=each["status"] == "disabled",
                disabled_reason=each["disabled_reason"] or "",
            )
            for each in self._request("GET", "/os-services?binary=nova-compute")[
                "services"
            ]
        ]

    def set_forced_down(self, service: ComputeService, *, is_down: bool) -> None:
        """Set or clear `forced_down`."""
        self._request("PUT", f"/os-services/{service.id}", {"forced_down": is_down})

    def disable(self, service: ComputeService, reason: str) -> None:
        """Keep the scheduler from using a service."""
        body = {"status": "disabled", "disabled_reason": reason}
        self._request("PUT", f"/os-services/{service.id}", body)

    def enable(self, service: ComputeService) -> None:
        """Undo `disable`."""
        self._request("PUT", f"/os-services/{service.id}", {"status": "enabled"})

    def is_evacuating(self, instance: Instance) -> bool:
        """Tell an evacuation from a user's rebuild, which has the same task states."""
        query = f"/os-migrations?migration_type=evacuation&instance_uuid={instance.id}"
        found = self._request("GET", query)["migrations"]
        return any(each["status"] not in _ENDED_MIGRATIONS for each in found)

    def instances(self, host: str) -> list[Instance]:
        """Return the instances of all projects on a host."""
        query = f"/servers/detail?all_tenants=1&host={quote(host)}"
        return [
            Instance(
                id=each["id"],
                vm_state=each["OS-EXT-STS:vm_state"],
                task_state=each["OS-EXT-STS:task_state"] or "",
            )
            for each in self._request("GET", query)["servers"]
            # Nova ignores the filter for a user who may not use it.
            if each.get("OS-EXT-SRV-ATTR:host") == host
        ]

    def evacuate(self, instance: Instance) -> None:
        """Have the scheduler rebuild an instance on another host."""
        self._request("POST", f"/servers/{instance.id}/action", {"evacuate": {}})

    def _request(self, method: str, path: str, body: object = None) -> Any:
        if self._token:
            try:
                return self._send(method, self._endpoint + path, body)[0]
            except NovaError as error:
                if error.status != 401:
                    raise
        self._log_in()
        return self._send(method, self._endpoint + path, body)[0]

    def _log_in(self) -> None:
        account, self._token = self._account, ""
        domain = {"name": account.domain}
        user = {
            "name": account.username,
            "domain": domain,
            "password": account.password,
        }
        auth = {
            "identity": {"methods": ["password"], "password": {"user": user}},
            "scope": {"project": {"name": account.project, "domain": domain}},
        }
        url = account.auth_url.rstrip("/").removesuffix("/v3") + "/v3/auth/tokens"
        if self._pause and self._clock() < self._refused_at + self._pause:
            raise NovaError(self._refusal, 401)
        try:
            document, token = self._send("POST", url, {"auth": auth})
        except NovaError as error:
            if error.status == 401:
                self._refusal, self._refused_at = str(error), self._clock()
                self._pause = min(2 * self._pause or LOGIN_PAUSE, LOGIN_PAUSE_MAX)
            raise
        self._pause = 0.0
        urls = {
            endpoint["url"].rstrip("/")
            for service in document["token"].get("catalog", ())
            if service["type"] == "compute"
            for endpoint in service["endpoints"]
            if endpoint["interface"] == account.interface
            and account.region in ("", endpoint.get("region_id"))
        }
        if len(urls) != 1:
            raise NovaError(
                f"Keystone's catalog has {len(urls)} matching compute endpoints instead"
                " of one; check parameters `interface` and `region`"
            )
        self._token, self._endpoint = token, urls.pop()

    def _send(self, method: str, url: str, body: object) -> tuple[Any, str]:
        """Return the response's document and, from Keystone, the new token."""
        parts = urlsplit(url)
        target = f"{parts.path}?{parts.query}".rstrip("?")
        headers = {
            "Content-Type": "application/json",
            "OpenStack-API-Version": MICROVERSION,
        }
        if self._token:
            headers["X-Auth-Token"] = self._token
        try:
            connection = self._connection(parts.scheme, parts.netloc)
            try:
                data = None if body is None else json.dumps(body).encode()
                connection.request(method, target, data, headers)
                with connection.getresponse() as response:
                    text = response.read()
            finally:
                connection.close()
            if response.status < 300:
                return json.loads(text or "{}"), response.getheader(
                    "X-Subject-Token", ""
                )
        except (OSError, HTTPException, ValueError) as error:
            raise NovaError(f"{method} {url}: {error}") from None
        raise NovaError(
            f"{method} {url} returned HTTP {response.status}{_message(text)}",
            response.status,
        )

    def _connection(self, scheme: str, address: str) -> HTTPConnection:
        if scheme != "https":
            return HTTPConnection(address, timeout=TIMEOUT)
        context = Trust(ca_file=self._account.ca_file).context()
        return HTTPSConnection(address, timeout=TIMEOUT, context=context)


def _message(body: bytes) -> str:
    """Return the message of an OpenStack error document, as a suffix."""
    try:
        (error,) = json.loads(body).values()
        return f": {error['message']}"
    except (ValueError, AttributeError, KeyError, TypeError):
        return ""
