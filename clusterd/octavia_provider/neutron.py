"""Look up the Neutron ports of members, with Octavia's own account and endpoint."""

import logging
from collections.abc import Callable, Collection, Iterable, Iterator
from functools import cache
from importlib import import_module
from ipaddress import ip_address
from typing import Any
from urllib.parse import urlencode

from oslo_config import cfg

from clusterd.octavia_provider.cluster import ObjectDocument, Ports

TIMEOUT = 10.0
_BATCH = 40
"""Addresses in one request; uWSGI's default limit for its head is 4 KiB."""
_PORT_FIELDS = ("fixed_ips", "device_owner", "device_id")
_FLOATING_IP = "network:floatingip"
"""The `device_owner` of a floating IP's port. That port belongs to no project."""
_LOG = logging.getLogger(__name__)


class NeutronError(Exception):
    """Neutron or Keystone has not answered, or has refused the request."""


def _get(path: str) -> Any:
    """Return the document of a GET request to Neutron."""
    own = cfg.CONF.neutron
    if "endpoint_override" in own:  # Octavia 13 and newer.
        session, url = _session("neutron"), own.endpoint_override
        interface, options = own.valid_interfaces, {}
    else:
        session, url = _session("service_auth"), own.endpoint
        interface = own.endpoint_type
        options = {"verify": not own.insecure and (own.ca_certificates_file or True)}
    url = url or session.get_endpoint(
        service_type="network",
        service_name=own.service_name,
        interface=interface,
        region_name=own.region_name,
    )
    base = url.rstrip("/").removesuffix("/v2.0")
    return session.get(base + path, **options).json()


@cache
def _session(section: str) -> Any:
    # Octavia is not a dependency: this code is loaded into its processes.
    keystone = import_module("octavia.common.keystone")
    session = keystone.KeystoneSession(section).get_session()
    session.timeout = TIMEOUT
    return session


class Neutron:
    """A client that only lists ports and floating IPs."""

    def __init__(self, get: Callable[[str], Any] = _get) -> None:
        self._get = get

    def ports(self, addresses: Collection[str]) -> Ports:
        """Return the ports of these addresses in all networks. Raises NeutronError."""
        wanted = sorted({str(ip_address(each)) for each in addresses})
        found: Ports = {each: {} for each in wanted}
        try:
            for start in range(0, len(wanted), _BATCH):
                for port, project in self._owned_ports(wanted[start : start + _BATCH]):
                    for each in port["fixed_ips"]:
                        if (ip := str(ip_address(each["ip_address"]))) in found:
                            found[ip][each["subnet_id"]] = project
        except Exception as error:  # Those of keystoneauth, or a malformed document.
            raise NeutronError(f"{type(error).__name__}: {error}") from error
        return found

    def with_ports(self, objects: Iterable[ObjectDocument]) -> list[ObjectDocument]:
        """Add `ports` to the members. If Neutron fails, no new address is accepted."""
        listed = list(objects)
        try:
            ports = self.ports({ip for each in listed for ip in _addresses(each)})
        except NeutronError as error:
            _LOG.warning("clusterd could not look up members in Neutron: %s", error)
            ports = {}
        return [
            {**each, "ports": {ip: ports[ip] for ip in used if ip in ports}}
            if (used := _addresses(each))
            else each
            for each in listed
        ]

    def _owned_ports(self, addresses: list[str]) -> Iterator[tuple[Any, str]]:
        """Yield each port with its project, or with that of its floating IP."""
        filters = [("fixed_ips", f"ip_address={each}") for each in addresses]
        ports = list(self._list("ports", filters, *_PORT_FIELDS))
        filters = [
            ("id", each["device_id"])
            for each in ports
            if each["device_owner"] == _FLOATING_IP and not each["project_id"]
        ]
        floating = self._list("floatingips", filters) if filters else ()
        projects = {each["id"]: each["project_id"] for each in floating}
        for each in ports:
            yield each, each["project_id"] or projects.get(each["device_id"]) or ""

    def _list(
        self, collection: str, filters: list[tuple[str, str]], *fields: str
    ) -> Iterator[Any]:
        query = [*(("fields", e) for e in ("id", "project_id", *fields)), *filters]
        marker: list[tuple[str, str]] = []
        while True:
            page = self._get(f"/v2.0/{collection}?{urlencode(query + marker)}")
            yield from page[collection]
            links = page.get(f"{collection}_links", ())
            if not any(each["rel"] == "next" for each in links):
                return
            marker = [("marker", page[collection][-1]["id"])]


def _addresses(document: ObjectDocument) -> list[str]:
    attributes = document["attributes"] or {}
    given = (attributes.get(key) for key in ("address", "monitor_address"))
    return [str(ip_address(each)) for each in given if each]
