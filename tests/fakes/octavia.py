"""Octavia's API and driver agent over SQLite, as far as a provider can observe them."""

import sqlite3
import uuid
from pathlib import Path

from octavia_lib.api.drivers import data_models, exceptions

from clusterd.octavia_provider.translation import PARENTS

# The table, its column for the parent, and the model.
KINDS = {
    "loadbalancer": ("load_balancer", "parent", data_models.LoadBalancer),
    "pool": ("pool", "load_balancer_id", data_models.Pool),
    "member": ("member", "pool_id", data_models.Member),
    "healthmonitor": ("health_monitor", "pool_id", data_models.HealthMonitor),
    "listener": ("listener", "load_balancer_id", data_models.Listener),
    "l7policy": ("l7policy", "listener_id", data_models.L7Policy),
    "l7rule": ("l7rule", "l7policy_id", data_models.L7Rule),
}
_PLURALS = {"l7policy": "l7policies", "l7rule": "rules"}


class FakeOctavia:
    """Calls `driver` before each commit; a refusal changes nothing."""

    def __init__(self, file: Path, driver) -> None:
        self.url = f"sqlite:///{file}"
        self.driver = driver
        self.is_readable = True
        self.before_read = lambda: None
        self.statistics = {}
        self._objects: dict[str, tuple[str, dict]] = {}
        self.database = sqlite3.connect(
            file, isolation_level=None, check_same_thread=False
        )
        self.database.execute("PRAGMA synchronous = OFF")
        for table, parent, _ in KINDS.values():
            self.database.execute(
                f"CREATE TABLE {table} (id, {parent}, position, provider,"
                " provisioning_status, operating_status)"
            )

    def create(self, kind: str, parent: str = "", /, **fields) -> str:
        identifier = str(uuid.uuid4())
        fields |= {f"{kind}_id": identifier, "project_id": "red"}
        fields |= {f"{PARENTS[kind]}_id": parent} if parent else {}
        self._call(kind, "create", KINDS[kind][2](**fields))
        self._lock(parent)
        self._objects[identifier] = (kind, fields)
        self.database.execute(
            f"INSERT INTO {KINDS[kind][0]} VALUES (?, ?, ?, 'clusterd', ?, 'OFFLINE')",  # noqa: S608
            (identifier, parent, fields.get("position"), "PENDING_CREATE"),
        )
        return identifier

    def update(self, identifier: str, **changes) -> None:
        kind, fields = self._objects[identifier]
        model = KINDS[kind][2]
        new = model(**{f"{kind}_id": identifier}, **changes)
        self._call(kind, "update", model(**fields), new)
        self._lock(identifier)
        fields.update(changes)

    def delete(self, identifier: str) -> None:
        kind, fields = self._objects[identifier]
        self._call(kind, "delete", KINDS[kind][2](**fields))
        self._lock(identifier, ("ACTIVE", "ERROR"))
        self._set(identifier, "provisioning_status", "PENDING_DELETE")

    def statuses(self, identifier: str) -> tuple[str, str] | None:
        """Return the provisioning and operating status; None if the row is gone."""
        if identifier not in self._objects:
            return None
        table = KINDS[self._objects[identifier][0]][0]
        query = (
            f"SELECT provisioning_status, operating_status FROM {table} WHERE id = ?"  # noqa: S608
        )
        return self.database.execute(query, (identifier,)).fetchone()

    def get_loadbalancer(self, loadbalancer_id: str):
        self.before_read()
        if not self.is_readable:
            raise exceptions.DriverError
        return data_models.LoadBalancer.from_dict(self._nested(loadbalancer_id))

    def update_loadbalancer_status(self, status) -> None:
        for plural, changes in status.items():
            for change in changes:
                identifier = change.pop("id")
                kind = self._objects[identifier][0]
                assert plural == ("l7policies" if kind == "l7policy" else f"{kind}s")
                for column, value in change.items():
                    self._set(identifier, column, value)
                if change.get("provisioning_status") == "DELETED":
                    assert not self._children(identifier), "their quota would leak"
                    self._remove(identifier)

    def update_listener_statistics(self, statistics) -> None:
        self.statistics |= {each["id"]: each for each in statistics["listeners"]}

    def _call(self, kind: str, verb: str, *models) -> None:
        name = "health_monitor" if kind == "healthmonitor" else kind
        getattr(self.driver, f"{name}_{verb}")(*models)

    def _lock(self, identifier: str, allowed: tuple[str, ...] = ("ACTIVE",)) -> None:
        while identifier:
            kind, fields = self._objects[identifier]
            if kind == "loadbalancer":
                assert self.statuses(identifier)[0] in allowed, "it is immutable"
            self._set(identifier, "provisioning_status", "PENDING_UPDATE")
            identifier = fields.get(f"{PARENTS[kind]}_id")

    def _set(self, identifier: str, column: str, value: str) -> None:
        table = KINDS[self._objects[identifier][0]][0]
        query = f"UPDATE {table} SET {column} = ? WHERE id = ?"  # noqa: S608
        self.database.execute(query, (value, identifier))

    def _remove(self, identifier: str) -> None:
        kind = self._objects[identifier][0]
        if kind == "loadbalancer":
            return
        query = f"DELETE FROM {KINDS[kind][0]} WHERE id = ?"  # noqa: S608
        self.database.execute(query, (identifier,))
        del self._objects[identifier]
        for _, fields in self._objects.values():
            if fields.get("default_pool_id") == identifier:
                fields["default_pool_id"] = None

    def _children(self, identifier: str) -> list[str]:
        return [
            each
            for each, (kind, fields) in self._objects.items()
            if fields.get(f"{PARENTS[kind]}_id") == identifier
        ]

    def _nested(self, identifier: str) -> dict:
        kind, fields = self._objects[identifier]
        found = KINDS[kind][2](**fields).to_dict(recurse=True, render_unsets=True)
        for each in self._children(identifier):
            part = self._objects[each][0]
            if part == "healthmonitor":
                found[part] = self._nested(each)
            else:
                key = _PLURALS.get(part, f"{part}s")
                found[key] = [*(found[key] or ()), self._nested(each)]
        return found
