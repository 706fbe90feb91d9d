"""A stable hash of what an operation was configured with (HIS-105)."""

from hashlib import sha256
from json import dumps

from clusterd.model.resource import OperationSpec, Primitive


def digest_of(primitive: Primitive, spec: OperationSpec | None = None) -> str:
    """Return the digest of agent and parameters; equal text, equal configuration.

    A recurring operation adds its own parameters and its time limit, so that a
    change of these begins it anew and nothing else. Where the agent can take over
    some parameters while the resource runs, a second digest follows behind a slash:
    of the others, whose change means a restart.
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
    """Return the parameters whose change means a restart."""
    reloadable = primitive.reloadable
    return {k: v for k, v in primitive.params.items() if k not in reloadable}


def is_same(recorded: str, today: str) -> bool:
    """Tell whether nothing at all was changed."""
    return recorded.partition("/")[0] == today.partition("/")[0]


def is_reloadable(recorded: str, today: str) -> bool:
    """Tell whether only what the agent takes over while it runs was changed."""
    before = recorded.partition("/")[2]
    return bool(before) and before == today.partition("/")[2]


def _hashed(parts: list[object]) -> str:
    return sha256(dumps(parts).encode()).hexdigest()[:32]
