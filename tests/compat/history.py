"""Run an in-memory cluster through every log command, for the recorded log."""

import dataclasses
import typing
from itertools import chain
from pathlib import Path

from clusterd import __version__
from clusterd.config.loader import load
from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.cib import CibConstraint
from clusterd.model.fencing import FenceAction, FencingState
from clusterd.model.history import Decision
from clusterd.model.managed_file import FileVersion, digest_of
from clusterd.model.membership import MemberKind, Proof, ResetAbility, WatchdogCaveat
from clusterd.model.names import history_name
from clusterd.model.replication import ReplicationRecord
from clusterd.model.resource import Release
from clusterd.model.result import ExitCode
from clusterd.model.status import (
    REJOIN,
    Hold,
    HoldKind,
    Move,
    Operation,
    OwedNotification,
)
from clusterd.model.tiebreaker import TiebreakerRound
from clusterd.model.user import Role, TokenKind, User, UserToken
from clusterd.policy.plan import plan
from clusterd.safety.timing import DEFAULT, FAST
from clusterd.state import command as commands
from clusterd.state.backup import saved_part
from clusterd.state.findings import Finding, findings_change
from clusterd.state.formats import FORMAT
from clusterd.state.reply import Accepted
from clusterd.state.secrets import DELETIONS_KEPT
from tests.fakes.backend import FakeBackend
from tests.fakes.lbaas import Lbaas

SITE = Path(__file__).with_name("site.yaml").read_text()
BALANCED = SITE.replace(
    "groups:", "  shop: {agent: clusterd:Dummy, params: {state: /run/shop-1}}\ngroups:"
).replace("clones:", "clones:\n  shops: {resource: shop}") + (
    """\
load-balancer-api:
  address-ranges: {default: 192.0.2.64/29}
load-balancers:
  web:
    address: 192.0.2.10
    listeners:
      http: {port: 80, members: [{resource: shops, port: 8080}]}
"""
)
REPLICATED = BALANCED.replace(
    "groups:",
    """\
  sql:
    agent: clusterd:Stateful
    operations: {monitor: [{interval: 10s}, {interval: 9s, role: promoted}]}
    meta: {release: process}
groups:""",
).replace("clones:", "clones:\n  sqls: {resource: sql, promotable: true}")
REJOINING = REPLICATED.replace(
    "sql, promotable: true",
    "sql, promotable: true, synchronous-replicas: 1, rejoin-command: /bin/repair",
)
AVAILABLE = BALANCED.replace("shop-1", "shop-2").replace(
    "groups:",
    """\
  cache:
    agent: clusterd:Dummy
    operations: {monitor: {interval: 10s}, stop: {on-fail: ignore}}
  beacon: {agent: clusterd:Dummy, meta: {on-doubt: start}}
groups:""",
)
NOTIFYING = REPLICATED.replace(
    "sql, promotable: true", "sql, promotable: true, notify: true"
).replace("groups:", "  stuck: {agent: clusterd:Dummy, meta: {release: stop}}\ngroups:")
SINGLE_WRITER = BALANCED.replace("shop-1", "shop-2") + (
    """\
      sql:
        port: 3306
        protocol: tcp
        algorithm: single
        members: [192.0.2.31:3306, 192.0.2.32:3306]
"""
)
PASSPHRASE = "sample"  # noqa: S105  # Of the recorded backup file.


class RecordingCluster(FakeBackend):
    """Keeps each log entry with the state that follows it."""

    log: typing.ClassVar = []
    crashed: typing.ClassVar = set()
    """The (node, primitive) pairs whose next operation fails."""

    def commit(self, command, request=""):
        """Apply a command and record it."""
        reply = super().commit(command, request)
        request = request or f"r{self.replicated.index}"
        proposal = commands.Proposal(request=request, command=command)
        self.log.append((proposal, self.replicated))
        return reply

    def finish(self, operation, code, **fields):
        """Record a result of an operation that is pending or recurring."""
        result = dataclasses.replace(self._result(operation), code=code, **fields)
        self.commit(commands.Record(results=(result,)))

    def _result(self, operation):
        """Add what a runner observes of the resources that are only processes."""
        result = super()._result(operation)
        name = history_name(operation.instance)
        if (operation.node, name) in self.crashed:
            self.crashed.remove((operation.node, name))
            return dataclasses.replace(result, code=ExitCode.GENERIC_ERROR)
        if (name, operation.operation) == ("beacon", "stop"):
            return dataclasses.replace(result, after_kill=True)
        if name not in ("sql", "cache"):
            return result
        if operation.operation == "start":
            return dataclasses.replace(result, evidence=Release.PROCESS)
        if operation.operation == "stop":
            return dataclasses.replace(result, leftovers=())
        return result


