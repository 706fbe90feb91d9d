"""Parse the cluster options, including their legacy names.

Scheduler rules: INP-19.
"""

from collections.abc import Callable, Mapping
from typing import Any, TypeVar

from clusterd.policy.unpack.attribute_sets import merge, sort_blocks
from clusterd.policy.unpack.values import (
    parse_bool,
    parse_int,
    valid_interval,
    valid_score,
)
from clusterd.policy.world.enums import QuorumPolicy
from clusterd.policy.world.world import Options, World

_T = TypeVar("_T")
_POLICIES = {policy.value: policy for policy in QuorumPolicy}
_FIRST_BLOCK = "cib-bootstrap-options"
_LEGACY = {
    "fencing-enabled": "stonith-enabled",
    "fencing-action": "stonith-action",
    "fencing-timeout": "stonith-timeout",
    "stop-removed-resources": "stop-orphan-resources",
    "cancel-removed-actions": "stop-orphan-actions",
}
_SWITCHES = {
    "symmetric": "symmetric-cluster",
    "fencing_enabled": "fencing-enabled",
    "have_watchdog": "have-watchdog",
    "concurrent_fencing": "concurrent-fencing",
    "startup_fencing": "startup-fencing",
    "stop_all": "stop-all-resources",
    "stop_removed_resources": "stop-removed-resources",
    "cancel_removed_actions": "cancel-removed-actions",
    "maintenance": "maintenance-mode",
    "start_failure_is_fatal": "start-failure-is-fatal",
    "startup_probes": "enable-startup-probes",
    "fence_remote_without_quorum": "fence-remote-without-quorum",
    "shutdown_lock": "shutdown-lock",
}
_DURATIONS = {
    "priority_fencing_delay": "priority-fencing-delay",
    "node_pending_timeout": "node-pending-timeout",
    "shutdown_lock_limit": "shutdown-lock-limit",
}
_SCORES = {
    "health_base": "node-health-base",
    "health_green": "node-health-green",
    "health_yellow": "node-health-yellow",
    "health_red": "node-health-red",
}
_CHOICES = {
    "fencing_action": ("fencing-action", ("reboot", "off")),
    "placement_strategy": (
        "placement-strategy",
        ("default", "utilization", "minimal", "balanced"),
    ),
    "health_strategy": (
        "node-health-strategy",
        ("none", "migrate-on-red", "only-green", "progressive", "custom"),
    ),
}
_TEXTS = {
    "fencing_timeout": "fencing-timeout",
    "cluster_delay": "cluster-delay",
    "batch_limit": "batch-limit",
    "migration_limit": "migration-limit",
    "cluster_name": "cluster-name",
}


def unpack_options(w: World) -> None:
    """Read quorum and the cluster options (INP-1, INP-19, INP-36)."""
    w.quorate = parse_bool(w.cib.get("have-quorum")) is True
    table = _table(w)
    found: dict[str, Any] = {}
    for option, name in _SWITCHES.items():
        found[option] = _valid(w, table, name, parse_bool)
    for option, name in _DURATIONS.items():
        found[option] = _valid(w, table, name, valid_interval)
    for option, name in _SCORES.items():
        found[option] = _valid(w, table, name, _plain_score)
    for option, (name, choices) in _CHOICES.items():
        found[option] = _valid(w, table, name, _one_of(choices))
    for option, name in _TEXTS.items():
        found[option] = _text(table, name)
    options = Options(**{k: v for k, v in found.items() if v is not None})
    options.startup_fencing = options.startup_fencing and options.fencing_enabled
    policy = _valid(w, table, "no-quorum-policy", _policy)
    options.no_quorum_policy = _allowed_policy(w, options, policy)
    w.options = options


def _table(w: World) -> dict[str, str]:
    """INP-17: the bootstrap block goes first, whatever its score."""
    table: dict[str, str] = {}
    blocks = list(sort_blocks(None, w.cib.options))
    blocks.sort(key=lambda block: block.id != _FIRST_BLOCK)
    for block in blocks:
        merge(w, table, (block,))
    return table


def _text(table: Mapping[str, str], name: str) -> str | None:
    value = table.get(name)
    legacy = _LEGACY.get(name)
    return table.get(legacy) if value is None and legacy else value


def _valid(
    w: World, table: Mapping[str, str], name: str, parse: Callable[[str], _T | None]
) -> _T | None:
    """Return the value; None, with a notice, if the text is invalid."""
    text = _text(table, name)
    if text is None:
        return None
    value = parse(text)
    if value is None:
        w.notices.append(f"option {name}: `{text}` is invalid; using the default")
    return value


def _one_of(choices: tuple[str, ...]) -> Callable[[str], str | None]:
    def parse(text: str) -> str | None:
        return text.lower() if text.lower() in choices else None

    return parse


def _plain_score(text: str) -> int | None:
    """Parse a score without resolving health colours, which it may define."""
    return valid_score(None, text)


def _policy(text: str) -> QuorumPolicy | None:
    name = "fence" if text.lower() == "suicide" else text.lower()
    return _POLICIES.get(name)


def _allowed_policy(
    w: World, options: Options, policy: QuorumPolicy | None
) -> QuorumPolicy:
    """Allow `fence` only with fencing enabled and quorum once held (INP-36)."""
    if policy is not QuorumPolicy.FENCE:
        return policy or QuorumPolicy.STOP
    panic = parse_int(w.cib.get("no-quorum-panic")) or 0
    if options.fencing_enabled and (w.quorate or panic != 0):
        return policy
    return QuorumPolicy.STOP
