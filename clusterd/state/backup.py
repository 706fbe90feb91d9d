"""Define which replicated state a backup contains, and how it is restored.

A restore is a single log command, so it is applied completely or not at all. It leaves
the cluster in a maintenance mode that only `ConfirmRestore` ends, because the old
cluster may still run the same resources.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from clusterd.model.attribute import AttributeKind, NodeAttribute
from clusterd.model.balancer_state import BalancerState
from clusterd.model.configuration import Configuration
from clusterd.model.format_changes import (
    AGENT_MEMORY_FORMAT,
    RESTORE_KEEPS_SCORES_FORMAT,
)
from clusterd.model.held_settings import setting_holds, with_holds
from clusterd.model.membership import Member
from clusterd.model.names import ResourceName
from clusterd.model.promotion import score_names
from clusterd.model.resource import Clone, names_within
from clusterd.model.restore import FormerMember, RestoreRecord
from clusterd.model.status import Hold, HoldKind, Status, constraint_holds
from clusterd.model.user import User
from clusterd.state.command import ConfirmRestore, Restore
from clusterd.state.configuration import VERSIONS_KEPT, after_configuration_change
from clusterd.state.files import keep_used_agents
from clusterd.state.held_settings import carry, replace_setting_holds
from clusterd.state.history import accept, entry
from clusterd.state.load_balancers.api_records import declared_configuration
from clusterd.state.renames import follow_renames, refuse_running_rename
from clusterd.state.replicated import ConfigVersion, Replicated
from clusterd.state.reply import Accepted, Refusal, Refused, Reply
from clusterd.state.secrets import with_revisions

COPIED_FIELDS: tuple[str, ...] = ("cluster", "configuration", "api_balancers", "files")
"""The fields of `Replicated` that are saved and restored unchanged.

`saved_part` and `restore` convert the others that a backup contains.
"""
HOLD_MESSAGE = "restored from a backup, not yet confirmed"


@dataclass(frozen=True, slots=True, kw_only=True)
class Backup:
    """The content of a backup file. Field names are part of the file format."""

    state: Replicated
    """The result of `saved_part`."""
    secrets: Mapping[str, str] = field(default_factory=dict)
    fingerprint: str = ""
    """The SHA-256 of the cluster's CA certificate. The CA itself is not saved."""
    timing: str = ""
    """The timing profile, which a restore only compares."""
    node: str = ""
    author: str = ""
    wall: float = 0.0


def saved_part(state: Replicated) -> Replicated:
    """Return the state without credentials and without what nodes find out again."""
    holds = [each for each in state.status.holds if _is_lasting(each)]
    if state.restored and state.awaits_confirmation:
        holds = _with_cluster_maintenance(holds, state.restored.maintenance)
    attributes = (e for e in state.status.attributes if not e.kind.ends_with_session)
    return Replicated(
        **{name: getattr(state, name) for name in COPIED_FIELDS},
        format=state.format,
        versions=state.versions,
        members=tuple(map(_saved_member, state.members)),
        status=Status(holds=tuple(holds), attributes=tuple(attributes)),
        users=tuple(map(_without_credentials, state.users)),
        balancers={
            name: BalancerState(name=name, drains=each.drains)
            for name, each in state.balancers.items()
            if each.drains
        },
    )


def _is_lasting(hold: Hold) -> bool:
    """Tell whether a hold outlasts the reboot or return of its node."""
    return not hold.until_reboot and hold.kind is not HoldKind.WAIT


def _saved_member(member: Member) -> Member:
    return Member(
        name=member.name,
        raft_id=0,
        address=member.address,
        is_witness=member.is_witness,
        has_vote=member.has_vote or member.is_vote_suspended,
        is_remote=member.is_remote,
    )


def _without_credentials(user: User) -> User:
    """Drop the credentials, which may have been revoked by the time of a restore."""
    return User(
        name=user.name,
        role=user.role,
        fingerprint="",
        expires_wall=0.0,
        author=user.author,
        since_wall=user.since_wall,
    )