def _operator_commands(wall):
    ticket = AttributeChange(
        node="", name="site", kind=AttributeKind.TICKET, value="granted"
    )
    user = User(name="bob", role=Role.READ, fingerprint="ab", expires_wall=wall + 9e6)
    return (
        commands.Finalize(
            format=FORMAT,
            version=__version__,
            author="alice",
            wall=wall,
            excludes_format_2=True,
            excludes_format_3=True,
            excludes_format_4=True,
            excludes_format_5=True,
            excludes_format_6=True,
        ),
        commands.SetAttributes(changes=(ticket,), author="alice", wall=wall),
        commands.SetUser(user=user),
        commands.SetUser(user=dataclasses.replace(user, name="eve", fingerprint="cd")),
        commands.RemoveUser(name="eve", wall=wall),
        commands.SetHold(hold=Hold(kind=HoldKind.BAN, node="n3", resource="office")),
        commands.SetHold(hold=Hold(kind=HoldKind.STANDBY, node="n4")),
        commands.ClearHold(kind=HoldKind.STANDBY, node="n4", wall=wall),
        commands.StartMove(move=Move(resource="office", node="n2", source="n1")),
        commands.EndMove(resource="office", cause="cancelled", wall=wall),
        commands.Restart(resource="ticketed", wall=wall),
        commands.Forget(node="n1", instance="worker", wall=wall),
        commands.CleanUp(resource="worker", wall=wall),
        commands.SetAddress(node="n2", address="10.0.1.2:7400", wall=wall),
        commands.SetVote(node="n4", has_vote=False, wall=wall),
    )


def _configure(cluster, text, **fields):
    loaded = load(text, file="site.yaml", metadata=None)
    assert loaded.configuration is not None, loaded.diagnostics
    cluster.commit(
        commands.Configure(text=text, configuration=loaded.configuration, **fields)
    )
    cluster.settle()


def _use_load_balancers(cluster):
    """Declare a load balancer, update its members in turn, and create another."""
    _configure(cluster, BALANCED)
    _configure(cluster, BALANCED.replace("shop-1", "shop-2"))
    cluster.commit(commands.SetDrain(balancer="web", target="n2:8080"))
    Lbaas(cluster).build()
    cluster.settle()


def _use_remote_member(cluster):
    token = commands.IssueToken(
        digest="remote",
        expires_wall=cluster.wall + 60,
        kind=MemberKind.REMOTE,
        uses=2,
        labels=(("rack", "a"),),
    )
    cluster.commit(token)
    join = commands.AddMember(
        token_digest=token.digest,
        node="r1",
        address="10.0.2.1:0",
        version=__version__,
        key_digest="ab" * 32,
    )
    assert isinstance(reply := cluster.commit(join), Accepted), reply
    cluster.commit(commands.RevokeToken(digest="remote"))
    admit = commands.Admit(node="r1", boot="b", version=__version__)
    cluster.commit(commands.ChangeSessions(admits=(admit,)))
    cluster.settle()
    lost = {"node": "r1", "session": cluster.replicated.member("r1").session}
    evict = commands.Evict(reason="silent", **lost)
    release = commands.Release(proof=Proof.LEASE, **lost)
    cluster.commit(commands.ChangeSessions(evicts=(evict,), releases=(release,)))


def _recover_from_failures(cluster):
    node = next(node for node, name in sorted(cluster.running) if name == "worker")
    cluster.failing.add((node, "worker", "start"))
    cluster.commit(commands.Restart(resource="worker", wall=cluster.wall))
    cluster.settle()
    cluster.failing.clear()
    for field in ("expired", "retried"):
        counts = tuple(cluster.replicated.status.fail_counts)
        cluster.commit(commands.Backoff(**{field: counts}))
    cluster.settle()


