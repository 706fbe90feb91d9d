"""Read the CIB's configuration section into the scheduler's data model.

Options, nodes and resources are read before the status section, constraints after it.

Scheduler rules: OVR-2.
"""

from clusterd.model.cib import CibConstraint
from clusterd.policy.order.constraints import unpack_order
from clusterd.policy.unpack.colocations import unpack_colocation
from clusterd.policy.unpack.guest_nodes import create_remote_nodes
from clusterd.policy.unpack.health import unpack_health
from clusterd.policy.unpack.locations import unpack_location
from clusterd.policy.unpack.nodes import unpack_nodes
from clusterd.policy.unpack.options import unpack_options
from clusterd.policy.unpack.resources import unpack_resources
from clusterd.policy.unpack.tickets import (
    unpack_ticket_constraint,
    unpack_ticket_states,
)
from clusterd.policy.unpack.utilization import unpack_transient_capacity
from clusterd.policy.world.world import World


def unpack_configuration(w: World) -> None:
    """Read options, nodes, resources, tags and ticket states."""
    unpack_options(w)
    unpack_nodes(w)
    unpack_resources(w, create_remote_nodes(w))
    w.tags = {tag.id: tag.members for tag in w.cib.tags}
    unpack_ticket_states(w)


def unpack_constraints(w: World) -> None:
    """Read transient capacities, node health and constraints, in that order.

    Call this after the status section has been read.
    """
    unpack_transient_capacity(w)
    unpack_health(w)
    for constraint in w.cib.constraints:
        if not constraint.id:
            w.notices.append(f"line {constraint.line}: constraint without id ignored")
            continue
        try:
            _unpack_constraint(w, constraint)
        except ValueError as error:
            w.notices.append(
                f"{constraint.kind} {constraint.id} (line {constraint.line})"
                f" ignored: {error}"
            )


def _unpack_constraint(w: World, constraint: CibConstraint) -> None:
    match constraint.kind:
        case "rsc_location":
            unpack_location(w, constraint)
        case "rsc_colocation":
            unpack_colocation(w, constraint)
        case "rsc_order":
            unpack_order(w, constraint)
        case "rsc_ticket":
            unpack_ticket_constraint(w, constraint)
        case _:
            raise ValueError("unknown constraint type")
