"""Bootstrap a simulated cluster: initial state, node settings and join commands."""

from dataclasses import replace

from clusterd.model.membership import Member, MemberKind
from clusterd.model.names import NodeName
from clusterd.node.settings import NodeSettings
from clusterd.sim.clocks import WALL_EPOCH
from clusterd.sim.scenario import Scenario
from clusterd.state.apply import apply
from clusterd.state.command import AddMember, Found, IssueToken, Proposal
from clusterd.state.replicated import Replicated


def address(node: NodeName) -> str:
    """Return where a node listens."""
    return f"{node}.sim:7400"


def initial_state(scenario: Scenario) -> Replicated:
    """Return the state of the initial snapshot at index 1; no member is online."""
    first, *others = scenario.nodes[: scenario.initial_members]
    command = Found(
        cluster="sim",
        node=first,
        address=address(first),
        raft_id=1,
        wall=WALL_EPOCH,
        format=scenario.format,
    )
    state, _ = apply(Replicated(), 1, Proposal(request="", command=command))
    for node in others:
        for each in (token(node), join_command(scenario.witness, node, node)):
            state, _ = apply(state, 1, Proposal(request="", command=each))
    for number, node in enumerate(scenario.remotes, start=1):
        issue = replace(token(node), kind=MemberKind.REMOTE)
        add = replace(
            join_command(None, node, node),
            address=f"192.0.2.{number}:7400",
            key_digest=f"key-{node}",
        )
        for each in (issue, add):
            state, _ = apply(state, 1, Proposal(request="", command=each))
    return state


def initial_member_settings(scenario: Scenario, member: Member) -> NodeSettings:
    """Return the settings of an initial member."""
    return _settings(scenario, member.name, member.raft_id, {})


def joiner_settings(
    scenario: Scenario, node: NodeName, raft_id: int, members: tuple[Member, ...]
) -> NodeSettings:
    """Return the settings of a node that has just joined."""
    seeds = {
        each.raft_id: (each.name, each.address)
        for each in members
        if not each.is_remote
    }
    return _settings(scenario, node, raft_id, seeds)


def token(secret: str) -> IssueToken:
    """Return the command that allows a machine to join."""
    expires = WALL_EPOCH + 1e9
    return IssueToken(digest=f"token-{secret}", expires_wall=expires, author="sim")


def join_command(witness: NodeName | None, node: NodeName, secret: str) -> AddMember:
    """Return the command by which `node` joins, as `witness` if that is its name."""
    return AddMember(
        token_digest=f"token-{secret}",
        node=node,
        address=address(node),
        version="1",
        wall=WALL_EPOCH,
        is_witness=node == witness,
    )


def _settings(
    scenario: Scenario,
    node: NodeName,
    raft_id: int,
    seeds: dict[int, tuple[NodeName, str]],
) -> NodeSettings:
    return NodeSettings(
        name=node,
        raft_id=raft_id,
        instance="",
        timing=scenario.timing,
        version="1",
        seeds=seeds,
        snapshot_every=scenario.snapshot_every,
        tail_kept=scenario.snapshot_every // 2,
        append_bytes=scenario.append_bytes,
        is_witness=node == scenario.witness,
    )