def _replace_primaries(cluster):
    """Switch over, lose a primary, let the next one crash, and remove the clone."""

    def promotion():
        return cluster.replicated.status.promotion_of("sqls")

    _configure(cluster, REPLICATED)
    cluster.rate("sql", n1=10, n2=5, n3=1)
    cluster.rate("sql", n2=20)
    cluster.lose("n2")
    cluster.settle()
    assert (promotion().node, promotion().outdated) == ("n1", ("n2",))
    cluster.come_back("n2")

    (monitor,) = cluster.replicated.status.of("n1", "sql").recurring.values()
    cluster.failing.add(("n1", "sql", "stop"))
    cluster.finish(monitor, ExitCode.PROMOTED_FAILED)
    assert promotion().has_crashed
    cluster.settle()
    assert promotion().node != "n1"
    cluster.failing.clear()
    cluster.commit(commands.CleanUp(resource="sql", wall=cluster.wall))
    cluster.settle()

    _configure(cluster, BALANCED.replace("shop-1", "shop-2"))
    assert any(state.status.removed for _, state in cluster.log)


def _stop_degraded(cluster):
    """Record a planned stop, with its decision, whose agent exits with 190."""
    node = next(node for node, name in sorted(cluster.running) if name == "ticketed")
    cluster.commit(commands.Restart(resource="ticketed", wall=cluster.wall))
    transition = plan(cluster.replicated.view(has_quorum=True, now_wall=cluster.wall))
    planned = (each.operation for each in transition.actions if each.operation)
    stop = dataclasses.replace(
        next(e for e in planned if (e.instance, e.operation) == ("ticketed", "stop")),
        operation_id="degraded",
        session=cluster.replicated.member(node).session,
    )
    decision = Decision(text="stop", operation="stop", subjects=("ticketed", node))
    index = cluster.replicated.index
    cluster.commit(
        commands.Intend(operations=(stop,), planned_at=index, decisions=(decision,))
    )
    cluster.finish(stop, ExitCode.DEGRADED)
    cluster.commit(commands.CleanUp(resource="ticketed", wall=cluster.wall))
    cluster.settle()


def _rejoin_former_primary(cluster):
    """Repair a crashed primary at the second attempt, then force its promotion."""

    def status():
        return cluster.replicated.status

    _configure(cluster, REJOINING)
    cluster.rate("sql", n1=10, n2=5, n3=1, n4=1)
    assert status().promotion_of("sqls").followers == ("n2", "n3", "n4")
    (monitor,) = status().of("n1", "sql").recurring.values()
    cluster.failing.add(("n1", "sql", "stop"))
    cluster.finish(monitor, ExitCode.PROMOTED_FAILED)
    cluster.settle()
    cluster.failing.clear()
    cluster.running.discard(("n1", "sql"))
    for code in (ExitCode.GENERIC_ERROR, ExitCode.SUCCESS):
        repair = Operation(
            operation_id=f"repair{code.value}",
            node="n1",
            instance=monitor.instance,
            agent=monitor.agent,
            session=monitor.session,
            operation=REJOIN,
            command="/bin/repair",
            timeout=60.0,
        )
        index, wall = cluster.replicated.index, cluster.wall
        cluster.commit(
            commands.Intend(operations=(repair,), planned_at=index, wall=wall)
        )
        assert status().rejoin_of("sqls", "n1").operation
        cluster.finish(repair, code)
    assert status().rejoin_of("sqls", "n1").reason is None
    move = Move(resource="sqls", node="n1", source="n2", accepts_outdated=True)
    cluster.commit(commands.StartMove(move=move))
    assert status().promotion_of("sqls").overridden == ("n2", "n3", "n4")
    cluster.commit(commands.EndMove(resource="sqls", cause="cancelled"))


def _observe_processes(cluster):
    """Lose track of a process, ignore its failed stop, and report an isolation."""
    _configure(cluster, AVAILABLE)
    node = next(node for node, name in sorted(cluster.running) if name == "cache")
    (monitor,) = cluster.replicated.status.of(node, "cache").recurring.values()
    cluster.finish(monitor, ExitCode.SUCCESS, evidence=Release.STOP)
    assert (
        cluster.replicated.status.of(node, "cache").protection.release is Release.STOP
    )
    cluster.failing.add((node, "cache", "stop"))
    cluster.finish(monitor, ExitCode.GENERIC_ERROR)
    cluster.settle()
    cluster.failing.clear()
    node = next(node for node, name in sorted(cluster.running) if name == "beacon")
    cluster.commit(commands.ReportIsolation(node=node, seconds=4.0, wall=cluster.wall))
    assert cluster.replicated.status.of(node, "beacon").reported_at
    _configure(cluster, BALANCED.replace("shop-1", "shop-2"))


