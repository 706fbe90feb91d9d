"""Convert resource options into CIB meta-attributes (INP-40..50)."""

from collections.abc import Iterable, Iterator

from clusterd.model.cib import Block
from clusterd.model.resource import Meta, Ruled
from clusterd.policy.live.notation import Pair, boolean, duration, role, score
from clusterd.policy.to_cib.blocks import blocks


def meta_blocks(
    identity: str, meta: Meta, rules: Iterable[Ruled] = (), own: Iterable[Pair] = ()
) -> tuple[Block, ...]:
    """Return the meta-attribute sets; `own` wins over `meta` (INP-17)."""
    choices = ((each.when, each.meta) for each in rules)
    return blocks(identity, [*own, *meta_pairs(meta)], choices)


def meta_pairs(meta: Meta) -> Iterator[Pair]:
    """Yield the options that are set; clusterd's own too, so they are inherited."""
    written = {
        "target-role": meta.target_role and role(meta.target_role),
        "is-managed": _boolean(meta.is_managed),
        "maintenance": _boolean(meta.maintenance),
        "priority": _score(meta.priority),
        "resource-stickiness": _score(meta.stickiness),
        "migration-threshold": _score(meta.migration_threshold),
        "failure-timeout": _duration(meta.failure_timeout),
        "critical": _boolean(meta.critical),
        "on-doubt": meta.on_doubt and meta.on_doubt.value,
        "release": meta.release and meta.release.value,
        "events": _boolean(meta.events),
        "requires": meta.requires and meta.requires.value,
        "multiple-active": meta.multiple_active and meta.multiple_active.value,
        "allow-migrate": _boolean(meta.allow_migrate),
        "remote-node": meta.remote_node,
    }
    for name, value in written.items():
        if value is not None:
            yield name, value
    yield from meta.extra.items()


# A value, not a switch.
def _boolean(value: bool | None) -> str | None:  # noqa: FBT001
    return None if value is None else boolean(value)


def _score(value: int | None) -> str | None:
    return None if value is None else score(value)


def _duration(value: float | None) -> str | None:
    return None if value is None else duration(value)
