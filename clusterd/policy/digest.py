"""Parameter digests that detect configuration changes in a live cluster (HIS-105)."""

from hashlib import sha256
from json import dumps

from clusterd.model.resource import OperationSpec, Primitive


def digest_of(primitive: Primitive, spec: OperationSpec | None = None) -> str:
    """Return a stable digest of the resource's agent and parameters.

    A recurring operation adds its own parameters and its timeout, so that changing them
    reschedules only that operation. If the agent has reloadable parameters, a second
    digest follows after a slash; it covers the parameters that need a restart.
    """
    parts: list[object] = [str(primitive.agent), sorted(primitive.params.items())]
    if spec is not None and spec.params:
        parts.append(sorted(spec.params.items()))
    if spec is not None and spec.interval:
        parts.append(round(spec.timeout * 1000))
        return _hashed(parts)
    if not primitive.reloadable:
        return _hashed(parts)
    restart = [parts[0], sorted(restart_parameters(primitive).items())]
    return f"{_hashed(parts)}/{_hashed(restart)}"


def restart_parameters(primitive: Primitive) -> dict[str, str]:
    """Return the parameters that cannot be changed without a restart."""
    reloadable = primitive.reloadable
    return {k: v for k, v in primitive.params.items() if k not in reloadable}


def is_same(recorded: str, current: str) -> bool:
    """Return whether the two digests describe the same configuration."""
    return recorded.partition("/")[0] == current.partition("/")[0]


def is_reloadable(recorded: str, current: str) -> bool:
    """Return whether the digests differ at most in reloadable parameters."""
    before = recorded.partition("/")[2]
    return bool(before) and before == current.partition("/")[2]


def _hashed(parts: list[object]) -> str:
    return sha256(dumps(parts).encode()).hexdigest()[:32]
