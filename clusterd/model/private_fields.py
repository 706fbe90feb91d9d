"""The fields of a load balancer that can hold credentials.

Role `read` never gets their values, and `clusterctl report` masks them. The Octavia
documents, the diff and the report all use this list.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, fields, is_dataclass
from typing import TypeAlias

from clusterd.model.load_balancer import LoadBalancer, MatchField, RawLines

Keys: TypeAlias = tuple[str, ...]
"""The keys that lead to a value inside a load balancer, without list indexes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PrivateField:
    """One field, by its name in each representation."""

    stored: Keys
    """The last keys in a `LoadBalancer`, and in its JSON."""
    written: tuple[Keys, ...]
    """The last keys in the YAML text, for each way to write it."""
    octavia: tuple[str, str] | None = None
    """The kind of Octavia object and its attribute."""


PRIVATE_FIELDS = (
    PrivateField(
        stored=("check", "path"),
        written=(("check", "path"),),
        octavia=("healthmonitor", "url_path"),
    ),
    PrivateField(
        stored=("routes", "redirect"),
        written=(("routes", "redirect"),),
        octavia=("l7policy", "redirect_url"),
    ),
    PrivateField(
        stored=("routes", "redirect"),
        written=(("routes", "redirect-prefix"),),
        octavia=("l7policy", "redirect_prefix"),
    ),
    PrivateField(
        stored=("matches", "value"),
        written=tuple(
            ("routes", each.value, *form)
            for each in MatchField
            if each is not MatchField.CLIENT_CERTIFICATE
            for form in ((), ("value",))
        ),
        octavia=("rule", "value"),
    ),
    *(
        PrivateField(
            stored=("raw", each.name), written=(("haproxy", each.name.rstrip("_")),)
        )
        for each in fields(RawLines)
    ),
)

_STORED = frozenset(each.stored for each in PRIVATE_FIELDS)
_WRITTEN = frozenset(keys for each in PRIVATE_FIELDS for keys in each.written)
_OCTAVIA = frozenset(each.octavia for each in PRIVATE_FIELDS)


def is_private_stored(keys: Sequence[str]) -> bool:
    """Return whether these field names lead to a private value of a `LoadBalancer`."""
    return tuple(keys[-2:]) in _STORED


def is_private_written(keys: Keys) -> bool:
    """Return whether these YAML keys lead to a private value of a load balancer."""
    return keys[-2:] in _WRITTEN or keys[-3:] in _WRITTEN


def is_private_attribute(kind: str, name: str) -> bool:
    """Return whether an attribute of an Octavia object is private."""
    return (kind, name) in _OCTAVIA


def private_values(balancer: LoadBalancer) -> set[str]:
    """Return the values of all private fields that are set."""
    return set(_private_values(balancer, ()))


def _private_values(value: object, keys: Keys) -> Iterator[str]:
    if isinstance(value, tuple):
        for each in value:
            yield from _private_values(each, keys)
    elif is_dataclass(value):
        for each in fields(value):
            yield from _private_values(getattr(value, each.name), (*keys, each.name))
    elif isinstance(value, str) and value and is_private_stored(keys):
        yield value
