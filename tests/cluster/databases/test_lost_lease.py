"""What a node tells its guard about replicas, and about data in memory."""

from clusterd.config.loader import load
from tests.cluster.databases.cluster import PLAIN, database, primaries, request_move
from tests.cluster.harness import N1, N2, N3, three


def replicas(world):
    leases = {node: each.leases[-1] for node, each in world.computers.items()}
    return [node for node, each in leases.items() if each.stops["db"].is_replica]


def test_only_unpromoted_instances_are_spared():
    world = database(n1=1001, n2=1000, n3=990)
    assert (primaries(world), replicas(world)) == ([N1], [N2, N3])

    request_move(world, N2)

    assert (primaries(world), replicas(world)) == ([N2], [N1, N3])


def test_guard_is_told_before_a_promotion_begins():
    world = database(n1=1001, n2=1000, n3=990)

    request_move(world, N2)

    computer = world.computers[N2]
    (promotion,) = (each for each in computer.executed if each.action == "promote")
    assert not computer.lease_at[promotion.run].stops["db"].is_replica


def test_instance_of_a_clone_with_only_one_is_not_spared():
    world = database(PLAIN.replace("promotable", "max: 1, promotable"))

    (holder,) = (each for each in world.computers.values() if each.active)
    assert not holder.leases[-1].stops["db"].is_replica


def test_redis_has_its_data_in_memory():
    text = PLAIN.replace("test:Echo", "clusterd:Redis")
    world = three()

    world.configure(N1, load(text, file="f", metadata=None).configuration)
    world.settle()

    assert world.computers[N1].leases[-1].stops["db"].has_data_in_memory
