"""The provider agent: make the cluster match Octavia's database, and report back.

Octavia takes no request for a load balancer while it is pending, so a provisioning
status that the agent has read as pending stays so until the agent changes it. It
changes no other. Only one agent may run.
"""

import logging
import threading
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import replace
from functools import partial
from multiprocessing.synchronize import Event
from typing import Any, Protocol

from octavia_lib.api.drivers import driver_lib, exceptions
from oslo_config import cfg

from clusterd.octavia_provider.cluster import (
    ClusterClient,
    ObjectDocument,
    RefusedError,
    Report,
)
from clusterd.octavia_provider.neutron import Neutron
from clusterd.octavia_provider.records import Record, Records
from clusterd.octavia_provider.settings import configured_client, database_url
from clusterd.octavia_provider.translation import PARENTS, document, flatten

POLL_INTERVAL = 1.0
REPORT_INTERVAL = 5.0
RESEND_INTERVAL = 600.0
"""Seconds after which a load balancer is sent again although nothing has changed."""
RETRY_INTERVAL = 30.0
"""The same after a refusal; an address may have become free, for example."""
TIMEOUT = 35.0
"""Longer than the time that clusterd-web allows a request."""
READ_ATTEMPTS = 3
"""Octavia cannot return a load balancer of which a certificate has been deleted."""

_PORTS_JOB = "the Neutron ports of members"
_LOG = logging.getLogger(__name__)


class Octavia(Protocol):
    """The part of `DriverLibrary` that the agent uses."""

    def get_loadbalancer(self, loadbalancer_id: str) -> Any:
        """Return a load balancer with its parts as dictionaries, or None."""

    def update_loadbalancer_status(self, status: dict[str, Any]) -> None:
        """Store statuses; DELETED removes an object."""

    def update_listener_statistics(self, statistics: dict[str, Any]) -> None:
        """Store counters."""


def _in_thread(work: Callable[[], None]) -> None:
    threading.Thread(target=work, daemon=True).start()


