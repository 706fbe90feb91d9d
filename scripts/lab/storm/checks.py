"""Compare the hosts with the committed state and with `status`. No I/O.

Each check returns its violations as text.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass

from clusterd.model.drain import SERVICE_STOP
from scripts.lab.storm import postgres
from scripts.lab.storm.commands import Step
from scripts.lab.storm.sightings import PROMOTED, Response, Views
from scripts.lab.storm.workload import (
    MANAGED_FILE,
    NODES,
    SECRET,
    SERVICE,
    SLOW_ADDRESS,
    SLOW_UNIT,
    VOTERS,
    Tree,
    value_at,
)

SECRET_FILE = f"/etc/clusterd/secrets/{SECRET}"
_DATABASE_SECRET_FILE = f"/etc/clusterd/secrets/{postgres.SECRET}"
_WITHOUT_ACTIVITY = ("fence:", "stonith:", "ocf:clusterd:Alert", "clusterd:Alert")
_KEEPER = "sleep infinity"
"""The parent that `clusterd:Process` gives each of its processes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Expectation:
    """The `activity` of a resource must be on one of `hosts`, or on all for a clone.

    `parent` is the group or clone of the resource, or the resource itself.
    """

    resource: str
    parent: str
    activity: str
    hosts: frozenset[str]
    is_clone: bool = False


def _requested_at(state: Tree, path: str) -> object:
    """Return a committed value, except a standby that a service stop has set."""
    value = value_at(state, path)
    return None if path.startswith("holds/") and value == SERVICE_STOP else value


def has_changes(state: Tree, changes: Mapping[str, object]) -> bool:
    """Tell whether the committed state has all of these values."""
    return all(_requested_at(state, path) == value for path, value in changes.items())


def check_commit(
    before: Tree, now: Tree, changes: Mapping[str, object], *, is_acknowledged: bool
) -> list[str]:
    """Check that a change is committed wholly or, if unacknowledged, not at all."""
    old = {path: _requested_at(before, path) for path in changes}
    if has_changes(now, changes) or (not is_acknowledged and has_changes(now, old)):
        return []
    kind = "acknowledged change is lost" if is_acknowledged else "change is partial"
    return [
        f"{kind}: {path} is {value_at(now, path)!r}, not {value!r}"
        for path, value in changes.items()
        if _requested_at(now, path) != value
    ]


def in_maintenance(state: Tree) -> bool:
    """Tell whether the cluster may leave resources as they are."""
    return any(each.startswith("maintenance") for each in state["holds"])


def expectations(state: Tree) -> list[Expectation]:
    """Return what the committed configuration and holds require of the hosts."""
    config, found = state["config"], []
    for name, resource in config["resources"].items():
        if (activity := _activity(resource)) is None:
            continue
        section, parent = _parent(config, name)
        definition = config[section][parent]
        is_stopped = value_at(definition, "meta/target-role") == "stopped"
        hosts = frozenset() if is_stopped else allowed_hosts(state, parent)
        found.append(
            Expectation(
                resource=name,
                parent=parent,
                activity=activity,
                hosts=hosts,
                is_clone=section == "clones",
            )
        )
        if definition.get("promotable"):
            found.append(
                Expectation(resource="", parent=parent, activity=PROMOTED, hosts=hosts)
            )
    for name, balancer in (config.get("load-balancers") or {}).items():
        address, port = balancer["address"], balancer["listeners"]["http"]["port"]
        hosts = allowed_hosts(state, name)
        found += [
            Expectation(
                resource=name, parent=name, activity=f"address {address}", hosts=hosts
            ),
            Expectation(
                resource=f"{name}-haproxy",
                parent=f"{name}-proxy",
                activity=f"listener {address}:{port}",
                hosts=hosts,
                is_clone=True,
            ),
        ]
    return found


def _activity(resource: Tree) -> str | None:
    if resource["agent"].endswith(SLOW_UNIT):
        return f"address {SLOW_ADDRESS}"
    params = resource["params"]
    match resource["agent"].rpartition(":")[2]:
        case "VIP":
            return f"address {params['ip']}"
        case "Stateful":
            return f"database {params['state']}"
        case "Process":
            program, label, *_ = params["command"].partition(SERVICE)[2].split()
            return f"process {program} {label}"
        case _:
            return None


def _parent(config: Tree, name: str) -> tuple[str, str]:
    for section in ("groups", "clones"):
        for parent, definition in (config.get(section) or {}).items():
            if name in definition.get("members", [definition.get("resource")]):
                return section, parent
    return "resources", name


def allowed_hosts(state: Tree, parent: str) -> frozenset[str]:
    """Return the nodes that a top-level resource may run on."""
    return frozenset(
        node
        for node in (NODES if parent == "pages" else VOTERS)
        if node in state.get("nodes", NODES)
        and not {f"standby {node}", f"ban {parent} {node}"} & state["holds"].keys()
    )


