"""The properties of each log command: what it makes outdated, and who may propose it.

There are no defaults, so a new command cannot be classified by omission.
"""

from collections.abc import Callable, Iterable, Mapping
from enum import Enum, auto
from typing import Any, NamedTuple

from clusterd.model.names import NodeName
from clusterd.model.status import HoldKind
from clusterd.state import command as c


class Replan(Enum):
    """Whether a command makes the current plan outdated."""

    NEVER = auto()
    ALWAYS = auto()
    CONDITIONAL = auto()
    """The coordinator decides, from the command and the running transition."""


class Scope(Enum):
    """Which separately planned remote members a command concerns."""

    NAMED = auto()
    """Only those that it names."""
    CONDITIONAL = auto()
    """Those, and all others if it concerns a resource or ticket that they use."""
    ALL = auto()
    CONFIGURATION = auto()
    """All, and it may change which of them can be planned separately."""


class Proposer(Enum):
    """Which voters may propose a command."""

    ANY_VOTER = auto()
    NO_WITNESS = auto()
    """With it, a witness could get the CA key or run a program."""


class CommandProperties(NamedTuple):
    """One row of `COMMANDS`."""

    replan: Replan
    scope: Scope
    nodes: Callable[[Any], Iterable[NodeName]]
    """Returns the nodes whose status or membership the command changes."""
    proposer: Proposer


def _none(_command: c.Command) -> tuple[NodeName, ...]:
    return ()


def _node(command: Any) -> tuple[NodeName, ...]:  # Any with `node`.
    return (command.node,) if command.node else ()


def _target(command: c.StartFencing | c.EndFencing) -> tuple[NodeName, ...]:
    return (command.target,)


def _of_results(command: c.Record) -> Iterable[NodeName]:
    return (each.node for each in command.results)


def _of_changes(command: c.SetAttributes) -> Iterable[NodeName]:
    return (each.node for each in command.changes)


def _of_backoff(command: c.Backoff) -> Iterable[NodeName]:
    return (each.node for each in (*command.expired, *command.retried))


def _of_hold(command: c.SetHold) -> tuple[NodeName, ...]:
    hold = command.hold
    return (hold.node,) if hold.node and hold.kind is not HoldKind.WAIT else ()


_Row = CommandProperties
_ANY, _NO_WITNESS = Proposer.ANY_VOTER, Proposer.NO_WITNESS