def restore(state: Replicated, command: Restore) -> tuple[Replicated, Reply]:
    """Replace the configuration and the operators' settings by those of a backup."""
    if command.base != state.version:
        return state, Refused(
            why=Refusal.CONFLICT,
            text="the configuration was changed during the restore; nothing was"
            " restored",
            hint="clusterctl config log",
        )
    saved = command.saved
    if refused := refuse_running_rename(state, saved.configuration):
        return state, refused
    state = follow_renames(state, saved.configuration)
    holds = _restored_holds(state, saved)
    record = RestoreRecord(
        members=tuple(
            FormerMember(name=each.name, address=each.address)
            for each in saved.full_members
        ),
        fingerprint=command.fingerprint,
        maintenance=next((each for each in holds if each.is_cluster_maintenance), None),
    )
    waiting = Hold(
        kind=HoldKind.MAINTENANCE,
        author=command.author,
        message=HOLD_MESSAGE,
        since_wall=command.wall,
    )
    status = replace(
        state.status,
        holds=tuple(_with_cluster_maintenance(holds, waiting)),
        attributes=_restored_attributes(state, saved),
        moves=(),
    )
    changed = replace(
        state,
        **{name: getattr(saved, name) for name in COPIED_FIELDS},
        versions=_restored_versions(state, saved),
        status=status,
        users=_restored_users(state, saved, command.wall),
        balancers=_restored_balancers(state, saved),
        restored=record,
    )
    changed = replace(changed, configuration=with_holds(saved.configuration, holds))
    changed = with_revisions(keep_used_agents(state, changed), command.secrets)
    text = f"backup of cluster {saved.cluster} restored"
    event = entry("restored", text, command.wall, author=command.author)
    changed = after_configuration_change(changed, state.configuration)
    return accept(changed, event, detail=changed.version)


def confirm_restore(
    state: Replicated, command: ConfirmRestore
) -> tuple[Replicated, Reply]:
    """End the maintenance that followed a restore."""
    record = state.restored
    if record is None or record.is_confirmed:
        return state, Accepted(index=state.index)
    holds = _with_cluster_maintenance([*state.status.holds], record.maintenance)
    changed = replace(
        state,
        status=replace(state.status, holds=tuple(holds)),
        restored=replace(record, is_confirmed=True, maintenance=None),
    )
    text = "restore confirmed: the old cluster is permanently off"
    event = entry(
        "restore-confirmed",
        text,
        command.wall,
        author=command.author,
        cause=command.message,
    )
    return accept(changed, event)


def is_empty(state: Replicated) -> bool:
    """Tell whether a restore would overwrite nothing, apart from secrets."""
    blank = Replicated(cluster=state.cluster)
    return (
        not state.versions
        and not state.status.holds
        and all(getattr(state, name) == getattr(blank, name) for name in COPIED_FIELDS)
        # Remote members get attributes from their join token.
        and all(
            state.is_remote(each.node) for each in saved_part(state).status.attributes
        )
    )


def _with_cluster_maintenance(holds: list[Hold], hold: Hold | None) -> list[Hold]:
    others = [each for each in holds if not each.is_cluster_maintenance]
    return others if hold is None else [*others, hold]


def _restored_versions(
    state: Replicated, saved: Replicated
) -> tuple[ConfigVersion, ...]:
    """Keep the numbers in an empty cluster; otherwise continue the current ones.

    A number is never reused, because editors compare it. The replaced version stays.
    """
    if not state.versions:
        return saved.versions
    kept = saved.versions[1 - VERSIONS_KEPT :] or (
        replace(state.versions[-1], text="", message="restored from a backup"),
    )
    numbered = enumerate(kept, start=state.version + 1)
    added = (replace(each, version=number) for number, each in numbered)
    return (*state.versions, *added)[-VERSIONS_KEPT:]


