"""Compute operation digests and compare them with the recorded ones.

The hashed text is byte for byte the same as Pacemaker's, so either can read a history
that the other wrote.

Scheduler rules: HIS-103..105.
"""

import hashlib
import re
from dataclasses import dataclass
from enum import Enum, auto

from clusterd.model.cib import HistoryOp, RecordedDigest
from clusterd.model.integers import clamped_int
from clusterd.policy.assign.nodes import current_of
from clusterd.policy.digest import (
    digest_of,
    is_reloadable,
    is_same,
    resolve_operation,
    resolve_primitive,
)
from clusterd.policy.unpack.attribute_sets import flatten
from clusterd.policy.unpack.operations import find_op, op_meta
from clusterd.policy.unpack.parameters import parameters
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_META = "CRM_meta_"
_TIMEOUT = "CRM_meta_timeout"
_EXCLUDED = frozenset(
    {
        "id",
        "crm_feature_set",
        "op-digest",
        "on_node",
        "on_node_uuid",
        "pcmk_external_ip",
    }
)
_PRIVATE = frozenset({"passwd", "password", "user"})
"""Default private parameters, for use without a history entry (ACT-84)."""
_FENCING_OWN = frozenset({"provides", "stonith-timeout"})
"""Parameters that the fencer consumes itself, in addition to `pcmk_*`."""
_SECURE_SINCE = (3, 16, 0)
"""The feature set from which secure digests cover operations' own attributes."""
_ESCAPES = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;"})
"""Not `xml.sax.saxutils`, which imports `urllib.request`."""


class DigestMatch(Enum):
    """How a recorded operation compares with the configuration (HIS-104)."""

    MATCH = "match"
    MISMATCH = "mismatch"
    RESTART = "restart"
    UNKNOWN = "unknown"


@dataclass(slots=True)
class Digests:
    """An operation's current digests; `restart` is set only if one was recorded."""

    main: str
    secure: str
    restart: str | None
    own_attributes: bool
    """The operation has instance attributes of its own."""


class DeferredCheckKind(Enum):
    """The purpose of a deferred digest check."""

    ACTIVE = auto()
    """HIS-102: is the operation still the one that is configured?"""
    LAST_FAILURE = auto()
    """HIS-45: have the parameters changed since the failure?"""


@dataclass(frozen=True, slots=True)
class DeferredCheck:
    """A digest check that needs a bundle's assigned host (HIS-45, HIS-102)."""

    entry: HistoryOp
    check: DeferredCheckKind


def compare_digests(
    w: World,
    resource: Resource,
    node: Node,
    history_op: HistoryOp,
    task: str,
    interval_ms: int,
) -> DigestMatch:
    """Compare the recorded digests with the configuration (HIS-104)."""
    now = digests(w, resource, node, task, interval_ms, history_op)
    recorded = _recorded_restart(w, history_op)
    if recorded is not None and now.restart not in {None, recorded}:
        return DigestMatch.RESTART
    if history_op.recorded is not None:
        return compare_live(w, resource, node, history_op.recorded, task, interval_ms)
    main = history_op.get("op-digest")
    if main is None:
        return DigestMatch.UNKNOWN
    if main == now.main:
        return DigestMatch.MATCH
    if interval_ms == 0 and now.own_attributes:
        return DigestMatch.RESTART
    return DigestMatch.MISMATCH


def compare_live(
    w: World,
    resource: Resource,
    node: Node,
    recorded: RecordedDigest,
    task: str,
    interval_ms: int,
) -> DigestMatch:
    """Compare a live cluster's digest with the one that a new operation would get."""
    if not recorded.value:
        return DigestMatch.MATCH
    primitive = resolve_primitive(
        w, resource, node, recorded.agent, recorded.reloadable
    )
    spec = resolve_operation(w, resource, node, task, interval_ms)
    current = digest_of(primitive, spec)
    if is_same(recorded.value, current):
        return DigestMatch.MATCH
    if interval_ms or (not spec.params and is_reloadable(recorded.value, current)):
        return DigestMatch.MISMATCH
    return DigestMatch.RESTART


def may_reload(entry: HistoryOp) -> bool:
    """Return whether a MISMATCH of this one-off operation needs only a reload."""
    return entry.recorded is not None or entry.get("op-restart-digest") is not None


def only_private_changed(
    w: World,
    resource: Resource,
    node: Node,
    history_op: HistoryOp,
    task: str,
    interval_ms: int,
) -> bool:
    """Return whether a sanitized CIB differs only in private parameters (HIS-103)."""
    if not w.sanitized:
        return False
    now = digests(w, resource, node, task, interval_ms, history_op)
    return history_op.get("op-secure-digest") == now.secure


