"""An in-memory API backend without network, disk or agents.

It uses the real state machine and scheduler. Proposals commit immediately, and a simple
loop then plans and executes transitions until the cluster has converged.
"""

import asyncio
import json
import subprocess
import sys
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from functools import cache
from pathlib import Path

from clusterd.agent_calls.metadata import parse_metadata
from clusterd.api.backend import (
    BootstrapOptions,
    ClusterMembership,
    InstalledAgents,
    IssuedToken,
    JoinOptions,
    Rotation,
    TokenOptions,
    UserCredentials,
    WorkerProcess,
)
from clusterd.api.config_loading import cluster_nodes
from clusterd.api.dry_run import stop_if_dry_run
from clusterd.api.errors import RequestRefusedError, request_error
from clusterd.api.protocol import Exit, Fault
from clusterd.config.findings import NO_FINDINGS, AcceptedFindings
from clusterd.config.live_bundles import expand_bundles
from clusterd.config.loader import Loaded, load
from clusterd.daemon.engine.planner_client import PlannerClient
from clusterd.fencing.agent_result import Answer
from clusterd.fencing.effects import CallAgent
from clusterd.fencing.traits import AgentTraits
from clusterd.host.clock import wall_time
from clusterd.model.agent import AgentMetadata, AgentName, OperationAdvice, Parameter
from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.balancer_state import ProxyReport
from clusterd.model.cluster import ClusterState
from clusterd.model.membership import MemberKind, MemberState, Proof
from clusterd.model.names import InstanceName, NodeName, ResourceName, history_name
from clusterd.model.result import ExitCode, OperationResult
from clusterd.model.status import Operation
from clusterd.model.transition import Action, ActionKind, Transition
from clusterd.net.tls import (
    CertificateAuthority,
    create_ca,
    fingerprint,
    issue_user_credentials,
)
from clusterd.node.no_quorum.recovery import without_others
from clusterd.policy.plan import plan
from clusterd.safety.pair_mode import Mode
from clusterd.state.apply import apply
from clusterd.state.command import (
    AddMember,
    Admit,
    Command,
    Configure,
    Destroy,
    Evict,
    Forget,
    Found,
    Intend,
    IssueToken,
    Proposal,
    Record,
    Release,
    RemoveMember,
    ReportProxy,
    SetAddress,
    SetAttributes,
    SetRollouts,
    TakeOver,
)
from clusterd.state.formats import FORMAT
from clusterd.state.load_balancers.followed import running_proxy
from clusterd.state.local.file_reports import (
    FileQuery,
    FileReport,
    FileState,
    LocalFile,
    NodeFiles,
)
from clusterd.state.local.haproxy_reports import Balancer, Server
from clusterd.state.local.local_view import LocalView, TakeoverView
from clusterd.state.local.readiness import Readiness, ReadinessQuery, ValidationResult
from clusterd.state.local.usage import Usage
from clusterd.state.local.vitals import Vitals
from clusterd.state.pair import partner_of
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Reply
from clusterd.views.alerts.messages import targets_of
from clusterd.views.alerts.senders import parameters
from clusterd.wire import peer_calls as calls
from clusterd.wire.peer_calls import Cause, Failure, PeerCall, Responses
from tests.fakes.backup import FakeBackupSupport
from tests.fakes.installations import FakeInstallations
from tests.fakes.proxy_fleet import FakeProxies

START_WALL = 1_700_000_000.0
ROUNDS_MAX = 100
FIRST = NodeName("n1")
NO_ANSWER = Failure("no answer", Cause.UNREACHABLE)

CONFIGURATION = """\
cluster:
  name: prod
resources:
  vip:
    agent: clusterd:VIP
    params: {ip: 203.0.113.10}
    operations:
      monitor: {interval: 10s}
    meta: {release: kernel}
  haproxy:
    agent: clusterd:HAProxy
    operations:
      monitor: {interval: 10s}
    meta: {on-doubt: keep}
clones:
  haproxy-clone:
    resource: haproxy
constraints:
  colocation:
    - {resource: vip, with: haproxy-clone, score: mandatory}
"""

