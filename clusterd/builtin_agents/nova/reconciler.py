"""Bring Nova's view of the compute nodes in line with the cluster's.

Every pass starts from the current state of both, so a new process continues where a
previous one ended. Only observations are kept in memory, and losing them only causes a
delay.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, replace
from enum import Enum

from clusterd.api.client import ApiError
from clusterd.builtin_agents.nova.api import (
    ComputeService,
    Instance,
    NovaApi,
    NovaError,
)
from clusterd.builtin_agents.nova.cluster import ClusterApi, Marker
from clusterd.state.fencing_documents import MemberDocument

RETRY_INTERVAL = 60.0
"""Seconds before a fencing or the evacuation of an instance is requested again."""
IDLE_INTERVAL = 30.0
"""Seconds between queries of Nova while there is nothing to do."""
BUSY_INTERVAL = 2.0
TASK_MAX = 600.0
"""Seconds after which an evacuation or deletion that has not ended is reported."""
DISABLED_REASON = "clusterd: the node is not online"
"""It also tells a service that this agent has disabled from an operator's."""

_EVACUABLE = ("active", "stopped", "error")
"""The values of `vm_state` in which Nova evacuates an instance."""


class Condition(Enum):
    """What the cluster knows about a compute node."""

    ONLINE = "online"
    UNREACHABLE = "unreachable"
    """Its instances may still run, even after its lease has expired."""
    FENCED = "fenced"
    """It was fenced or confirmed off, and has not rejoined."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Policy:
    """The agent's parameters of the same names."""

    evacuate: bool
    fence_delay: float
    max_lost: int


@dataclass(frozen=True, slots=True, kw_only=True)
class _Compute:
    """A node with its service, and what was observed since its condition changed."""

    member: MemberDocument
    service: ComputeService
    condition: Condition
    silent_since: float
    heartbeats: int
    """The heartbeats that Nova was seen to receive in this condition."""
    is_watched: bool
    """This process saw the condition begin, so it has missed no heartbeat."""

    @property
    def has_reported(self) -> bool:
        return self.heartbeats > 0

    @property
    def name(self) -> str:
        return self.member["name"]


