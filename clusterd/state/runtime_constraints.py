"""Store the location constraints that agents and scripts create with `cibadmin`.

They are stored as holds, not in the configuration, so `config apply` keeps them. DRBD's
fence handler relies on that to keep an outdated peer from being promoted.
"""

from dataclasses import replace

from clusterd.model.configuration import Configuration
from clusterd.model.names import history_name
from clusterd.model.status import Operation, constraint_holds, describe_constraint
from clusterd.state.command import SetConstraint
from clusterd.state.history import accept, entry
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Refusal, Refused, Reply, not_safe

CONSTRAINTS_MAX = 1000
"""Cluster-wide limit, so that a runaway script cannot fill the state."""


def set_constraint(
    state: Replicated, command: SetConstraint
) -> tuple[Replicated, Reply]:
    """Create, replace or delete a constraint, unless it changed after `base`."""
    known = constraint_holds(state.status)
    old, new = known.get(command.name), command.hold
    if old is not None and old.index > command.base:
        text = f"constraint {command.name} has changed since it was read"
        return state, Refused(why=Refusal.CONFLICT, text=text)
    kept = tuple(each for each in state.status.holds if each is not old)
    if new is not None:
        assert new.resource is not None, "the API handler sets it"
        if state.configuration.top_of(new.resource) is None:
            text = f'no resource "{new.resource}"'
            return state, Refused(why=Refusal.UNKNOWN_RESOURCE, text=text)
        if old is None and len(known) >= CONSTRAINTS_MAX:
            text = (
                "too many constraints created with cibadmin (the limit is"
                f" {CONSTRAINTS_MAX})"
            )
            return state, Refused(why=Refusal.BUSY, text=text)
        kept = (*kept, replace(new, index=state.index))
    hold = new or old
    if hold is None:
        return state, Accepted(index=state.index)
    event = entry(
        "constraint" if new else "constraint-ended",
        describe_constraint(hold) if new else f"constraint {command.name} deleted",
        command.wall,
        resource=hold.resource or "",
        author=command.author,
    )
    return accept(replace(state, status=replace(state.status, holds=kept)), event)


def refuse_orphans(state: Replicated, configuration: Configuration) -> Refused | None:
    """Refuse a configuration that removes or renames a constrained resource."""
    for name, hold in constraint_holds(state.status).items():
        if hold.resource and configuration.top_of(hold.resource) is None:
            return not_safe(
                f"cannot remove or rename {hold.resource}: its constraint {name},"
                " created with cibadmin, would be lost",
                hint=f"clusterctl resource unban {hold.resource} --constraint {name}",
            )
    return None


def predates_constraint(
    state: Replicated, operation: Operation, planned_at: int
) -> bool:
    """Tell whether a start or promotion was planned without a constraint on it.

    The tool that set the constraint has already been told that it is in force.
    """
    if operation.operation not in ("start", "promote"):
        return False
    top_of = state.configuration.top_of
    return any(
        hold.index > planned_at
        and hold.resource is not None
        and top_of(hold.resource) is top_of(history_name(operation.instance))
        for hold in state.status.holds
    )