def _reboot_by_fencing(cluster):
    """Record the `on` of a reboot, and a probe that finds what the `off` has killed."""
    cluster.lose("n3")
    cluster.commit(
        commands.StartFencing(
            target="n3", action=FenceAction.REBOOT, reason="requested"
        )
    )
    fencing, state = cluster.replicated.fencings[-1], FencingState.SUCCEEDED
    for session in (fencing.session, None):
        cluster.commit(
            commands.EndFencing(
                number=fencing.number, target="n3", session=session, state=state
            )
        )
    assert cluster.replicated.fencings[-1].power_on is state
    assert "shop" in cluster.replicated.status.killed["n3"]
    cluster.crashed.add(("n3", "shop"))
    cluster.come_back("n3")
    assert not cluster.crashed
    assert cluster.replicated.status.fail_count("n3", "shop") is None


def _record_replication(cluster):
    """Let the agent of a primary name two replicas, then one; outdate the other."""
    _configure(cluster, REJOINING)
    cluster.rate("sql", n1=10, n2=5, n3=1, n4=1)
    primary = cluster.replicated.status.promotion_of("sqls").node
    replicas = tuple(each for each in ("n1", "n2", "n3") if each != primary)
    for revision, names in enumerate((replicas, replicas[:1]), start=1):
        record = ReplicationRecord(
            clone="sqls",
            agent="ocf:clusterd:Stateful",
            revision=revision,
            primary=primary,
            synchronous=names,
            connected=names,
            data="timeline 1",
        )
        cluster.commit(
            commands.ReportReplication(node=primary, record=record, wall=cluster.wall)
        )
        assert cluster.replicated.status.replication_of("sqls") == record
    record = dataclasses.replace(record, revision=3, outdated=replicas[1:])
    cluster.commit(
        commands.ReportReplication(node=replicas[1], record=record, wall=cluster.wall)
    )
    assert cluster.replicated.status.replication_of("sqls") == record


def _owe_notification(cluster):
    """Owe the post-notification of a demote, which then fails."""

    def status():
        return cluster.replicated.status

    def intend(operation, **fields):
        index = cluster.replicated.index
        cluster.commit(
            commands.Intend(operations=(operation,), planned_at=index, **fields)
        )

    _configure(cluster, NOTIFYING)
    primary = status().promotion_of("sqls").node
    (monitor,) = status().of(primary, "sql").recurring.values()
    demote = dataclasses.replace(
        monitor, operation_id="demote", operation="demote", interval=0.0, expected=0
    )
    about = {"type": "post", "operation": "demote", "demote_uname": primary}
    notify = dataclasses.replace(
        demote,
        operation_id="",
        operation="notify",
        meta={**demote.meta, **{f"notify_{k}": v for k, v in about.items()}},
    )
    cluster.finish(monitor, ExitCode.PROMOTED_FAILED)
    intend(demote, notifications=(OwedNotification(operation=notify),))
    cluster.finish(demote, ExitCode.SUCCESS)
    assert status().notifications
    assert status().of(primary, "sql").demoted_for
    notify = dataclasses.replace(notify, operation_id="notify")
    intend(notify)
    cluster.finish(notify, ExitCode.GENERIC_ERROR)
    assert not status().notifications
    assert status().of(primary, "sql").failed_notifications
    cluster.settle()


def _override_failed_stop(cluster):
    """Fail a stop of class `stop`, clean it up, and override it when it fails again."""
    node = next(node for node, name in sorted(cluster.running) if name == "stuck")
    cluster.failing.add((node, "stuck", "stop"))
    for waives_stops in (False, True):
        cluster.commit(commands.Restart(resource="stuck", wall=cluster.wall))
        cluster.settle()
        cleanup = commands.CleanUp(resource="stuck", node=node, wall=cluster.wall)
        cluster.commit(dataclasses.replace(cleanup, waives_stops=waives_stops))
    assert cluster.replicated.status.of(node, "stuck").is_stop_waived
    cluster.failing.clear()
    cluster.running.remove((node, "stuck"))
    cluster.settle()


