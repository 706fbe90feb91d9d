"""The nodes, resources and files of the storm's cluster."""

import copy
from collections.abc import Mapping
from typing import Any

from scripts.lab.rack import NETWORK

Tree = dict[str, Any]
"""Nested mappings, as in a YAML document."""

VOTERS = ("n1", "n2", "n3")
REMOTE = "n4"
NODES = (*VOTERS, REMOTE)
PAIR = VOTERS[:2]
PAIR_KINDS = ("bare", "fence", "storage", "available", "witness")
SHARE = "/lab/share"
"""The directory of a pair's tie-breaker."""

SERVICE = "/usr/bin/python3 -IS /usr/local/lib/storm-service.py"
APP_PORT, PAGE_PORT = 8090, 8080
DATABASES = "/run/storm"
"""Directory of the state files of the promotable clone."""
MANAGED_FILE = "/etc/storm/page.conf"
SECRET = "page-token"  # noqa: S105  # Its name.
HEADER = "X-Storm"
FIRST_LABEL = "first"
EXCLUSIVE_PROGRAMS = ("app", "job")
"""Programs that are never cloned."""
DEPOT_UNIT = "storm-depot"
SLOW_UNIT, SLOW_ADDRESS = "storm-slow", f"{NETWORK}.70"
"""A unit whose stop can be made to hang, and the address that it adds."""

_TIMEOUT = {"timeout": "8s"}
_OPERATIONS = {
    "start": _TIMEOUT,
    "stop": _TIMEOUT,
    "monitor": [{"interval": "10s", **_TIMEOUT}],
}


def command_of(program: str, label: str) -> str:
    """Return the command line of a process resource."""
    if program == "page":  # Has a child, which a stop must end too.
        return f"/bin/sh -c '{SERVICE} page {label} {PAGE_PORT} & wait'"
    return f"{SERVICE} {program} {label}" + (f" {APP_PORT}" if program == "app" else "")


def process_resource(program: str, label: str, **params: str) -> Tree:
    """Return the configuration of a process resource."""
    return {
        "agent": "clusterd:Process",
        "params": {
            "command": command_of(program, label),
            "stop_timeout": "3s",
            **params,
        },
        "operations": copy.deepcopy(_OPERATIONS),
    }


def header_lines(label: str) -> list[str]:
    """Return the HAProxy lines that put `label` into every response."""
    return [f"http-response set-header {HEADER} {label}"]


def first_configuration() -> Tree:
    """Return the configuration; rounds change its values, but restore its structure."""
    listener = {
        "port": 80,
        "members": [{"resource": "pages", "port": PAGE_PORT}],
        "haproxy": {"frontend": header_lines(FIRST_LABEL)},
    }
    resources = {
        "vip": {
            "agent": "clusterd:VIP",
            "params": {"ip": f"{NETWORK}.20", "prefix": "24"},
            "operations": copy.deepcopy(_OPERATIONS),
        },
        "app": process_resource("app", FIRST_LABEL, check=f"tcp:{APP_PORT}"),
        "page": process_resource(
            "page",
            FIRST_LABEL,
            check=f"tcp:{PAGE_PORT}",
            environment=f"secret:{SECRET}",
        ),
        "db": {
            "agent": "clusterd:Stateful",
            "params": {"state": f"{DATABASES}/{FIRST_LABEL}"},
            "operations": {
                name: dict(_TIMEOUT) for name in ("start", "stop", "promote", "demote")
            },
        },
    }
    return {
        "cluster": {"name": "storm"},
        "nodes": {REMOTE: {"kind": "remote"}},
        "resources": resources,
        "groups": {"office": {"members": ["vip", "app"]}},
        "clones": {
            "pages": {"resource": "page"},
            "dbs": {"resource": "db", "promotable": True},
        },
        "constraints": {
            "location": [{"resource": "pages", "prefers": REMOTE, "score": 1}]
        },
        "load-balancers": {
            "web": {"address": f"{NETWORK}.40", "listeners": {"http": listener}}
        },
    }


def pair_configuration(kind: str) -> Tree:
    """Return the configuration for one of `PAIR_KINDS`, without a fence device."""
    changes: dict[str, dict[str, object]] = {
        "bare": {"cluster/properties/fencing": False},
        "fence": {"cluster/properties/priority-fencing-delay": "6s"},
        "storage": {"cluster/properties/tiebreaker": SHARE},
        "witness": {},
        "available": {
            "cluster/properties/fencing": False,
            "defaults/on-doubt": "start",
            "clones/dbs/meta/on-doubt": "stop",
        },
    }
    without_remote = {"nodes": None, "constraints": None}
    return with_changes(first_configuration(), {**without_remote, **changes[kind]})


def value_at(tree: Tree, path: str) -> Any:
    """Return the value at a path such as `resources/vip`, or None."""
    found: Any = tree
    for key in path.split("/"):
        found = found.get(key) if isinstance(found, dict) else None
    return found


def with_changes(tree: Tree, changes: Mapping[str, object]) -> Tree:
    """Return a copy of `tree` with new values at these paths; None deletes one."""
    changed = copy.deepcopy(tree)
    for path, value in changes.items():
        *parents, last = path.split("/")
        parent = changed
        for key in parents:
            parent = parent.setdefault(key, {})
        if value is None:
            parent.pop(last, None)
        else:
            parent[last] = copy.deepcopy(value)
    return changed