def _restored_holds(state: Replicated, saved: Replicated) -> list[Hold]:
    """Keep the holds of nodes that the backup does not know, and all constraints.

    DRBD's fence handler may have set a constraint since the backup. A stop, demotion or
    `unmanage` stays too, because only the opposite command ends it.
    """
    current = constraint_holds(state.status)
    kept = [
        each
        for each in state.status.holds
        if each.constraint or (each.node and saved.member(each.node) is None)
        if _has_resource(saved.configuration, each)
    ]
    added = [
        replace(each, index=state.index) if each.constraint else each
        for each in saved.status.holds
        if each.node is None or state.member(each.node) is not None
        if each.constraint is None or each.constraint.id not in current
    ]
    declared = declared_configuration(saved)
    lasting = carry(setting_holds(state.status.holds), state.configuration, declared)
    return [*replace_setting_holds([*kept, *added], [*setting_holds(added), *lasting])]


def _has_resource(configuration: Configuration, hold: Hold) -> bool:
    return hold.resource is None or configuration.top_of(hold.resource) is not None


def _restored_attributes(
    state: Replicated, saved: Replicated
) -> tuple[NodeAttribute, ...]:
    """Merge the backup's attributes with those that describe the present.

    A ticket is never granted: another site may have been given it since the backup.
    From log format 4, current promotion scores and agents' attributes are kept.
    """
    nodes = {*state.member_positions, *(e.name for e in saved.configuration.nodes)}
    keeps_scores = state.format >= RESTORE_KEEPS_SCORES_FORMAT
    stale = set(replication_attributes(saved) if keeps_scores else ())
    scores = _promotion_scores(state) if keeps_scores else set()
    added = (
        replace(each, value="standby") if each.kind is AttributeKind.TICKET else each
        for each in saved.status.attributes
        if not each.kind.is_per_node or each.node in nodes
        if each not in stale
        or (each.is_agent_memory and state.format >= AGENT_MEMORY_FORMAT)
    )
    kept = (
        each
        for each in state.status.attributes
        if each.kind.ends_with_session
        or each.kind is AttributeKind.TICKET
        or (each.kind.is_per_node and saved.member(each.node) is None)
        or (keeps_scores and each.writer)
        or each.name in scores
    )
    merged = {(e.node, e.name, e.kind.value): e for e in (*added, *kept)}
    return tuple(merged[key] for key in sorted(merged))


def replication_attributes(saved: Replicated) -> list[NodeAttribute]:
    """Return the promotion scores, and all else that promotable clones' agents wrote.

    They say which instance had the latest data at the time of the backup, so restoring
    them could promote a stale one.
    """
    scores = _promotion_scores(saved)
    agents = {name for each in _promotable(saved) for name in names_within(each)}
    return [
        each
        for each in saved.status.attributes
        if each.kind in (AttributeKind.PERMANENT, AttributeKind.CLUSTER)
        if each.name in scores or each.writer in agents
    ]


def _promotion_scores(state: Replicated) -> set[str]:
    return {name for each in _promotable(state) for name in score_names(each)}


def _promotable(state: Replicated) -> list[Clone]:
    tops = state.configuration.resources
    return [each for each in tops if isinstance(each, Clone) and each.promotable]


def _restored_users(
    state: Replicated, saved: Replicated, wall: float
) -> tuple[User, ...]:
    """Add the missing users as expired; the current ones keep their access."""
    added = (replace(_without_credentials(e), expires_wall=wall) for e in saved.users)
    merged = {each.name: each for each in (*added, *state.users)}
    return tuple(merged[name] for name in sorted(merged))


def _restored_balancers(
    state: Replicated, saved: Replicated
) -> Mapping[ResourceName, BalancerState]:
    """Replace the drains; `update_balancers` derives everything else."""
    drains = {name: each.drains for name, each in saved.balancers.items()}
    return {
        name: replace(known, drains=drains.get(name, ()), revision=state.index)
        for name, known in {**saved.balancers, **state.balancers}.items()
    }