def _switch_writer(cluster):
    """Drain the writer of a `single` pool, until a proxy reports that as overdue."""
    _configure(cluster, SINGLE_WRITER)
    cluster.commit(commands.SetDrain(balancer="web", target="192.0.2.31:3306"))
    known = cluster.replicated.balancers["web"]
    (since,) = known.switchovers.values()
    report = dataclasses.replace(known.reports["n1"], overdue=since)
    cluster.commit(commands.ReportProxy(balancer="web", node="n1", report=report))
    assert not cluster.replicated.balancers["web"].switchovers
    _configure(cluster, BALANCED.replace("shop-1", "shop-2"))


def _hold_settings(cluster):
    """Stop and unmanage resources by holds, which outlast another configuration."""
    text = BALANCED.replace("shop-1", "shop-2")
    holds = (
        Hold(kind=HoldKind.STOP, resource="office"),
        Hold(kind=HoldKind.UNMANAGE, resource="ticketed"),
    )
    _configure(cluster, text, set_holds=holds)
    _configure(cluster, f"{text}# Again.\n")
    assert "vip" not in {name for _, name in cluster.running}
    _configure(cluster, text, ended_holds=holds)
    assert "vip" in {name for _, name in cluster.running}


def _format_5_commands(cluster):
    """Yield the other commands of formats 5 and 6."""
    wall, session = cluster.wall, cluster.replicated.member("n1").session
    yield commands.ReportResetAbility(node="n1", ability=ResetAbility.READY)
    for is_overdue in (True, False):
        yield commands.ReportStops(node="n1", session=session, is_overdue=is_overdue)
    errors = {"worker": "failed with exit code 1: busy"}
    yield commands.ReportReset(
        node="n1", resources=("worker",), wall=wall, errors=errors
    )
    yield commands.CleanUp(resource="worker", wall=wall)
    yield commands.ConfirmDeferrals(node="n1", session=session, as_of=1)
    yield commands.ReportQuorumLoss(node="n1", seconds=12.5, wall=wall)
    yield commands.ReportRepair(node="n1", instance="vip", cause="removed", wall=wall)
    finding = Finding("host-address", "vip", "the address is up outside the cluster")
    for found in ([finding], []):
        change = findings_change(cluster.replicated, "n2", "traces", found)
        yield commands.SetAttributes(changes=(change,), wall=wall)


def _format_4_commands(cluster):
    """Yield the other commands of format 4, and older ones with its new fields."""
    yield commands.ReportThaw(node="n1", seconds=2.5, wall=cluster.wall)
    first = TiebreakerRound(
        token=str(1), agent="ocf:a:B", location="/mnt", voters=(1, 2)
    )
    yield commands.SetTiebreaker(round=first)
    armed = dataclasses.replace(first, is_armed=True)
    yield commands.SetTiebreaker(round=armed, replaces=first.token)
    for has_vote in (False, True):
        yield commands.SetVote(node="n3", has_vote=has_vote, is_temporary=True)
    for node, fields in (
        (
            "n1",
            {"unserved": ("http",), "yields": ("http",), "stale_names": ("a.example",)},
        ),
        ("n2", {"unserved": ()}),
    ):
        report = cluster.replicated.balancers["web"].reports[node]
        report = dataclasses.replace(report, **fields)
        yield commands.ReportProxy(balancer="web", node=node, report=report)
    assert cluster.replicated.status.preferred
    yield commands.Admit(node="n3", boot="again", version=__version__, forfeited=20)


def _format_3_commands(cluster):
    """Yield the commands of format 3, and older ones with its new fields."""
    wall = cluster.wall
    yield commands.Admit(
        node="n3",
        boot="virtual",
        version=__version__,
        watchdog_caveat=WatchdogCaveat.VIRTUAL,
    )
    report = cluster.replicated.balancers["web"].reports["n1"]
    yield commands.ReportProxy(balancer="web", node="n1", report=report, cookie_key="k")
    yield commands.Audit(action="cancel", node="n1", resource="worker", wall=wall)
    yield commands.SetSecret(name="old", stamp="01", node="n1", wall=wall)
    yield commands.SetSecret(name="old", stamp="02", node="n1", repeats="01", wall=wall)
    yield commands.SetSecret(name="old", stamp="", node="n1", wall=wall)