class Reconciler:
    """Disables lost services, requests fencing, forces down, and evacuates.

    `clock` is monotonic. `problems` describes what the last pass could not do.
    """

    def __init__(
        self,
        cluster: ClusterApi,
        nova: NovaApi,
        policy: Policy,
        *,
        clock: Callable[[], float],
        log: Callable[[str], None],
    ) -> None:
        self._cluster = cluster
        self._nova = nova
        self._policy = policy
        self._clock = clock
        self._log = log
        self._members: list[MemberDocument] = []
        self._computes: dict[str, _Compute] = {}
        self._attempts: dict[str, tuple[float, str]] = {}
        """The time and the error, if any, of the last request per node or instance."""
        self._tasks: dict[str, float] = {}
        """When each instance was first seen being evacuated or deleted."""
        self._due = 0.0
        self._is_busy = False
        self.problems: list[str] = []

    def poll(self) -> None:
        """Run a pass if a node has changed or one is due."""
        try:
            members = self._current_members()
            if members == self._members and self._clock() < self._due:
                return
            self._members, self._is_busy = members, False
            self.problems = list(self._reconcile())
        except (ApiError, NovaError, _NoQuorumError) as error:
            # Silence counts only while both the cluster and Nova can be observed.
            self._computes.clear()
            self.problems, self._is_busy = [str(error)], True
        self._due = self._clock() + (BUSY_INTERVAL if self._is_busy else IDLE_INTERVAL)

    def _current_members(self) -> list[MemberDocument]:
        membership = self._cluster.membership()
        if not membership["has_quorum"]:
            raise _NoQuorumError("this node has no quorum")
        return [each for each in membership["members"] if each["state"] != "pending"]

    def _reconcile(self) -> Iterator[str]:
        self._observe(self._nova.compute_services())
        markers = self._cluster.markers(Marker.FORCED_DOWN)
        for name in markers - {each["name"] for each in self._members}:
            self._cluster.set_marker(Marker.FORCED_DOWN, name, is_set=False)
        restarted = self._track_restarts()
        computes = list(self._computes.values())
        away = [each for each in computes if each.condition is not Condition.ONLINE]
        for each in computes:
            is_online = each.condition is Condition.ONLINE
            if each.name in markers and (is_online or each.name in restarted):
                yield from self._force_up(each)
            if is_online and each.service.disabled_reason == DISABLED_REASON:
                self._enable(each)
        if not away:
            self._attempts.clear()
            self._tasks.clear()
            return
        lost = [each for each in away if not each.member["is_suspended"]]
        if len(lost) > len(computes) - len(away):
            # The fault is more likely with the controllers or their network.
            for each in away:
                del self._computes[each.name]  # Restarts its `fence_delay`.
            yield (
                f"{len(lost)} compute nodes are lost and only"
                f" {len(computes) - len(away)} online; none is disabled or evacuated"
            )
            return
        for each in away:
            # `forced_down` states that the host is fenced, and permits evacuations.
            if each.name in restarted or not self._is_off(each):
                yield from self._disable(each)
            elif not each.service.forced_down:
                self._force_down(each)
        if self._policy.evacuate:
            unfenced = sum(each.condition is Condition.UNREACHABLE for each in lost)
            for each in away:
                if each.condition is Condition.FENCED:
                    yield from self._evacuate(each, has_run=each.name in restarted)
                elif not each.member["is_suspended"]:
                    yield from self._fence(each, unfenced)

    def _observe(self, services: list[ComputeService]) -> None:
        """Pair nodes with services, and note which have sent a heartbeat."""
        by_node = _services_by_node(services, {each["name"] for each in self._members})
        previous, self._computes = self._computes, {}
        for member in self._members:
            if (service := by_node.get(member["name"])) is None:
                continue
            condition, since, heartbeats = _condition(member), self._clock(), 0
            old = previous.get(member["name"])
            is_watched = old is not None
            if old and old.condition is condition:
                is_watched = old.is_watched
                # A changed setting also changes `updated_at`.
                same_time = replace(service, updated_at=old.service.updated_at)
                if old.service == service or old.service != same_time:
                    since, heartbeats = old.silent_since, old.heartbeats
                else:
                    heartbeats = old.heartbeats + 1
            self._computes[member["name"]] = _Compute(
                member=member,
                service=service,
                condition=condition,
                silent_since=since,
                heartbeats=heartbeats,
                is_watched=is_watched,
            )

    def _track_restarts(self) -> set[str]:
        """Return the fenced nodes that have run again, and update their markers."""
        marked = self._cluster.markers(Marker.RESTARTED)
        fenced = {e["name"] for e in self._members if _condition(e) is Condition.FENCED}
        # One heartbeat may have been on its way when the node was fenced.
        running = {each.name for each in self._computes.values() if each.heartbeats > 1}
        restarted = fenced & (marked | running)
        for name in marked ^ restarted:
            self._cluster.set_marker(Marker.RESTARTED, name, is_set=name in restarted)
        return restarted

    def _is_off(self, compute: _Compute) -> bool:
        """Tell whether a node was fenced, and cannot have booted unnoticed since."""
        was_never_heard = compute.is_watched and not compute.has_reported
        is_fenced = compute.condition is Condition.FENCED
        return is_fenced and (was_never_heard or self._is_silent(compute))

    def _disable(self, compute: _Compute) -> Iterator[str]:
        if compute.service.is_disabled or compute.service.forced_down:
            return
        try:
            self._nova.disable(compute.service, DISABLED_REASON)
        except NovaError as error:
            # Nova stores the change and then calls the host, which may not answer.
            self._is_busy = True
            yield f"the compute service of {compute.name} may not be disabled: {error}"
        else:
            self._log(f"{compute.name} is not online; disabled its compute service")

    def _enable(self, compute: _Compute) -> None:
        self._is_busy = True
        if compute.has_reported:  # Nova calls nova-compute, which must have started.
            self._nova.enable(compute.service)
            self._log(f"{compute.name} is back; enabled its compute service")

    def _force_down(self, compute: _Compute) -> None:
        self._cluster.set_marker(Marker.FORCED_DOWN, compute.name, is_set=True)
        self._nova.set_forced_down(compute.service, is_down=True)
        self._log(f"{compute.name} is fenced; forced its compute service down")

    def _force_up(self, compute: _Compute) -> Iterator[str]:
        if compute.service.forced_down:
            self._is_busy = True
            if not compute.has_reported:  # nova-compute has not finished its start.
                return
            try:
                self._nova.set_forced_down(compute.service, is_down=False)
            except NovaError as error:
                if not error.is_refusal:
                    raise
                yield f"{compute.name} stays forced down: {error}"
                return
            self._log(f"{compute.name} is back; cleared `forced_down`")
        self._cluster.set_marker(Marker.FORCED_DOWN, compute.name, is_set=False)

    def _fence(self, compute: _Compute, unfenced: int) -> Iterator[str]:
        name = compute.name
        if not self._nova.instances(compute.service.host):
            return
        self._is_busy = True
        if not self._is_silent(compute):
            if compute.has_reported:
                yield f"{name} is lost but still reports to Nova; it is not fenced"
            return
        if unfenced > self._policy.max_lost:
            yield (
                f"{name} is not fenced: {unfenced} compute nodes are lost, and"
                f" `max_lost` is {self._policy.max_lost}"
            )
            return
        if self._may_attempt(name) and self._is_unchanged(compute):
            try:
                self._cluster.fence(name, "its instances must be evacuated")
                self._log(f"{name} is lost and has instances; requested fencing")
            except ApiError as error:
                self._attempts[name] = (self._clock(), f" ({error.fault.text})")
        yield (
            f"the instances of {name} wait for its fencing{self._refusal(name)}; if it"
            f" is off, run `clusterctl node confirm-off {name}`"
        )

    def _evacuate(self, compute: _Compute, *, has_run: bool) -> Iterator[str]:
        instances = self._nova.instances(compute.service.host)
        # In other states an instance stays until an operator acts.
        self._is_busy |= any(each.vm_state in _EVACUABLE for each in instances)
        if instances and has_run:
            yield (
                f"{compute.name} has run since it was fenced and is not evacuated; let"
                " it rejoin, or power it off and evacuate it with Nova"
            )
            return
        if not self._is_off(compute):
            if instances and compute.has_reported:
                yield (
                    f"{compute.name} is fenced but reports to Nova; it is not evacuated"
                )
            return
        left = []
        for instance in instances:
            # Nova would accept a second evacuation during the first.
            if self._is_leaving(instance):
                since = self._tasks.setdefault(instance.id, self._clock())
                left += [instance] if self._clock() - since > TASK_MAX else []
                continue
            self._tasks.pop(instance.id, None)
            if instance.vm_state in _EVACUABLE and self._may_attempt(instance.id):
                if not self._is_unchanged(compute):
                    return
                try:
                    self._nova.evacuate(instance)
                    self._log(f"evacuating instance {instance.id} from {compute.name}")
                    continue
                except NovaError as error:
                    # Even a server error may concern only this instance.
                    self._attempts[instance.id] = (self._clock(), f" ({error})")
            left.append(instance)
        if left:
            first = left[0]
            state = "/".join(filter(None, (first.vm_state, first.task_state)))
            yield (
                f"instances not evacuated from {compute.name}: {len(left)};"
                f" {first.id} is in state {state}{self._refusal(first.id)}"
            )

    def _is_leaving(self, instance: Instance) -> bool:
        if instance.task_state.startswith("rebuild"):
            return self._nova.is_evacuating(instance)
        return instance.task_state == "deleting"

    def _is_silent(self, compute: _Compute) -> bool:
        return self._clock() - compute.silent_since >= self._policy.fence_delay

    def _is_unchanged(self, compute: _Compute) -> bool:
        """Check again before acting: the node may have rejoined during the pass."""
        return compute.member in self._current_members()

    def _may_attempt(self, key: str) -> bool:
        """Rate-limit the requests for a node or an instance."""
        if (
            key in self._attempts
            and self._clock() - self._attempts[key][0] < RETRY_INTERVAL
        ):
            return False
        self._attempts[key] = (self._clock(), "")
        return True

    def _refusal(self, key: str) -> str:
        return self._attempts[key][1] if key in self._attempts else ""


class _NoQuorumError(Exception):
    """The local node's view of the members may be out of date."""


def _condition(member: MemberDocument) -> Condition:
    if member["state"] == "online":
        return Condition.ONLINE
    is_fenced = member["proof"] in ("fenced", "confirmed")
    return Condition.FENCED if is_fenced else Condition.UNREACHABLE


def _services_by_node(
    services: list[ComputeService], nodes: Collection[str]
) -> dict[str, ComputeService]:
    """Index services by host name, and by its first label where that is unambiguous."""
    labels = Counter(each.host.partition(".")[0] for each in services)
    found = {}
    for each in services:
        label = each.host.partition(".")[0]
        if each.host in nodes or labels[label] == 1:
            found[each.host if each.host in nodes else label] = each
    return found