def hosts_with(views: Views, activity: str) -> list[str]:
    """Return the hosts that have an activity, once for each time."""
    return [h for h, view in views.items() for e in view.activities() if e == activity]


def location(expected: Sequence[Expectation], views: Views, parent: str) -> set[str]:
    """Return the hosts of a group, a single resource or a clone's promoted role."""
    single = (each for each in expected if each.parent == parent and not each.is_clone)
    return {host for each in single for host in hosts_with(views, each.activity)}


def check_resources(
    expected: Sequence[Expectation], views: Views, impaired: Collection[str] = ()
) -> list[str]:
    """Check that all runs as configured, and nothing else.

    Hosts in `impaired` have a fault: they may run a resource, but need not.
    """
    found = []
    healthy = {host: view for host, view in views.items() if host not in impaired}
    for each in expected:
        if each.is_clone:
            hosts = hosts_with(healthy, each.activity)
            found += [
                f"not in effect: {each.activity} is not on {host}"
                for host in sorted(each.hosts - {*hosts, *impaired})
            ]
            has_too_many = len(hosts) > len(set(hosts))
        else:
            hosts = hosts_with(views, each.activity)
            if each.hosts and not hosts:
                found.append(f"not in effect: {each.activity} is on no host")
            has_too_many = len(hosts) > 1
            if len(location(expected, views, each.parent)) > 1 and not has_too_many:
                found.append(f"not in effect: {each.parent} is not on one host")
        if has_too_many:
            found.append(f"left behind: {each.activity} is on {', '.join(hosts)}")
    allowed = {(each.activity, host) for each in expected for host in each.hosts}
    found += [
        f"left behind: {activity} on {host}"
        for host, view in healthy.items()
        for activity in view.activities()
        if (activity, host) not in allowed
    ]
    return list(dict.fromkeys(found))


def check_files(state: Tree, views: Views) -> list[str]:
    """Check the managed file, the secret and the CA, and that no file is left."""
    wanted = {MANAGED_FILE: [state["file"]], SECRET_FILE: sorted(state["secrets"])}
    found = []
    for host, view in views.items():
        # A remote member has only the files of the resources that may run on it.
        is_optional = host not in VOTERS and f"ban pages {host}" in state["holds"]
        for path, texts in wanted.items():
            text = view.files.get(path)
            if text not in texts and not (text is None and is_optional):
                found.append(
                    f"not in effect: {path} on {host} is {text!r}, not {texts[0]!r}"
                )
        others = view.files.keys() - wanted.keys() - {_DATABASE_SECRET_FILE}
        found += [f"left behind: {each} on {host}" for each in sorted(others)]
    if len({view.files.get(SECRET_FILE) for view in views.values()} - {None}) > 1:
        found.append("not in effect: the hosts have different values of the secret")
    if len({view.ca for view in views.values()}) > 1 and not state["is_rotating"]:
        listed = ", ".join(f"{host} {view.ca}" for host, view in views.items())
        found.append(f"not in effect: the hosts trust different CAs: {listed}")
    return found


def check_processes(views: Views, *, is_managed: bool = True) -> list[str]:
    """Check that no zombie, frozen, orphaned or second helper process is left.

    A service that exits in maintenance stays a zombie until it is monitored again.
    """
    found = []
    for host, view in views.items():
        programs = {each.pid: each.program for each in view.processes}
        keepers = {pid for pid, name in programs.items() if name.endswith(_KEEPER)}
        zombies = {
            each
            for each in view.processes
            if each.state == "Z" and (is_managed or each.parent not in keepers)
        }
        parents = {each.parent for each in view.processes if each not in zombies}
        # A child has its parent's command line until it executes another program.
        roots = [e for e in view.processes if programs.get(e.parent) != e.program]
        counts = Counter(each.program for each in roots)
        found += [
            f"left behind: {counts[program]} {program} processes on {host}"
            for program in ("daemon", "guard", "runner", "haproxy")
            if counts[program] > 1
        ]
        found += [
            f"left behind: pid {each.pid} ({each.program}, {each.state}) on {host}"
            for each in view.processes
            if each in zombies or each.state == "T" or each.pid in keepers - parents
        ]
    return found


def check_effects(step: Step, before: Views, now: Views, state: Tree) -> list[str]:
    """Check the restarts and the CA rotation that an acknowledged step promises.

    A restarted service must also have the current secret.
    """
    old = {(h, e.pid, e.started) for h, view in before.items() for e in view.processes}
    found = [
        f"not in effect: {each.program} on {host} was not restarted"
        for host, view in now.items()
        for each in view.processes
        if each.program in step.restarts
        and host in step.restarts_on
        and (
            (host, each.pid, each.started) in old
            or each.secret not in ("", *state["secrets"])
        )
    ]
    return found + [
        f"not in effect: {host} still trusts the old CA"
        for host, view in now.items()
        if step.rotates_ca and view.ca == before[host].ca
    ]