COMMANDS: Mapping[type, CommandProperties] = {
    # The cluster and its configuration.
    c.Found: _Row(Replan.ALWAYS, Scope.NAMED, _node, _ANY),
    c.Finalize: _Row(Replan.ALWAYS, Scope.ALL, _none, _ANY),
    c.Destroy: _Row(Replan.ALWAYS, Scope.NAMED, _node, _ANY),
    c.Configure: _Row(Replan.ALWAYS, Scope.CONFIGURATION, _none, _NO_WITNESS),
    c.SetApiBalancer: _Row(Replan.ALWAYS, Scope.CONFIGURATION, _none, _NO_WITNESS),
    c.Restore: _Row(Replan.ALWAYS, Scope.CONFIGURATION, _none, _NO_WITNESS),
    c.ConfirmRestore: _Row(Replan.ALWAYS, Scope.ALL, _none, _ANY),
    c.SetFile: _Row(Replan.ALWAYS, Scope.NAMED, _none, _NO_WITNESS),
    c.RollBackFile: _Row(Replan.ALWAYS, Scope.NAMED, _none, _NO_WITNESS),
    c.RemoveFile: _Row(Replan.ALWAYS, Scope.NAMED, _none, _NO_WITNESS),
    c.SetSecret: _Row(Replan.ALWAYS, Scope.NAMED, _none, _NO_WITNESS),
    c.SetTiming: _Row(Replan.NEVER, Scope.NAMED, _none, _ANY),
    c.ConfirmTiming: _Row(Replan.NEVER, Scope.NAMED, _none, _ANY),
    # Requests of operators and agents.
    c.SetHold: _Row(Replan.ALWAYS, Scope.CONDITIONAL, _of_hold, _ANY),
    c.ClearHold: _Row(Replan.ALWAYS, Scope.CONDITIONAL, _node, _ANY),
    c.SetConstraint: _Row(Replan.ALWAYS, Scope.CONDITIONAL, _none, _ANY),
    c.StartMove: _Row(Replan.ALWAYS, Scope.CONDITIONAL, _none, _ANY),
    c.EndMove: _Row(Replan.ALWAYS, Scope.CONDITIONAL, _none, _ANY),
    c.Restart: _Row(Replan.ALWAYS, Scope.CONDITIONAL, _node, _ANY),
    c.CleanUp: _Row(Replan.ALWAYS, Scope.CONDITIONAL, _node, _ANY),
    c.SetAttributes: _Row(Replan.CONDITIONAL, Scope.CONDITIONAL, _of_changes, _ANY),
    c.ReportReplication: _Row(Replan.ALWAYS, Scope.NAMED, _none, _ANY),
    c.SetDrain: _Row(Replan.NEVER, Scope.NAMED, _none, _ANY),
    # Transitions.
    c.TakeOver: _Row(Replan.NEVER, Scope.CONFIGURATION, _node, _ANY),
    c.Intend: _Row(Replan.CONDITIONAL, Scope.NAMED, _none, _NO_WITNESS),
    c.Record: _Row(Replan.CONDITIONAL, Scope.NAMED, _of_results, _ANY),
    c.Forget: _Row(Replan.NEVER, Scope.NAMED, _node, _ANY),
    c.Backoff: _Row(Replan.ALWAYS, Scope.NAMED, _of_backoff, _ANY),
    c.SetRollouts: _Row(Replan.NEVER, Scope.CONDITIONAL, _none, _ANY),
    c.ReportProxy: _Row(Replan.CONDITIONAL, Scope.NAMED, _node, _ANY),
    # Membership and fencing.
    c.AddMember: _Row(Replan.NEVER, Scope.NAMED, _node, _NO_WITNESS),
    c.RemoveMember: _Row(Replan.ALWAYS, Scope.NAMED, _node, _ANY),
    c.SetAddress: _Row(Replan.ALWAYS, Scope.NAMED, _node, _ANY),
    c.SetVote: _Row(Replan.ALWAYS, Scope.NAMED, _node, _ANY),
    c.Admit: _Row(Replan.ALWAYS, Scope.NAMED, _node, _ANY),
    c.Evict: _Row(Replan.ALWAYS, Scope.NAMED, _node, _ANY),
    c.Clear: _Row(Replan.ALWAYS, Scope.NAMED, _node, _ANY),
    c.Release: _Row(Replan.CONDITIONAL, Scope.NAMED, _node, _ANY),
    c.ChangeSessions: _Row(Replan.ALWAYS, Scope.NAMED, _none, _ANY),
    c.ReportThaw: _Row(Replan.NEVER, Scope.NAMED, _none, _ANY),
    c.ReportQuorumLoss: _Row(Replan.NEVER, Scope.NAMED, _none, _ANY),
    c.ReportRepair: _Row(Replan.NEVER, Scope.NAMED, _none, _ANY),
    c.ReportResetAbility: _Row(Replan.NEVER, Scope.NAMED, _none, _ANY),
    c.ReportStops: _Row(Replan.NEVER, Scope.NAMED, _none, _ANY),
    c.ConfirmDeferrals: _Row(Replan.NEVER, Scope.NAMED, _none, _ANY),
    c.ReportReset: _Row(Replan.ALWAYS, Scope.ALL, _none, _ANY),
    c.ReportIsolation: _Row(Replan.ALWAYS, Scope.NAMED, _node, _NO_WITNESS),
    c.SetTiebreaker: _Row(Replan.NEVER, Scope.NAMED, _none, _NO_WITNESS),
    c.StartFencing: _Row(Replan.NEVER, Scope.NAMED, _target, _ANY),
    c.EndFencing: _Row(Replan.CONDITIONAL, Scope.NAMED, _target, _ANY),
    # Credentials and the audit log, which the scheduler does not see.
    c.IssueToken: _Row(Replan.NEVER, Scope.NAMED, _none, _NO_WITNESS),
    c.RevokeToken: _Row(Replan.NEVER, Scope.NAMED, _none, _ANY),
    c.SetUser: _Row(Replan.NEVER, Scope.NAMED, _none, _NO_WITNESS),
    c.ExpireUsers: _Row(Replan.NEVER, Scope.NAMED, _none, _NO_WITNESS),
    c.RemoveUser: _Row(Replan.NEVER, Scope.NAMED, _none, _ANY),
    c.AddUserToken: _Row(Replan.NEVER, Scope.NAMED, _none, _NO_WITNESS),
    c.RedeemLoginCode: _Row(Replan.NEVER, Scope.NAMED, _none, _NO_WITNESS),
    c.RevokeUserToken: _Row(Replan.NEVER, Scope.NAMED, _none, _ANY),
    c.Audit: _Row(Replan.NEVER, Scope.NAMED, _none, _ANY),
}


def properties_of(command: c.Command) -> CommandProperties:
    """Return the row of a command."""
    return COMMANDS[type(command)]