def _format_2_commands(cluster):
    """Yield the remaining commands; each depends on the state at that point."""
    wall = cluster.wall
    ban = {"rsc": "data", "node": "n3", "score": "-INFINITY"}
    constraint = CibConstraint(kind="rsc_location", id="fence", attributes=ban)
    hold = Hold(kind=HoldKind.CONSTRAINT, resource="data", constraint=constraint)
    yield commands.SetConstraint(name="fence", hold=hold, base=cluster.replicated.index)
    for name, content in (("/etc/a", b"1"), ("/etc/a", b"2"), ("/etc/b", b"3")):
        file = FileVersion(
            digest=digest_of(content), size=1, mode=0o640, content=content
        )
        yield commands.SetFile(name=name, version=file)
    yield commands.RollBackFile(name="/etc/a", wall=wall)
    yield commands.RemoveFile(name="/etc/b", wall=wall)
    code = UserToken(
        digest="code",
        kind=TokenKind.LOGIN,
        user="bob",
        role=Role.READ,
        expires_wall=wall + 60,
    )
    yield commands.AddUserToken(token=code, fingerprint="ab")
    yield commands.RedeemLoginCode(
        code_digest="code", digest="session", wall=wall, expires_wall=wall + 600
    )
    yield commands.RevokeUserToken(digest="session", is_logout=True, wall=wall)
    yield commands.Audit(action="secret set pem", node="n1", author="alice", wall=wall)
    yield commands.ExpireUsers(fingerprints=("ab",), wall=wall)
    yield commands.SetSecret(name="pem", stamp="0123", node="n1", wall=wall)
    yield commands.SetTiming(profile=FAST, initial=DEFAULT, wall=wall)
    changed_at = cluster.replicated.index
    for member in cluster.replicated.full_members:
        yield commands.ConfirmTiming(raft_id=member.raft_id, changed_at=changed_at)
    state = cluster.replicated
    yield commands.Restore(
        saved=saved_part(state),
        fingerprint="",
        base=state.version,
        secrets={"pem": "4567"} | {f"s{n}": "" for n in range(DELETIONS_KEPT)},
    )
    yield commands.ConfirmRestore(author="alice", wall=wall)
    for member in cluster.replicated.members:
        yield commands.SetHold(hold=Hold(kind=HoldKind.STANDBY, node=member.name))
    cluster.settle()
    yield commands.Destroy(node="n1", author="alice", wall=wall)


def record_history():
    """Run a cluster through every command; return its log and states to plan."""
    cluster = RecordingCluster.with_nodes("n1", "n2", "n3", "n4", text=SITE)
    views = {"configured": next(s for _, s in cluster.log if s.versions)}
    cluster.rate("db", n1=10, n2=5)
    for command in _operator_commands(cluster.wall):
        cluster.commit(command)
        if not isinstance(command, commands.StartMove):
            cluster.settle()
    holder = next(node for node, name in cluster.running if name == "vip")
    session = cluster.replicated.member(holder).session
    cluster.lose(holder)
    lost = {"node": holder, "session": session, "wall": cluster.wall}
    cluster.commit(commands.Clear(release=Release.KERNEL, **lost))
    cluster.commit(commands.Release(proof=Proof.LEASE, **lost))
    views["failover"] = cluster.replicated
    cluster.come_back(holder)
    cluster.commit(
        commands.StartFencing(target="n4", action=FenceAction.OFF, reason="requested")
    )
    fencing = cluster.replicated.fencings[-1]
    cluster.commit(
        commands.EndFencing(
            number=fencing.number,
            target="n4",
            session=fencing.session,
            state=FencingState.SUCCEEDED,
        )
    )
    cluster.commit(commands.RemoveMember(node="n4", wall=cluster.wall))
    _use_load_balancers(cluster)
    _use_remote_member(cluster)
    _recover_from_failures(cluster)
    _replace_primaries(cluster)
    _stop_degraded(cluster)
    for command in _format_3_commands(cluster):
        assert isinstance(cluster.commit(command), Accepted), command
    _rejoin_former_primary(cluster)
    _record_replication(cluster)
    _owe_notification(cluster)
    _override_failed_stop(cluster)
    _switch_writer(cluster)
    _observe_processes(cluster)
    _hold_settings(cluster)
    _reboot_by_fencing(cluster)
    for command in chain(_format_4_commands(cluster), _format_5_commands(cluster)):
        assert isinstance(cluster.commit(command), Accepted), command
    cluster.settle()
    for command in _format_2_commands(cluster):
        assert isinstance(cluster.commit(command), Accepted), command
    return cluster.log, {
        name: state.view(has_quorum=True, now_wall=cluster.wall)
        for name, state in views.items()
    }