def check_move(parent: str, destination: str, state: Tree, views: Views) -> list[str]:
    """Check that a resource is on the node that it was moved to."""
    if destination in location(expectations(state), views, parent):
        return []
    return [f"not in effect: {parent} has not moved to {destination}"]


def check_overrun(status: Tree, hosts: Sequence[str], destination: str) -> list[str]:
    """Check a move of `slow` whose stop has timed out; `hosts` have its address."""
    has_failed = any(each["resource"] == "slow" for each in status["failures"])
    if list(hosts) == [destination] or (has_failed and status["health"] != "OK"):
        return []
    return [f"false OK: slow has not moved to {destination}, and no failure is shown"]


def check_responses(
    name: str,
    responses: Sequence[Response | None],
    wanted: Collection[Response],
    impaired: Collection[str] = (),
) -> list[str]:
    """Check that all requests succeed, and that exactly the `wanted` ones answer."""
    if None in responses:
        return [f"not served: a request to {name} failed"]
    got = {each for each in responses if each and each.host not in impaired}
    return [
        *(f"not in effect: {name} sent {each}" for each in got if each not in wanted),
        *(
            f"not served: {name} sends no request to {each.host}"
            for each in wanted
            if each not in got and each.host not in impaired
        ),
    ]


def check_nodes(status: Tree, state: Tree) -> list[str]:
    """Check that a node's status shows a stable cluster with all its nodes."""
    found = [] if status["activity"] == "stable" else ["the cluster is not stable"]
    if not status["quorum"]["has"]:
        found.append("there is no quorum")
    if status["node"] in VOTERS and status["config"]["version"] != state["version"]:
        found.append(f"the configuration has version {status['config']['version']}")
    for node in status["nodes"]:
        name = node["name"]
        wanted = "standby" if f"standby {name}" in state["holds"] else "online"
        if node["state"] not in (wanted, "witness") and not (
            node["state"] == "maintenance" and in_maintenance(state)
        ):
            found.append(f"{name} is {node['state']}")
        elif not node.get("reachable", True):
            found.append(f"{name} is unreachable")
        elif node["lease"] and not node["lease"]["valid"]:
            found.append(f"{name} has no lease")
    return [f"status on {status['node']}: {each}" for each in found]


def check_status(
    status: Tree, expected: Sequence[Expectation], views: Views
) -> list[str]:
    """Check that `status` shows each resource where the hosts have it."""
    shown: dict[str, list[str]] = {}
    found = []
    for each in _primitives(status["resources"]):
        name = each["name"].partition(":")[0]
        if (
            name == postgres.SERVER
        ):  # `postgres` checks it, and `pg-ip` shows its primary.
            continue
        if each["state"] not in ("started", "stopped"):
            found.append(f"{each['name']} is {each['state']}")
        if each["state"] == "started" and not each["agent"].startswith(
            _WITHOUT_ACTIVITY
        ):
            shown.setdefault(name, []).extend(each["nodes"])
        if each["role"] == "promoted":
            shown.setdefault(PROMOTED, []).extend(each["nodes"])
    actual = {e.resource or PROMOTED: hosts_with(views, e.activity) for e in expected}
    for name in sorted(shown.keys() | actual.keys()):
        claimed, seen = sorted(shown.get(name, [])), sorted(actual.get(name, []))
        if claimed != seen:
            found.append(f"{name} is shown on {claimed}, but is on {seen}")
    return [f"status on {status['node']}: {each}" for each in found]


def check_secret_notice(status: Tree, views: Views) -> list[str]:
    """Check that `status` reports a process that has an old value of the secret."""
    if any(each["kind"] == "secret-not-loaded" for each in status["problems"]):
        return []
    return [
        f"false OK: {each.program} on {host} has an old secret, unknown to `status`"
        for host, view in views.items()
        for each in view.processes
        if each.secret not in ("", view.files.get(SECRET_FILE))
    ]


def _primitives(resources: Sequence[Tree]) -> Iterator[Tree]:
    for each in resources:
        if each["kind"] == "primitive":
            yield each
        yield from _primitives(each["members"])


def lost_nodes(history: Sequence[Tree], failing: str | None) -> list[str]:
    """Return the nodes that were declared lost, unless that was to fence `failing`.

    A stop fails on that node. Repeated fencing is delayed, and may never take place.
    """
    return [
        each["node"]
        for each in history
        if each["kind"] == "node-lost"
        and not (each["node"] == failing and "fencing requested" in each["text"])
    ]


def check_losses(
    lost: Collection[str], fenced: Collection[str], silenced: Collection[str]
) -> list[str]:
    """Check that only nodes that a fault has `silenced` were lost or fenced.

    Without quorum every node loses its lease; it reports that, and is not fenced.
    """
    had_quorum = 2 * len(set(VOTERS) - set(silenced)) > len(VOTERS)
    verdicts = {"declared lost": lost if had_quorum else (), "fenced": fenced}
    return [
        f"{node} was {verdict} for no reason"
        for verdict, nodes in verdicts.items()
        for node in sorted(set(nodes) - set(silenced))
    ]