class Agent:
    """All that it remembers only saves requests, so it may restart at any time.

    Each load balancer has at most one job. Jobs run one at a time, except while they
    read from Octavia or Neutron: a read that fails is slow, and must not delay others.
    """

    def __init__(
        self,
        cluster: ClusterClient,
        records: Records,
        octavia: Octavia,
        neutron: Neutron,
        clock: Callable[[], float] = time.monotonic,
        spawn: Callable[[Callable[[], None]], None] = _in_thread,
    ) -> None:
        self._cluster = cluster
        self._records = records
        self._octavia = octavia
        self._neutron = neutron
        self._clock = clock
        self._spawn = spawn
        self._turn = threading.Lock()
        self._busy: set[str] = set()
        self._next_report = 0.0
        self._sent: dict[str, tuple[int | None, float]] = {}
        """The cluster's revision after the last request, and when the next is due."""
        self._outdated: dict[str, float] = {}
        """Since when a load balancer cannot be read, or is itself refused."""
        self._sent_ports: object = None
        """The ports that the cluster has, and the reports for which it got them."""
        self._failed_reads: Counter[str] = Counter()
        self._warnings: dict[str, str] = {}
        self._remarks: dict[str, str] = {}

    def run_once(self) -> None:
        """Work on the pending load balancers, and on the others when that is due."""
        busy = self._busy.copy()  # First: a job that ends now outdates its records.
        trees = self._records.read()
        settled = []
        for tree in (each for each in trees if each[0].id not in busy):
            if any(each.is_pending for each in tree):
                self._start_job(tree[0].id, partial(self._complete, tree))
            else:
                settled.append(tree)
        if self._clock() >= self._next_report:
            self._next_report = self._clock() + REPORT_INTERVAL
            with self._logged("cannot read the statuses"):
                self._compare(settled, {each[0].id for each in trees})

    def _start_job(self, name: str, work: Callable[[], None]) -> None:
        subject = name if name == _PORTS_JOB else f"load balancer {name}"

        def job() -> None:
            with self._turn, self._logged(subject):
                work()
            self._busy.discard(name)

        self._busy.add(name)
        self._spawn(job)

    @contextmanager
    def _others_running(self) -> Iterator[None]:
        self._turn.release()
        try:
            yield
        finally:
            self._turn.acquire()

    @contextmanager
    def _logged(self, subject: str) -> Iterator[None]:
        """Log an error that the next round retries, unless it is a repetition."""
        try:
            yield
        except Exception as error:  # noqa: BLE001  # It must not block other tenants.
            self._warn(subject, f"{type(error).__name__}: {error}")
        else:
            self._warnings.pop(subject, None)

    def _warn(self, subject: str, text: str) -> None:
        if self._warnings.get(subject) != text:
            self._warnings[subject] = text
            _LOG.warning("clusterd: %s: %s", subject, text)

    def _complete(self, tree: list[Record]) -> None:
        """Send a pending change, and end it in Octavia once the proxies serve it."""
        root, deleted = tree[0], _deleted_ids(tree)
        if root.id in deleted:
            if self._cluster.delete(root.id):
                self._set_statuses(tree, dict.fromkeys(deleted, "DELETED"), {})
                self._sent.pop(root.id, None)
                self._outdated.pop(root.id, None)
            return
        is_own_change = not any(each.is_pending for each in tree[1:])
        if is_own_change:  # Such as a failover, which retries the failed parts.
            tree = [
                replace(e, provisioning="PENDING_UPDATE")
                if e.provisioning == "ERROR"
                else e
                for e in tree
            ]
        pending = [e.id for e in tree if e.is_pending and e.id not in deleted]
        attributes = self._read(root.id)
        sent, failed = self._send(tree, attributes)
        report = sent or self._reports().get(root.id)
        status = report["provisioning_status"] if report else "ERROR"
        if status == "ERROR" or not sent:
            failed = set(pending)
        elif not attributes and not status.startswith("PENDING_"):
            if is_own_change:  # These may have the certificate.
                pending += [e.id for e in tree if e.kind in ("listener", "pool")]
            failed = set(pending)
        failed.discard(root.id)
        if status.startswith("PENDING_"):
            errors = (each for each in pending if each in failed)
            self._set_statuses(tree, dict.fromkeys(errors, "ERROR"), {})
            return
        # A load balancer in ERROR accepts no change, so one that serves never gets it.
        if report is None or (
            status == "ERROR"
            and not report.get("has_holder")
            and (is_own_change or root.provisioning == "PENDING_CREATE")
        ):
            failed.add(root.id)
        statuses = {each: "ERROR" if each in failed else "ACTIVE" for each in pending}
        statuses |= dict.fromkeys(deleted, "DELETED" if sent else "ERROR")
        self._set_statuses(tree, statuses, self._operating(report) if report else {})

    def _reports(self) -> dict[str, Report]:
        return {each["id"]: each for each in self._cluster.reports()}

    def _operating(self, report: Report) -> dict[str, str]:
        """Return the operating statuses; DEGRADED if a change is not in effect."""
        found, root = report["operating_statuses"], report["id"]
        is_outdated = root in self._outdated or report["provisioning_status"] == "ERROR"
        if is_outdated and found[root] == "ONLINE":
            return found | {root: "DEGRADED"}
        return found

    def _compare(self, trees: list[list[Record]], known: Collection[str]) -> None:
        """Report on the settled load balancers, and repair what differs."""
        reports = self._reports()
        if _PORTS_JOB not in self._busy:
            self._start_job(_PORTS_JOB, partial(self._follow_ports, reports))
        for tree in trees:
            report = reports.get(tree[0].id)
            self._start_job(tree[0].id, partial(self._refresh, tree, report))
        for each in reports.keys() - set(known):
            status = self._records.status(each)
            if status == "DELETED":  # The cluster was restored from a backup.
                self._cluster.delete(each)
            elif status is None:  # This may be the wrong database.
                self._warn(each, "Octavia does not know this load balancer; it stays")

    def _follow_ports(self, reports: Mapping[str, Report]) -> None:
        """Pass on who has the members' addresses, whatever Octavia's statuses are."""
        watched = {
            (each["id"], each["revision"]): each["watched_addresses"]
            for each in reports.values()
            if "watched_addresses" in each  # A cluster of 0.3.0 does not follow ports.
        }
        with self._others_running():
            ports = self._neutron.ports({ip for e in watched.values() for ip in e})
        if watched and (watched, ports) != self._sent_ports:
            remarks = self._cluster.set_ports(ports)
            self._sent_ports = (watched, ports)
            for member, text in remarks.items():
                if self._remarks.get(member) != text:
                    _LOG.warning("clusterd: member %s: %s", member, text)
            self._remarks = remarks

    def _refresh(self, tree: list[Record], report: Report | None) -> None:
        root = tree[0]
        revision, due = self._sent.get(root.id, (None, 0.0))
        is_changed = revision not in (None, report["revision"] if report else 0)
        if root.provisioning == "ACTIVE" and (is_changed or self._clock() >= due):
            report = self._send(tree, self._read(root.id))[0] or report
        if report is None:
            self._set_statuses(tree, {}, {root.id: "ERROR"})
            return
        self._set_statuses(tree, {}, self._operating(report))
        if listeners := [{"id": k, **v} for k, v in report["statistics"].items()]:
            self._octavia.update_listener_statistics({"listeners": listeners})

    def _read(self, balancer: str) -> dict[str, dict[str, Any] | None]:
        """Return the attributes by id; nothing if Octavia keeps failing to."""
        try:
            with self._others_running():
                model = self._octavia.get_loadbalancer(balancer)
        except (exceptions.DriverError, exceptions.DriverAgentTimeout):
            self._failed_reads[balancer] += 1
            if self._failed_reads[balancer] < READ_ATTEMPTS:
                raise
            _LOG.error(
                "clusterd: Octavia cannot return load balancer %s; has one of its"
                " certificates been deleted? Octavia's own lines give the cause",
                balancer,
            )
            model = None
        del self._failed_reads[balancer]
        objects = flatten("loadbalancer", vars(model)) if model else ()
        return {each["id"]: each["attributes"] for each in objects}

    def _send(
        self, tree: list[Record], attributes: Mapping[str, dict[str, Any] | None]
    ) -> tuple[Report | None, set[str]]:
        """Send a load balancer's objects to the cluster.

        Returns its report (None if it refused every request) and the refused IDs.
        An object that is refused or in ERROR stays in the cluster as it was.
        """
        deleted = _deleted_ids(tree)
        objects = [
            document(
                each.kind,
                each.id,
                each.parent,
                None if each.provisioning == "ERROR" else attributes.get(each.id),
            )
            for each in tree
            if each.id not in deleted
        ]
        with self._others_running():
            objects = self._neutron.with_ports(objects)
        report: Report | None
        try:
            report, failed = self._cluster.put(objects), set[str]()
        except RefusedError:
            report, failed = self._send_singly(objects)
        now, root = self._clock(), tree[0].id
        pause = RETRY_INTERVAL if failed else RESEND_INTERVAL
        if root in failed or not attributes:
            # Octavia may only be overloaded. The pause doubles: failed reads are slow.
            since = self._outdated.setdefault(root, now)
            pause = min(pause, RETRY_INTERVAL + now - since)
        else:
            self._outdated.pop(root, None)
        self._sent[root] = (report["revision"] if report else None, now + pause)
        return report, failed

    def _send_singly(
        self, objects: list[ObjectDocument]
    ) -> tuple[Report | None, set[str]]:
        kept: list[ObjectDocument] = [{**each, "attributes": None} for each in objects]
        report, failed = None, set()
        for number, each in enumerate(objects):
            if number and each["attributes"] is None:
                continue
            try:
                report = self._cluster.put([*kept[:number], each, *kept[number + 1 :]])
            except RefusedError as error:
                _LOG.warning(
                    "clusterd refused %s %s: %s", each["kind"], each["id"], error
                )
                failed.add(each["id"])
                if not number:
                    try:
                        report = self._cluster.put(kept)
                    except RefusedError:  # The cluster has no earlier version of it.
                        break
        return report, failed

    def _set_statuses(
        self,
        tree: list[Record],
        provisioning: Mapping[str, str],
        operating: Mapping[str, str],
    ) -> None:
        """Go kind by kind: users before what they use, and the load balancer last."""
        for kind in reversed(PARENTS):
            changes = []
            for each in (e for e in tree if e.kind == kind):
                change = {"id": each.id}
                if each.id in provisioning:
                    change["provisioning_status"] = provisioning[each.id]
                if operating.get(each.id, each.operating) != each.operating:
                    change["operating_status"] = operating[each.id]
                if len(change) > 1:
                    changes.append(change)
            if changes:
                plural = "l7policies" if kind == "l7policy" else f"{kind}s"
                self._octavia.update_loadbalancer_status({plural: changes})


def _deleted_ids(tree: list[Record]) -> set[str]:
    found: set[str] = set()
    for each in tree:
        if each.provisioning == "PENDING_DELETE" or each.parent in found:
            found.add(each.id)
    return found


def run(exit_event: Event) -> None:
    """Run as the entry point `clusterd` of `octavia.driver_agent.provider_agents`.

    Octavia calls it again after an exception, such as an error of the database.
    """
    own = cfg.CONF.driver_agent
    octavia = driver_lib.DriverLibrary(
        own.status_socket_path, own.stats_socket_path, own.get_socket_path
    )
    with closing(Records(database_url())) as records:
        agent = Agent(configured_client(TIMEOUT), records, octavia, Neutron())
        while not exit_event.wait(POLL_INTERVAL):
            agent.run_once()
