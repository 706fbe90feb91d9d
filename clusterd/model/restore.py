"""The record of a cluster's restore from a backup."""

from dataclasses import dataclass

from clusterd.model.names import NodeName
from clusterd.model.status import Hold


@dataclass(frozen=True, slots=True, kw_only=True)
class FormerMember:
    """A full member of the backed-up cluster; `address` is as in `Member`."""

    name: NodeName
    address: str


@dataclass(frozen=True, slots=True, kw_only=True)
class RestoreRecord:
    """The cluster that a backup came from, and whether its restore is confirmed.

    Until an operator confirms that the old cluster is gone, the cluster stays in
    maintenance and fences no node.
    """

    members: tuple[FormerMember, ...]
    fingerprint: str
    """The SHA-256 of the old cluster's CA certificate."""
    is_confirmed: bool = False
    maintenance: Hold | None = None
    """The backup's own cluster maintenance, which takes effect on confirmation."""
