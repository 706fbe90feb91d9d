"""Read ticket states and enforce ticket constraints.

Scheduler rules: INP-117, PLC-150..153.
"""

from clusterd.model.cib import CibConstraint
from clusterd.model.score import INFINITY
from clusterd.policy.act.fence import fence
from clusterd.policy.unpack.lookup import find_referenced, named_members
from clusterd.policy.unpack.values import is_true, parse_role
from clusterd.policy.world.constraint import Ticket, TicketConstraint
from clusterd.policy.world.enums import Role
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.scores import add_score_everywhere
from clusterd.policy.world.world import World

_POLICIES = ("stop", "demote", "fence", "freeze")


def unpack_ticket_states(w: World) -> None:
    """Read the tickets of the status section (INP-117)."""
    for state in w.cib.tickets:
        w.tickets[state.id] = Ticket(
            id=state.id,
            granted=is_true(state.attributes.get("granted")),
            standby=is_true(state.attributes.get("standby")),
            attributes=dict(state.attributes),
        )


def unpack_ticket_constraint(w: World, constraint: CibConstraint) -> None:
    """Read and enforce one `rsc_ticket`. Raises ValueError if it is invalid."""
    name = constraint.get("ticket")
    if not name:
        raise ValueError("the ticket attribute is missing")
    # A ticket that only constraints name is not granted (PLC-153).
    ticket = w.tickets.setdefault(name, Ticket(id=name))
    if constraint.sets:
        for each in constraint.sets:
            role = parse_role(each.get("role"))
            for member in each.members:
                _add_dependency(w, constraint, ticket, member, role)
        return
    role = parse_role(constraint.get("rsc-role"))
    _add_dependency(w, constraint, ticket, constraint.get("rsc") or "", role)


def _add_dependency(
    w: World, constraint: CibConstraint, ticket: Ticket, name: str, role: Role
) -> None:
    """Make a resource, or every member of a template or tag, need the ticket.

    The role STARTED means any role, as in colocations.
    """
    role = Role.UNKNOWN if role is Role.STARTED else role
    for member in named_members(w, name) or (name,):
        resource = find_referenced(w, member)
        if resource is None:
            raise ValueError(f"there is no resource {member}")
        needed = TicketConstraint(
            id=constraint.id,
            resource=resource,
            ticket=ticket,
            role=role,
            loss_policy=_loss_policy(w, constraint.get("loss-policy"), role),
        )
        resource.tickets.append(needed)
        w.ticket_constraints.append(needed)
        if not ticket.granted or ticket.standby:
            for leaf in resource.leaves():
                _apply_loss_policy(w, needed, leaf)


def _loss_policy(w: World, configured: str | None, role: Role) -> str:
    """Return the effective `loss-policy` (PLC-150)."""
    policy = (configured or "").lower()
    if policy not in _POLICIES:
        return "demote" if role is Role.PROMOTED else "stop"
    if policy == "fence" and not w.options.fencing_enabled:
        return "stop"
    return policy


def _apply_loss_policy(w: World, needed: TicketConstraint, leaf: Resource) -> None:
    """Handle a ticket that is not granted or is in standby (PLC-151)."""
    if needed.ticket.granted or not leaf.active:
        if needed.role is not Role.PROMOTED or needed.loss_policy == "stop":
            _ban(w, needed, leaf)
        return
    concerns = needed.role in (Role.UNKNOWN, leaf.role)
    match needed.loss_policy:
        case "stop":
            _ban(w, needed, leaf)
        case "demote":
            if needed.role is not Role.PROMOTED:
                _ban(w, needed, leaf)
        case "fence" if concerns:
            _ban(w, needed, leaf)
            for node in leaf.active:
                fence(w, node, "deadman ticket was lost")
        case "freeze" if concerns:
            leaf.managed = False
            leaf.blocked = True


def _ban(w: World, needed: TicketConstraint, leaf: Resource) -> None:
    ticket = needed.ticket
    state = "in standby" if ticket.granted else "not granted"
    why = Label(f"ticket {ticket.id} is {state}", "PLC-151")
    add_score_everywhere(w, leaf, -INFINITY, why, needed.id)
