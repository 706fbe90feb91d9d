"""Refuse the imported databases whose agents can lose commits in a failover.

`status` cannot see such a loss, so the import is the only place to report it.
"""

from collections.abc import Mapping

from clusterd.config.import_report import ImportReport
from clusterd.model.configuration import Configuration
from clusterd.model.inheritance import possible_params
from clusterd.model.resource import Bundle, Clone, Primitive, Resource, primitives_of

_MYSQL = (
    "its replication is asynchronous, or becomes so after a timeout; use"
    " `clusterd:Galera` (docs/howto/run-galera.md)"
)
_CAUSES = {
    "pgsqlms": "it can promote a replica that is behind, even with synchronous"
    " replication; use `clusterd:PostgreSQL`, or correct the agent's choice of replica"
    " (both in docs/howto/run-pgsqlms.md)",
    "pgsql": "its replication is asynchronous; use `clusterd:PostgreSQL`"
    " (docs/howto/run-postgresql.md), or set `rep_mode: sync`",
    "redis": "it can promote an empty server, whose replicas then discard their data;"
    " use `clusterd:Redis` (docs/howto/run-redis.md)",
    "mysql": _MYSQL,
    "mariadb": _MYSQL,
}
"""By the type of an OCF agent: how it loses commits, and the alternative."""


def report_unsafe_databases(
    configuration: Configuration, lines: Mapping[str, int], report: ImportReport
) -> None:
    """Report each replicated database that can lose commits as refused."""
    for top in filter(_is_promotable, configuration.resources):
        for each in primitives_of(top):
            if cause := _cause_of_loss(configuration, each):
                text = (
                    f"`{each.name}` can lose acknowledged writes in a failover with"
                    f" the agent {each.agent}: {cause}"
                )
                report.refused(lines.get(each.name, 0), text)


def _is_promotable(top: Resource) -> bool:
    if isinstance(top, Bundle):
        return bool(top.promoted_maximum)
    return isinstance(top, Clone) and top.promotable


def _cause_of_loss(configuration: Configuration, primitive: Primitive) -> str | None:
    agent = primitive.agent
    if agent.standard != "ocf":
        return None
    if agent.type == "pgsql":
        modes = {e.get("rep_mode") for e in possible_params(configuration, primitive)}
        if modes == {"sync"}:
            return None
    return _CAUSES.get(agent.type)
