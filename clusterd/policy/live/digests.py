"""Map the parameter digests in the Raft log to CIB operation digests (HIS-105).

Nodes record `policy.digest` values, but the scheduler compares Pacemaker-style digests.
A digest that matches the current configuration becomes the scheduler's current digest;
any other becomes a value that never matches.
"""

from collections.abc import Mapping

from clusterd.model.resource import OperationSpec, Primitive
from clusterd.model.result import OperationResult
from clusterd.policy.digest import digest_of, is_reloadable, is_same, restart_parameters
from clusterd.policy.history.digest import hashable, xml_digest
from clusterd.policy.live.notation import milliseconds

CHANGED = "changed"
DEFAULT_TIMEOUT = 20.0
"""The default operation timeout, in seconds (INP-14)."""


def op_digests(primitive: Primitive | None, result: OperationResult) -> dict[str, str]:
    """Return the digests to be recorded for a result; unknown counts as unchanged."""
    if primitive is None:
        return {"op-digest": CHANGED}
    spec = spec_of(primitive, result.operation, result.interval)
    current = digest_of(primitive, spec)
    if not result.digest or is_same(result.digest, current):
        return {"op-digest": current_digest(primitive, spec)}
    if not is_reloadable(result.digest, current):
        return {"op-digest": CHANGED}
    restarting = restart_parameters(primitive)
    return {
        "op-digest": CHANGED,
        "op-restart-digest": xml_digest(restarting),
        "op-force-restart": " ".join(restarting),
    }


def spec_of(
    primitive: Primitive, operation: str, interval: float
) -> OperationSpec | None:
    """Return an operation's configuration, even if it is disabled (HIS-60)."""
    wanted = (operation, milliseconds(interval))
    return next(
        (
            each
            for each in primitive.operations
            if (each.name, milliseconds(each.interval)) == wanted
        ),
        None,
    )


def current_digest(primitive: Primitive, spec: OperationSpec | None) -> str:
    """Return the scheduler's digest of an operation as it is configured now."""
    own: Mapping[str, str] = spec.params if spec is not None else {}
    counted = hashable({**own, **primitive.params})
    if spec is not None and spec.interval > 0:
        counted["CRM_meta_timeout"] = str(milliseconds(effective_timeout(spec)))
    return xml_digest(counted)


def effective_timeout(spec: OperationSpec) -> float:
    """Return an operation's timeout in seconds (INP-14)."""
    return spec.timeout if spec.timeout > 0 else DEFAULT_TIMEOUT