def device_digests(w: World, resource: Resource, node: Node) -> tuple[str, str]:
    """Return the (all, secure) digests of a fence device's parameters (ACT-84)."""
    now = digests(w, resource, node, "monitor", 0, None)
    return now.main, now.secure


def digests(
    w: World,
    resource: Resource,
    node: Node,
    task: str,
    interval_ms: int,
    history_op: HistoryOp | None,
) -> Digests:
    """Return the digests of the operation's current configuration (HIS-105).

    The result is cached, so the first `history_op` decides the restart parameters.
    """
    key = (resource.id, task, interval_ms)
    cached = node.digests.get(key)
    if isinstance(cached, Digests):
        return cached
    own = _resource_attributes(w, resource, node)
    op = find_op(resource, task, interval_ms, include_disabled=True)
    extra: dict[str, str] = {}
    if op is not None:
        extra = flatten(
            w, op.params, node=node, resource=resource, op=(task, interval_ms)
        )
    everything = hashable({**extra, **own})
    if interval_ms > 0:
        meta = op_meta(w, resource, task, interval_ms, op)
        everything[_TIMEOUT] = meta["timeout"]
    node.digests[key] = found = Digests(
        main=xml_digest(everything),
        secure=_secure(resource, everything, hashable(own), history_op),
        restart=_restart(w, everything, history_op),
        own_attributes=bool(extra),
    )
    return found


def _resource_attributes(w: World, resource: Resource, node: Node) -> dict[str, str]:
    """Return the resource's parameters, `addr` of a bundle node filled in."""
    params = parameters(w, resource, node)
    if not has_uname_address(resource, params):
        return params
    container = resource.launcher
    assert container is not None
    host = container.assigned_node or current_of(container)
    return params if host is None else {**params, "addr": host.name}


def has_uname_address(resource: Resource, params: dict[str, str]) -> bool:
    """Check whether it is a bundle connection whose address is its container's host."""
    return (
        resource.remote_connection
        and resource.launcher is not None
        and resource.bundle is not None
        and params.get("addr") == "#uname"
    )


def hashable(attributes: dict[str, str]) -> dict[str, str]:
    """Drop the attributes that are never part of a digest."""
    return {
        name: value
        for name, value in attributes.items()
        if name not in _EXCLUDED and not name.startswith(_META)
    }


def _recorded_restart(w: World, entry: HistoryOp) -> str | None:
    """Return the recorded restart digest; that of an expired failure never matches."""
    if id(entry) in w.expired_monitors:
        return "expired"
    return entry.get("op-restart-digest")


def _restart(
    w: World, attributes: dict[str, str], entry: HistoryOp | None
) -> str | None:
    """Return the digest over the parameters whose change means a restart."""
    if entry is None or _recorded_restart(w, entry) is None:
        return None
    listed = entry.get("op-force-restart")
    if listed is None:
        return xml_digest(attributes)
    names = set(listed.split())
    return xml_digest({k: v for k, v in attributes.items() if k in names})


def _secure(
    resource: Resource,
    everything: dict[str, str],
    own: dict[str, str],
    entry: HistoryOp | None,
) -> str:
    """Return the digest without private parameters."""
    private = _PRIVATE if entry is None else _listed_private(entry)
    if entry is None or _feature_set(entry) >= _SECURE_SINCE:
        chosen = everything
    elif resource.fence_device:
        chosen = {k: v for k, v in own.items() if not _is_fencing_parameter(k)}
    else:
        chosen = own
    return xml_digest({k: v for k, v in chosen.items() if k not in private})


def _listed_private(entry: HistoryOp) -> frozenset[str]:
    """Return the private parameters the agent named when the entry was written."""
    return frozenset((entry.get("op-secure-params") or "").split())


def _is_fencing_parameter(name: str) -> bool:
    """Return whether fencing itself uses the parameter, not the device."""
    return name.startswith("pcmk_") or name in _FENCING_OWN


def _feature_set(entry: HistoryOp) -> tuple[int, ...]:
    """Return the entry's `crm_feature_set`, or (0,) if it is unknown."""
    numbers = re.findall(r"[0-9]+", entry.get("crm_feature_set") or "")
    return tuple(clamped_int(each) for each in numbers) or (0,)


def xml_digest(attributes: dict[str, str]) -> str:
    """Hash attributes as one XML element: leading blank, names sorted, newline."""
    ordered = sorted(attributes.items(), key=lambda item: item[0].encode())
    text = "".join(f' {name}="{value.translate(_ESCAPES)}"' for name, value in ordered)
    line = f" <parameters{text}/>\n"
    return hashlib.md5(line.encode(), usedforsecurity=False).hexdigest()
