"""Find the remote members whose views a committed command may have changed."""

from collections.abc import Iterable

from clusterd.model.names import NodeName
from clusterd.model.status import Hold, HoldKind
from clusterd.state import command as commands
from clusterd.state.remotes.projection import visible_voters
from clusterd.state.replicated import Replicated


def named_nodes(command: commands.Command) -> Iterable[NodeName] | None:
    """Return the nodes whose own data the command changes; None if that is unknown."""
    match command:
        case commands.Intend(operations=operations, cancels=cancels):
            return [each.node for each in (*operations, *cancels)]
        case commands.Record(results=results):
            return [each.node for each in results]
        case commands.SetAttributes(changes=changes):
            return [each.node for each in changes]
        case commands.ChangeSessions(parts=parts):
            return [each.node for each in parts]
        case commands.Backoff(expired=expired, retried=retried):
            return [each.node for each in (*expired, *retried)]
        case commands.SetHold(hold=Hold(kind=HoldKind.STANDBY, node=str(name))):
            return [NodeName(name)]
        case commands.ClearHold(kind=HoldKind.STANDBY, node=str(name)):
            return [NodeName(name)]
        case commands.EndFencing(target=node):
            return [node]
        case (
            commands.Admit()
            | commands.Evict()
            | commands.Clear()
            | commands.Release()
            | commands.Forget()
            | commands.ReportResetAbility()
            | commands.ReportStops()
            | commands.ConfirmDeferrals()
            | commands.ReportRepair()
            | commands.AddMember()
            | commands.RemoveMember()
        ):
            return [command.node]
        case _:
            return None


def changes_shared_data(before: Replicated, after: Replicated) -> bool:
    """Tell whether something changed that can appear in every view."""
    return (
        after.configuration is not before.configuration
        or after.files is not before.files
        or after.secrets is not before.secrets
        or _cluster_holds(after) != _cluster_holds(before)
        or (after.format, after.destroyed_by) != (before.format, before.destroyed_by)
        or visible_voters(after.members) != visible_voters(before.members)
    )


def _cluster_holds(state: Replicated) -> list[Hold]:
    return [each for each in state.status.holds if each.node is None]


def changes_node_data(before: Replicated, after: Replicated) -> bool:
    """Tell whether the data of any single node may have changed."""
    return after.status is not before.status or after.members is not before.members
