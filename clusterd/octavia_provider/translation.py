"""Convert the objects of octavia-lib, as dictionaries, to those of the cluster.

An attribute that is not known here is passed on, so that the cluster refuses it.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from clusterd.octavia_provider.cluster import ObjectDocument

Model = Mapping[str, Any]

PARENTS = {
    "loadbalancer": "",
    "pool": "loadbalancer",
    "member": "pool",
    "healthmonitor": "pool",
    "listener": "loadbalancer",
    "l7policy": "listener",
    "l7rule": "l7policy",
}
"""Octavia's kinds of objects. Each comes after those that it can refer to."""

_PARTS = {
    "pools": "pool",
    "members": "member",
    "healthmonitor": "healthmonitor",
    "listeners": "listener",
    "l7policies": "l7policy",
    "rules": "l7rule",
}
_KEPT_BY_OCTAVIA = {
    *_PARTS,
    *(f"{each}_id" for each in PARENTS),
    *("default_pool", "description", "position", "vip_port_id", "vip_network_id"),
    "vip_sg_ids",  # The port is not bound, so no security group applies to it.
}
_POOL_TLS = (
    *("tls_container_ref", "ca_tls_container_ref", "crl_container_ref"),
    *("tls_ciphers", "tls_versions", "alpn_protocols"),
)
_HTTP_CHECK = ("http_method", "url_path", "expected_codes", "http_version")


def document(
    kind: str, identifier: str, parent: str, attributes: dict[str, Any] | None
) -> ObjectDocument:
    """Return an object of a request."""
    own = "rule" if kind == "l7rule" else kind
    return {"kind": own, "id": identifier, "parent": parent, "attributes": attributes}


def flatten(kind: str, model: Model, parent: str = "") -> Iterator[ObjectDocument]:
    """Yield an object and then its parts."""
    identifier = model[f"{kind}_id"]
    parent = parent or model.get(f"{PARENTS[kind]}_id") or ""
    yield document(kind, identifier, parent, _attributes(kind, model))
    for key, part in _PARTS.items():
        found = model.get(key) or []
        for each in found if isinstance(found, list) else [found]:
            yield from flatten(part, each, identifier)


def _attributes(kind: str, model: Model) -> dict[str, Any]:
    found = {}
    for key, value in model.items():
        if key in _KEPT_BY_OCTAVIA or key.endswith("_container_data"):
            continue
        if key == "project_id" and kind != "loadbalancer":
            continue
        if value and key.endswith(("_container_ref", "_container_refs")):
            # Octavia leaves out a certificate that it could not read.
            if data := model.get(f"{key.rpartition('_')[0]}_data"):
                found[key] = _pem(data)
        elif key == "flavor":
            found["flavor_id"] = value or None
        elif key == "availability_zone":
            found[key] = value or None
        elif key == "vnic_type":
            found["request_sriov"] = value not in (None, "normal")
        elif key == "name":
            found[key] = "".join(each for each in value or "" if each.isprintable())
        else:
            found[key] = value
    return found | dict.fromkeys(_without_effect(kind, model))


def _without_effect(kind: str, model: Model) -> tuple[str, ...]:
    """Return the attributes that Octavia fills in where they do not apply."""
    if kind == "listener" and model.get("protocol") not in (None, "TERMINATED_HTTPS"):
        return ("tls_ciphers", "tls_versions", "alpn_protocols")
    if kind == "pool" and not model.get("tls_enabled", True):
        return _POOL_TLS
    if kind == "healthmonitor" and not model.get("type", "HTTP").startswith("HTTP"):
        return _HTTP_CHECK
    if kind == "l7policy" and model.get("action") in ("REJECT", "REDIRECT_TO_POOL"):
        return ("redirect_http_code",)
    if kind == "l7rule" and model.get("type") in ("HOST_NAME", "PATH", "FILE_TYPE"):
        return ("key",)
    return ()


def _pem(data: Any) -> Any:
    if isinstance(data, list):
        return [_pem(each) for each in data]
    if isinstance(data, Mapping):
        parts = (data["certificate"], *data["intermediates"], data["private_key"])
        return "".join(f"{_pem(each).strip()}\n" for each in parts)
    return data.decode(errors="replace") if isinstance(data, bytes) else data
