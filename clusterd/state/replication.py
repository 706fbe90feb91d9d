"""Store the replication records, which the agent of a primary maintains."""

from dataclasses import replace

from clusterd.model.activity import may_be_promoted
from clusterd.model.configuration import Configuration
from clusterd.model.format_changes import OUTDATED_SERVERS_FORMAT
from clusterd.model.membership import MemberState
from clusterd.model.names import ResourceName
from clusterd.model.promotion import has_one_primary
from clusterd.model.replication import ReplicationRecord
from clusterd.model.resource import Clone, Primitive
from clusterd.state.command import ReportReplication
from clusterd.state.history import accept, entry
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refusal, Refused, Reply, not_safe


def replicated_primitive(
    configuration: Configuration, name: ResourceName
) -> Primitive | None:
    """Return the only primitive of the clone `name`, if that has a single primary."""
    clone = configuration.top_of(name)
    if not isinstance(clone, Clone) or clone.name != name or clone.copies:
        return None
    child = clone.child
    return child if has_one_primary(clone) and isinstance(child, Primitive) else None


def report_replication(
    state: Replicated, command: ReportReplication
) -> tuple[Replicated, Reply]:
    """Replace a clone's record by its next revision."""
    new = command.record
    old = state.status.replication_of(new.clone)
    if new.revision != (old.revision if old else 0) + 1:
        text = f"the replication record of {new.clone} has changed meanwhile"
        return state, Refused(why=Refusal.CONFLICT, text=text)
    if not _is_configured(state, new) or not _may_report(state, command, old):
        return state, not_safe(f"{command.node} is not the primary of {new.clone}")
    others = (each for each in state.status.replications if each is not old)
    changed = _with_records(state, (*others, new))
    node = new.primary
    if added := sorted(set(new.outdated).difference(old.outdated if old else ())):
        node = command.node
        text = f"{new.clone} is outdated on {', '.join(added)}: data was restored"
    elif old is None or old.synchronous != new.synchronous:
        names = ", ".join(new.synchronous) or "none"
        text = f"{new.replica_kind}s of {new.clone} on {new.primary}: {names}"
    else:
        return accept(changed)
    event = entry("replication", text, command.wall, node=node, resource=new.clone)
    return accept(changed, event)


def drop_unconfigured_replications(state: Replicated) -> Replicated:
    """Drop the records of clones that were removed or have another agent."""
    records = state.status.replications
    kept = tuple(each for each in records if _is_configured(state, each))
    return state if kept == records else _with_records(state, kept)


def _is_configured(state: Replicated, record: ReplicationRecord) -> bool:
    primitive = replicated_primitive(state.configuration, record.clone)
    return primitive is not None and str(primitive.agent) == record.agent


def _may_report(
    state: Replicated, command: ReportReplication, old: ReplicationRecord | None
) -> bool:
    """Allow the recorded primary while it is promoted, and a running promotion.

    A promotion that does not yet name its node as the primary changes only `data`.
    Any member may add to `outdated`, which only rules out promotions, but it may not
    add another node that is the running primary.
    """
    node, new = command.node, command.record
    primitive = replicated_primitive(state.configuration, new.clone)
    member = state.member(node)
    if primitive is None or member is None or member.state is not MemberState.ONLINE:
        return False
    if new.outdated and state.format < OUTDATED_SERVERS_FORMAT:
        return False
    if old is not None and set(old.outdated) < set(new.outdated):
        known = state.status.of(old.primary, primitive.name)
        serves = bool(known and known.last) and may_be_promoted(known)
        if serves and node != old.primary and old.primary in new.outdated:
            return False
        return new == replace(old, revision=new.revision, outdated=new.outdated)
    if new.primary != node and (
        old is None or new != replace(old, revision=new.revision, data=new.data)
    ):
        return False
    history = state.status.of(node, primitive.name)
    if history and any(each.operation == "promote" for each in history.pending):
        return True
    return (old is None or old.primary == node) and may_be_promoted(history)


def _with_records(
    state: Replicated, records: tuple[ReplicationRecord, ...]
) -> Replicated:
    return replace(state, status=replace(state.status, replications=records))
