"""Generate the configuration of a simulated database, a promotable clone."""

from clusterd.model.agent import AgentName
from clusterd.model.constraint import Colocation, Constraint, Location, Order
from clusterd.model.names import ConstraintName, NodeName, ResourceName
from clusterd.model.resource import Clone, OperationSpec, Primitive, Role
from clusterd.sim.agents import SERVICE
from clusterd.sim.rng import SeededRandom

DB = ResourceName("db")
DBS = ResourceName("dbs")
MONITORS = (2.0, 5.0, 10.0)
"""Monitor intervals in seconds for the `fast` timing profile."""


def draw_database(
    rng: SeededRandom, pace: float, *, is_synchronous: bool, has_record: bool
) -> Clone:
    """Return a promotable clone, with or without notifications."""
    limits = {"start": 4.0, "stop": 4.0, "promote": 3.0, "demote": 3.0, "notify": 2.0}
    every = round(rng.pick(MONITORS) * pace)
    if has_record:  # Its monitor does the work, and a promotion waits for the log.
        every, limits["promote"] = max(1, round(min(MONITORS) * pace)), 8.0
    child = Primitive(
        name=DB,
        agent=AgentName.parse(SERVICE),
        params={"mark": str(rng(2))},
        operations=(
            *(OperationSpec(name=n, timeout=limit) for n, limit in limits.items()),
            OperationSpec(
                name="monitor", interval=every, timeout=3.0, role=Role.PROMOTED
            ),
            OperationSpec(
                name="monitor", interval=every + 1, timeout=3.0, role=Role.UNPROMOTED
            ),
        ),
    )
    return Clone(
        name=DBS,
        child=child,
        promotable=True,
        notify=(rng.chance(0.5) and not has_record) or is_synchronous,
        synchronous_replicas=1 if is_synchronous else None,
    )


def promotion_preferences(
    nodes: tuple[NodeName, ...], rng: SeededRandom
) -> list[Constraint]:
    """Return random location scores for the promoted role on each node."""
    return [
        Location(
            name=ConstraintName(f"writes-on-{node}"),
            resource=DBS,
            node=node,
            role=Role.PROMOTED,
            score=rng.pick((5, 10, 20)),
        )
        for node in nodes
    ]


def with_promoted(name: ResourceName) -> list[Constraint]:
    """Colocate `name` with the promoted instance and start it after promotion."""
    return [
        Colocation(
            name=ConstraintName(f"{name}-with-writer"),
            resource=name,
            with_resource=DBS,
            with_role=Role.PROMOTED,
        ),
        Order(
            name=ConstraintName(f"writer-then-{name}"),
            first=DBS,
            first_action="promote",
            then=name,
        ),
    ]