VIP = AgentMetadata(
    name=AgentName("ocf", "clusterd", "VIP"),
    version="1.0",
    summary="An address",
    parameters=(Parameter(name="ip", required=True, summary="The address"),),
    operations=(
        OperationAdvice(name="start", timeout=20.0),
        OperationAdvice(name="monitor", timeout=20.0, interval=10.0),
    ),
)


@cache
def shipped_metadata(name: AgentName) -> AgentMetadata:
    file = Path(__file__).parents[2] / "resource_agents" / name.type
    text = subprocess.check_output([sys.executable, file, "meta-data"], text=True)
    return parse_metadata(text, name)


@dataclass
class FakeBackend:
    """Implements `api.backend.Backend`; tests control it through its fields."""

    node: NodeName = FIRST
    has_quorum: bool = True
    is_electing: bool = False
    """A majority is reachable, but there is no leader yet."""
    freshness: float | None = 0.0
    wall: float = START_WALL
    is_working: bool = True
    """Whether transitions are executed automatically after each proposal."""
    is_committing: bool = True
    """If False, proposals are never confirmed."""
    is_planning: bool = True
    """If False, the planner hangs."""
    failing: set[tuple[str, str, str]] = field(default_factory=set)
    """(node, primitive, operation) that fail."""
    uninstalled: set[tuple[str, str]] = field(default_factory=set)
    """The (node, primitive) pairs whose agent answers "not installed"."""
    running: set[tuple[str, str]] = field(default_factory=set)
    """The (node, primitive) pairs that are actually running."""
    promoted: set[tuple[str, str]] = field(default_factory=set)
    """The pairs that were promoted since their last start, and not demoted."""
    authority: CertificateAuthority = field(
        default_factory=lambda: create_ca("prod", wall_time())
    )
    remote: tuple[tuple[str, str], ...] = (("n1", "192.0.2.1:7702"),)
    """The TLS API endpoints to put in access files."""
    unfit: dict[str, Vitals | None] = field(default_factory=dict)
    """Health data of unhealthy nodes; None means no response."""
    installations: FakeInstallations = field(default_factory=FakeInstallations)
    fence_calls: list[CallAgent] = field(default_factory=list)
    """The fence agent calls made so far."""
    secrets: dict[str, str | None] = field(default_factory=dict)
    """The secrets sent to the members."""
    edited_secrets: dict[str, dict[str, str | None]] = field(default_factory=dict)
    """By node, those that have another value there."""
    staged: dict[str, str] = field(default_factory=dict)
    behind_secrets: tuple[str, ...] = ()
    """The secrets whose current revision no node has installed."""
    file_reports: dict[str, FileReport] = field(default_factory=dict)
    local_files: dict[str, LocalFile] = field(default_factory=dict)
    """What each node has at any path."""
    drained: dict[str, str] = field(default_factory=dict)
    """The server states set on load balancers."""
    proxy_errors: dict[str, str] = field(default_factory=dict)
    """Why the proxies on a node cannot load their configuration."""
    proxies: FakeProxies = field(default_factory=FakeProxies)
    """The proxies of declared load balancers."""
    candidates: list[NodeName] = field(default_factory=list)
    """The nodes that were asked to take over as leader."""
    backups: FakeBackupSupport = field(default_factory=FakeBackupSupport)
    planner: PlannerClient | None = None
    """A real planner to fork request workers; without it, handlers run in place."""
    replicated: Replicated = field(default_factory=Replicated)
    _changed: asyncio.Event = field(default_factory=asyncio.Event)
    _numbers: int = 0

    @classmethod
    def with_nodes(cls, *names: str, text: str = CONFIGURATION) -> "FakeBackend":
        """Return the backend of the first node of a converged cluster."""
        backend = cls(node=NodeName(names[0]))
        for command in _bootstrap_commands(*names):
            backend.commit(command)
        if text:
            loaded = load(text, file="test.yaml", metadata=None)
            assert loaded.configuration is not None, loaded.diagnostics
            configured = Configure(
                text=text,
                configuration=expand_bundles(loaded.configuration),
                author="alice",
                wall=backend.wall,
            )
            backend.commit(configured)
            backend.settle()
        return backend

    def lose(self, node: str) -> None:
        """Evict a node, as the coordinator does after missed heartbeats."""
        member = self.replicated.member(NodeName(node))
        assert member is not None, node
        lost = Evict(
            node=member.name, session=member.session, reason="silent", wall=self.wall
        )
        self.commit(lost)

    def come_back(self, node: str) -> None:
        """Reboot a lost node and readmit it."""
        self.settle()
        self.running = {each for each in self.running if each[0] != node}
        name, boot = NodeName(node), f"b{self.replicated.index}"
        self.commit(Admit(node=name, boot=boot, wall=self.wall, version="0.1.0"))
        self.settle()

    def rate(self, resource: str, **scores: int) -> None:
        """Set the promotion scores of a resource, by node."""
        rated = tuple(
            AttributeChange(
                node=NodeName(node),
                name=f"master-{resource}",
                kind=AttributeKind.TRANSIENT,
                value=str(score),
            )
            for node, score in scores.items()
        )
        self.commit(SetAttributes(changes=rated))
        self.settle()

    def commit(self, command: Command, request: str = "") -> Reply:
        """Apply a command as the next entry of the log."""
        self.wall += 0.1
        index = self.replicated.index + 1
        proposal = Proposal(request=request or f"r{index}", command=command)
        self.replicated, reply = apply(self.replicated, index, proposal)
        self._changed.set()
        self._changed = asyncio.Event()
        return reply

    def settle(self) -> None:
        """Plan and execute transitions until the cluster has converged."""
        for _ in range(ROUNDS_MAX):
            view = self.replicated.view(has_quorum=True, now_wall=self.wall)
            transition = plan(view)
            if transition.rollouts != view.status.rollouts:
                self.commit(SetRollouts(rollouts=transition.rollouts, wall=self.wall))
            actions = transition.actions
            if not actions:
                self.report_proxies()
                return
            done: set[int] = set()
            numbers = {each.number for each in actions}
            for action in actions:
                waits = numbers.intersection(action.after)
                if waits <= done and self._do(action):
                    done.add(action.number)
        raise AssertionError("the cluster does not converge")

    def report_proxies(self) -> None:
        """Have the running proxies of declared load balancers report a sync."""
        for balancer in self.replicated.configuration.load_balancers:
            for member in self.replicated.members:
                known, node = self.replicated.balancers[balancer.name], member.name
                proxy = running_proxy(balancer, known, node)
                if proxy is None:
                    continue
                old, error = known.reports.get(node), self.proxy_errors.get(node, "")
                report = ProxyReport(
                    started=proxy.since,
                    attempted=known.revision,
                    applied=known.revision,
                    version=old.version if error and old else known.version,
                    error=error,
                    busy=self.proxies.busy,
                )
                if report != old:
                    name, wall = balancer.name, self.wall
                    self.commit(
                        ReportProxy(balancer=name, node=node, report=report, wall=wall)
                    )

    def state(self) -> Replicated:
        return self.replicated

    def live(self) -> LocalView:
        members = self.replicated.members
        names = frozenset(each.name for each in members)
        others = names - {self.node} if self.has_quorum else frozenset[NodeName]()
        lost = None if self.has_quorum else partner_of(self.replicated, self.node)
        return LocalView(
            node=self.node,
            pair_mode=Mode.SURVIVOR if lost else Mode.NO_PAIR,
            takeover=lost and TakeoverView(partner=lost.name),
            has_quorum=self.has_quorum and not self.is_electing,
            freshness=self.freshness,
            heartbeat_ages=dict.fromkeys(others, 0.1),
            voters=frozenset(each.name for each in members if each.has_vote),
            lease_valid=self.has_quorum,
            enforcement="nft",
            version="0.1.0",
        )

    def remote_name(self) -> NodeName | None:
        live = self.live()
        return live.node if live.is_remote else None

    def now_wall(self) -> float:
        return self.wall

    async def changed(self, since: int) -> None:
        while self.replicated.index <= since:
            await self._changed.wait()

    async def propose(self, command: Command, request: str = "") -> Reply:
        """Commit at once; without quorum, only `confirm-off` ever commits."""
        if isinstance(command, Release) and not self.has_quorum:
            self.lose(command.node)
            self.has_quorum = True
        if not (self.has_quorum and self.is_committing):
            await asyncio.Event().wait()
        reply = self.commit(command, request)
        if self.is_working:
            asyncio.get_running_loop().call_soon(self.settle)
        return reply

    def has_workers(self) -> bool:
        return self.planner is not None

    async def start_worker(self, niceness: int) -> WorkerProcess:
        return await self.planner.fork(niceness)

    async def describe_agents(self, names: Collection[AgentName]) -> InstalledAgents:
        """Describe the shipped agents."""
        found = {str(each): shipped_metadata(each) for each in names}
        return InstalledAgents(metadata=found, unusable={}, names=tuple(found))

    async def plan(self, state: ClusterState) -> Transition:
        if not self.is_planning:
            await asyncio.Event().wait()
        return plan(state)

    async def load_configuration(
        self, text: str, file: str, accepted: AcceptedFindings = NO_FINDINGS
    ) -> Loaded:
        """Load without metadata, so that any agent is accepted."""
        nodes = cluster_nodes(self.replicated)
        loaded = load(text, file=file, metadata=None, accepted=accepted, nodes=nodes)
        if loaded.configuration is None:
            return loaded
        return replace(loaded, configuration=expand_bundles(loaded.configuration))

    async def agents(
        self, names: Collection[AgentName] | None = None
    ) -> tuple[AgentMetadata, ...]:
        return (VIP,)

    async def metrics(self, proxy_timeout: float) -> bytes:
        return b"clusterd_quorum 1.0\n"

    async def gather(self, call: PeerCall, requests: Mapping) -> Responses:
        """Answer for each node."""
        return Responses(
            {k: await self.respond(call, k, v) for k, v in requests.items()}
        )

    def retest(self, _node: NodeName, names):
        """Return the primitives that still fail their readiness test: all of them."""
        return names

    async def respond(self, call: PeerCall, node: NodeName, request):
        """Return a node's result of a peer request, or a `Failure`."""
        if call is calls.PROXY_CHECK:
            return await self.proxies.check(
                request.spec, request.seconds, request.secrets
            )
        if call is calls.PROXY_STATISTICS:
            return await self.proxies.statistics(self.replicated, node, request)
        return {
            calls.AGENT_REPORTS: lambda *_: self.agent_reports(node, request),
            calls.BALANCERS: self._balancers,
            calls.BUILDS: lambda *_: self.installations.builds(node),
            calls.CAMPAIGN: self._campaign,
            calls.FACTS: self._facts,
            calls.FENCE: self._call_fence_agent,
            calls.FILE_REPORT: self._inspect_files,
            calls.KILL_AGENT: self._kill_agent,
            calls.MEMBER_PORTS: lambda *_: self.proxies.member_ports(request),
            calls.READINESS: lambda *_: self.readiness(node, request),
            calls.RELOAD: self.installations.reload,
            calls.RETEST: lambda *_: self.retest(node, request),
            calls.SECRET: self._store_secret,
            calls.STAGE_SECRET: self._stage_secret,
            calls.AWAIT_SECRETS: self._await_secrets,
            calls.SECRET_DIGESTS: self._secret_digests,
            calls.FETCH_SECRET: lambda _, e: calls.Secret(
                name="", value=self.staged.get(e)
            ),
            calls.USAGE: self._usage,
            calls.TEST_ALERT: self._test_alert,
            calls.VALIDATE: lambda *_: self.validate(node, request),
            calls.VITALS: lambda *_: self.vitals(node) or NO_ANSWER,
        }[call](node, request)

    def agent_reports(self, node: NodeName, query):
        """Report nothing; a test may replace this."""
        return ()

    def _test_alert(self, node: NodeName, request):
        alert = self.replicated.configuration.primitive(request.alert)
        return dict.fromkeys(targets_of(parameters(self.replicated, alert, node)), "")

    def validate(self, node: NodeName, query):
        """Find no objection; a test may replace this."""
        return (ValidationResult(is_finished=True),) * len(query.validations)

    def readiness(self, node: NodeName, query: ReadinessQuery) -> Readiness:
        """Find nothing wrong; a test may replace this."""
        return Readiness(problems=("",) * len(query.programs))

    def _balancers(self, node: NodeName, query: calls.Wanted) -> tuple[Balancer, ...]:
        """Simulate HAProxy with one backend, `api`, and a server per node."""
        if query.server:
            self.drained[query.server] = query.state
        return (self._balancer(node, ResourceName("haproxy"), query.server),)

    def _balancer(
        self, node: NodeName, resource: ResourceName, operation: str
    ) -> Balancer:
        names = [f"api/{each.name}" for each in self.replicated.hosts]
        if operation:
            trouble = "" if operation in names else "No such server."
            return Balancer(node=node, resource=resource, trouble=trouble)
        servers = [
            Server(
                proxy="api",
                name=name.removeprefix("api/"),
                status="DRAIN" if self.drained.get(name) == "drain" else "UP",
                sessions=2,
                since=60.0,
            )
            for name in names
        ]
        front = Server(proxy="public", name="", status="OPEN", sessions=6)
        return Balancer(node=node, resource=resource, servers=(front, *servers))

    def resolved_hosts(self) -> Mapping[str, frozenset[str]]:
        """Resolve no names."""
        return {}

    def fence_traits(self) -> Mapping[AgentName, AgentTraits]:
        """Assume the default capabilities for every agent."""
        return {}

    def _call_fence_agent(self, node: NodeName, call: CallAgent) -> Answer:
        """Succeed, except when called from an `unfit` node."""
        self.fence_calls.append(call)
        if node in self.unfit:
            return Answer(status=1, stderr="connection timed out")
        return Answer(status=0)

    def _inspect_files(self, node: NodeName, query: FileQuery) -> NodeFiles:
        """Report the files as written, except on the nodes in `file_reports`."""
        managed = {
            name: self.file_reports.get(node)
            or FileReport(state=FileState.CURRENT if stamp else FileState.REMOVED)
            for name, stamp in query.stamps.items()
        }
        local = dict.fromkeys(query.described, self.local_files.get(node, LocalFile()))
        return NodeFiles(node=node, managed=managed, local=local)

    def vitals(self, node: NodeName) -> Vitals | None:
        """Return a node's health data."""
        if node in self.unfit:
            return self.unfit[node]
        return Vitals(
            node=node, version="0.1.0", wall=self.wall, disk_free=2**34, disk_size=2**35
        )

    def _facts(self, node: NodeName, _: None) -> bytes | Failure:
        """Return one file; lost nodes do not respond."""
        facts = {"uname-a.txt": f"Linux {node}\n"}
        return NO_ANSWER if self._is_lost(node) else json.dumps(facts).encode()

    def _is_lost(self, node: NodeName) -> bool:
        return self.replicated.member(node).state is MemberState.LOST

    def _usage(self, asked: NodeName, _: None) -> tuple[Usage, ...]:
        """Report one small process for each running resource."""
        return tuple(
            Usage(
                node=NodeName(node),
                instance=InstanceName(name),
                pids=(100 + number,),
                cpu=1.5,
                memory=2**20,
            )
            for number, (node, name) in enumerate(sorted(self.running))
            if node == asked
        )

    async def cluster_init(self, options: BootstrapOptions) -> ClusterMembership:
        stop_if_dry_run()
        for command in _bootstrap_commands(
            options.node or self.node, name=options.cluster
        ):
            self.commit(command)
        return self._membership()

    async def cluster_join(self, options: JoinOptions) -> ClusterMembership:
        """Accept only the token `good-token`."""
        if options.token != "good-token":  # noqa: S105  # Not a secret.
            fault = Fault(code="E-TOKEN", text="unknown token", exit=Exit.REFUSED)
            raise RequestRefusedError(fault)
        stop_if_dry_run()
        for command in _bootstrap_commands("n9", options.node or self.node):
            self.commit(command)
        return self._membership()

    async def cluster_recover(self, author: str) -> Reply:
        self.replicated = without_others(self.replicated, self.node, author, self.wall)
        self.has_quorum = True
        return Accepted(index=self.replicated.index)

    async def cluster_destroy(self, author: str) -> tuple[NodeName, ...]:
        """Destroy the cluster; lost nodes do not confirm."""
        members = self.replicated.members
        self.commit(Destroy(node=self.node, author=author, wall=self.wall))
        self.replicated = Replicated()
        return tuple(m.name for m in members if m.state is MemberState.LOST)

    async def cluster_leave(self, author: str, *, is_alone: bool) -> Reply:
        if is_alone:
            return Accepted(index=self.replicated.index)
        left = RemoveMember(node=self.node, author=author, wall=self.wall)
        return await self.propose(left)

    def _campaign(self, node: NodeName, _: str) -> None:
        """Succeed on the second attempt."""
        self.candidates.append(node)
        if self.candidates[-2:] == [node, node]:
            term = self.replicated.term + 1
            self.commit(TakeOver(node=node, term=term, wall=self.wall))

    def _kill_agent(self, node: NodeName, operation: str) -> None:
        """Record the operation as failed."""
        for history in self.replicated.status.history.values():
            for each in history.pending:
                if (each.node, each.operation_id) == (node, operation):
                    killed = replace(self._result(each), code=ExitCode.GENERIC_ERROR)
                    self.commit(Record(results=(killed,)))

    def _store_secret(self, node: NodeName, secret: calls.Secret) -> Failure | None:
        """Store the secret; lost nodes do not confirm."""
        self.secrets[secret.name] = secret.value
        return NO_ANSWER if self._is_lost(node) else None

    def _stage_secret(self, node: NodeName, secret: calls.Secret) -> Failure | None:
        self.staged[secret.name] = secret.value
        return NO_ANSWER if self._is_lost(node) else None

    def _secret_digests(self, node: NodeName, key: str):
        values = {**self.secrets, **self.edited_secrets.get(node, {})}
        found = {k: str(hash((key, v))) for k, v in values.items() if v is not None}
        return NO_ANSWER if self._is_lost(node) else found

    def _await_secrets(self, node: NodeName, query: calls.SecretsQuery):
        """Install the revisions that were committed at the query's index."""
        for name, each in self.replicated.secrets.items():
            if each.index == query.index:
                self.secrets[name] = self.staged.get(each.stamp)
        return NO_ANSWER if self._is_lost(node) else self.behind_secrets

    async def override_addresses(
        self, wanted: Mapping[NodeName, str], author: str
    ) -> None:
        """Commit the addresses at once, as their members would."""
        stop_if_dry_run()
        for node, address in wanted.items():
            await self.propose(SetAddress(node=node, address=address, author=author))

    async def rotate_ca(self, *, leaves_out_online: bool) -> Rotation:
        """Replace the CA; with `leaves_out_online`, no remote member takes part."""
        self.authority = create_ca("prod", wall_time())
        left_out = tuple(
            each.name
            for each in self.replicated.remotes
            if leaves_out_online or each.state is not MemberState.ONLINE
        )
        return Rotation(
            fingerprint=fingerprint(self.authority.certificate), left_out=left_out
        )

    async def convert(self, node: NodeName, author: str) -> None:
        token = IssueToken(digest=node, expires_wall=self.wall + 1, author=author)
        self.commit(replace(token, kind=MemberKind.REMOTE, converts=node))
        self.commit(AddMember(token_digest=node, node=node, address=""))

    def backup_support(self) -> FakeBackupSupport:
        self.backups.secrets = self.secrets
        self.backups.fingerprint = fingerprint(self.authority.certificate)
        return self.backups

    def secret_names(self) -> tuple[str, ...]:
        return tuple(name for name, value in self.secrets.items() if value is not None)

    async def issue_token(self, options: TokenOptions) -> IssuedToken:
        """Register a token whose digest is its number, repeated."""
        command = IssueToken(
            digest=f"{len(self.replicated.tokens) + 1:02}" * 32,
            expires_wall=self.wall + options.valid_for,
            author=options.author,
            kind=options.kind,
            uses=options.uses,
            labels=options.labels,
        )
        self.commit(command)
        return IssuedToken(
            text="good-token", expires_wall=command.expires_wall, digest=command.digest
        )

    def issue_credentials(self, user: str, valid_for: float) -> UserCredentials:
        """Issue a real certificate from the fake's own CA."""
        made = issue_user_credentials(self.authority, user, valid_for, wall_time())
        return UserCredentials(
            pem=(made.certificate + made.key + made.trusted_cas).decode(),
            fingerprint=fingerprint(made.certificate),
            endpoints=self.remote,
        )

    def _membership(self) -> ClusterMembership:
        members = tuple(each.name for each in self.replicated.members)
        return ClusterMembership(
            cluster=self.replicated.cluster,
            node=self.node,
            fingerprint="ab:cd",
            members=members,
        )

    def _do(self, action: Action) -> bool:
        """Execute one action and return whether it succeeded."""
        if action.kind is ActionKind.FENCE:
            self._release(action.node)
        elif action.kind is ActionKind.FORGET:
            assert action.instance is not None, action
            self.commit(Forget(node=action.node, instance=action.instance))
        elif action.operation is not None:
            return self._operate(action.kind, action.operation)
        return True

    def _release(self, node: NodeName) -> None:
        member = self.replicated.member(node)
        assert member is not None, node
        released = Release(
            node=node, session=member.session, proof=Proof.LEASE, wall=self.wall
        )
        self.running = {each for each in self.running if each[0] != node}
        self.commit(released)

    def _operate(self, kind: ActionKind, planned: Operation) -> bool:
        member = self.replicated.member(planned.node)
        assert member is not None, planned
        self._numbers += 1
        operation = replace(
            planned, operation_id=f"op{self._numbers}", session=member.session
        )
        if kind is ActionKind.CANCEL:
            self.commit(Intend(cancels=(operation,), wall=self.wall))
            return True
        reply = self.commit(
            Intend(
                operations=(operation,),
                planned_at=self.replicated.index,
                wall=self.wall,
            )
        )
        if not (isinstance(reply, Accepted) and reply.detail):
            return False
        result = self._result(operation)
        self.commit(Record(results=(result,)))
        return not result.is_failure

    def _result(self, operation: Operation) -> OperationResult:
        name = history_name(operation.instance)
        key = (operation.node, name)
        code, reason = ExitCode.SUCCESS, ""
        if (operation.node, name, operation.operation) in self.failing:
            code, reason = ExitCode.GENERIC_ERROR, "cannot bind :443"
        elif key in self.uninstalled:
            code = ExitCode.NOT_INSTALLED
        elif operation.operation == "monitor":
            running = ExitCode.PROMOTED if key in self.promoted else ExitCode.SUCCESS
            code = running if key in self.running else ExitCode.NOT_RUNNING
        elif operation.operation == "start":
            self.running.add(key)
            self.promoted.discard(key)
        elif operation.operation == "promote":
            self.promoted.add(key)
        elif operation.operation == "demote":
            self.promoted.discard(key)
        elif operation.operation == "stop":
            self.running.discard(key)
        return OperationResult(
            operation_id=operation.operation_id,
            node=operation.node,
            instance=operation.instance,
            operation=operation.operation,
            interval=operation.interval,
            code=code,
            expected=ExitCode(operation.expected),
            reason=reason,
            finished_wall=self.wall,
            duration=0.2,
            digest=operation.digest,
        )


def _bootstrap_commands(*names: str, name: str = "prod") -> list[Command]:
    """Return the commands that make a cluster of these nodes, all online."""
    first, *others = (NodeName(each) for each in names)
    wall = START_WALL
    commands: list[Command] = [
        Found(
            cluster=name,
            node=first,
            address=_address(1),
            raft_id=1,
            wall=wall,
            format=FORMAT,
        ),
        TakeOver(node=first, term=1, wall=wall),
        Admit(node=first, boot="b", wall=wall, version="0.1.0"),
    ]
    for number, other in enumerate(others, start=2):
        digest = f"token{number}"
        commands += [
            IssueToken(digest=digest, expires_wall=wall + 3600, wall=wall),
            AddMember(
                token_digest=digest, node=other, address=_address(number), wall=wall
            ),
            Admit(node=other, boot="b", wall=wall, version="0.1.0"),
        ]
    return commands


def _address(number: int) -> str:
    return f"10.0.0.{number}:7400"


class FailingPlanner(FakeBackend):
    async def plan(self, state):
        raise request_error("E-INTERNAL", "the scheduler process exited")


class HangingPlanner(FakeBackend):
    async def plan(self, state):
        await asyncio.Event().wait()
