"""Read the objects of this provider and their statuses from Octavia's database."""

from dataclasses import dataclass

from sqlalchemy import create_engine, text

from clusterd.octavia_provider.settings import PROVIDER
from clusterd.octavia_provider.translation import PARENTS

_POOL = "JOIN pool p ON p.load_balancer_id = b.id"
_LISTENER = "JOIN listener l ON l.load_balancer_id = b.id"
_POLICY = f"{_LISTENER} JOIN l7policy y ON y.listener_id = l.id"
_SOURCES = {  # The table's alias, the parent, the position and the joins.
    "loadbalancer": ("b", "''", "0", ""),
    "pool": ("p", "b.id", "0", _POOL),
    "member": ("x", "p.id", "0", f"{_POOL} JOIN member x ON x.pool_id = p.id"),
    "healthmonitor": (
        *("x", "p.id", "0"),
        f"{_POOL} JOIN health_monitor x ON x.pool_id = p.id",
    ),
    "listener": ("l", "b.id", "0", _LISTENER),
    "l7policy": ("y", "l.id", "y.position", _POLICY),
    "l7rule": ("x", "y.id", "0", f"{_POLICY} JOIN l7rule x ON x.l7policy_id = y.id"),
}
# One statement, so that all rows are of the same moment.
_RECORDS = " UNION ALL ".join(
    f"SELECT b.id, {list(PARENTS).index(kind)}, {position}, {own}.id, {parent},"  # noqa: S608
    f" {own}.provisioning_status, {own}.operating_status FROM load_balancer b {joins}"
    " WHERE b.provider = :provider AND b.provisioning_status <> 'DELETED'"
    f" AND {own}.provisioning_status <> 'DELETED'"
    for kind, (own, parent, position, joins) in _SOURCES.items()
)
_STATUS = "SELECT provisioning_status FROM load_balancer WHERE id = :id"


@dataclass(frozen=True, slots=True)
class Record:
    """An object in Octavia's database."""

    kind: str
    id: str
    parent: str
    provisioning: str
    operating: str

    @property
    def is_pending(self) -> bool:
        """Whether Octavia waits for the provider."""
        return self.provisioning.startswith("PENDING_")


class Records:
    """Octavia's database; it is only read."""

    def __init__(self, url: str) -> None:
        self._engine = create_engine(url, pool_pre_ping=True)

    def read(self) -> list[list[Record]]:
        """Return each load balancer's objects: by kind, and policies by position."""
        with self._engine.connect() as connection:
            rows = connection.execute(text(_RECORDS), {"provider": PROVIDER}).all()
        found: dict[str, list[Record]] = {}
        for balancer, rank, _, *fields in sorted(map(tuple, rows)):
            found.setdefault(balancer, []).append(Record([*PARENTS][rank], *fields))
        return list(found.values())

    def status(self, balancer: str) -> str | None:
        """Return the provisioning status of a load balancer, also of a deleted one."""
        with self._engine.connect() as connection:
            return connection.execute(text(_STATUS), {"id": balancer}).scalar()

    def close(self) -> None:
        """Close the connections."""
        self._engine.dispose()
