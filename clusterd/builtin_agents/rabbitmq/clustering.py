"""Decide how a RabbitMQ node starts and whether it is in a minority partition.

This module does no I/O. A node with data finds its cluster by itself. A node without
data needs a decision, because on its own it would form a second cluster.
"""

from clusterd.ocf.faults import Failed

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

SERVING = "serving"
"""The node serves clients."""
BLANK = "blank"
"""The node has never run: it will join the others."""
DATA = "data"
"""The node has data, which includes the list of its cluster's nodes."""


class StartPlan:
    """How to start the local node.

    `join` lists the serving members to join, if any. `wait` is the reason not to start
    yet, if any. `is_first` means that it starts while the others wait.
    """

    def __init__(
        self, *, join: "Sequence[str]" = (), wait: str = "", is_first: bool = False
    ) -> None:
        self.join = tuple(join)
        self.wait = wait
        self.is_first = is_first


class Health:
    """A running node's view of its cluster.

    `running` lists the running nodes, including itself. `split_from` lists the nodes
    that it is partitioned from.
    """

    def __init__(
        self,
        *,
        alarms: "Sequence[str]" = (),
        running: "Sequence[str]" = (),
        split_from: "Sequence[str]" = (),
    ) -> None:
        self.alarms = tuple(alarms)
        self.running = tuple(running)
        self.split_from = tuple(split_from)


def plan_start(
    here: str, members: "Sequence[str]", reports: "Mapping[str, str]", *, has_lost: bool
) -> StartPlan:
    """Plan the start of node `here`, given each member's published state.

    `has_lost` means that its data lists nodes that are no longer members. They may have
    stopped last, and RabbitMQ would wait for them. So one node must forget them first,
    after all members have reported.
    """
    serving = [each for each in members if reports.get(each) == SERVING]
    is_blank = reports.get(here) == BLANK
    if serving:
        return StartPlan(join=serving if is_blank else ())
    with_data = [each for each in members if reports.get(each) == DATA]
    if not is_blank and not has_lost:
        return StartPlan()
    if missing := [each for each in members if not reports.get(each)]:
        return StartPlan(
            wait=f"waiting for {', '.join(missing)} to report whether RabbitMQ has data"
            " there"
        )
    first = (with_data or members)[0]
    if first == here:
        return StartPlan(is_first=True)
    return StartPlan(wait=f"waiting for {first} to start RabbitMQ first")


def parse_cluster(text: str) -> list[str]:
    """Read `cluster_nodes.config`: the names of all nodes of the cluster.

    The file holds an Erlang term: `{[rabbit@n1,'rabbit@n-2'],[rabbit@n1]}.`
    """
    # A dot ends the term, and is part of a long name.
    text = text.strip().removesuffix(".")
    for mark in "{}[]',":
        text = text.replace(mark, " ")
    return list(dict.fromkeys(text.split()))


def parse_status(status: str, here: str) -> Health:
    """Parse `cluster_status --formatter json`. Raises Failed if it is invalid."""
    import json  # noqa: PLC0415  # 5 ms; only if the direct RPC fails.

    try:
        fields = json.loads(status)
        return Health(
            alarms=[
                f"{each['resource']} on {each['node']}" for each in fields["alarms"]
            ],
            running=fields["running_nodes"],
            split_from=fields["partitions"].get(here, ()),
        )
    except (ValueError, KeyError, TypeError, AttributeError):
        raise Failed(
            f"cannot parse the output of `rabbitmqctl cluster_status`: {status[-200:]}"
        ) from None


def is_minority_partition(health: Health, names: "Sequence[str]") -> bool:
    """Return whether this node is on the smaller side of a partition.

    In a tie, the side without the first of `names` (all members' nodes) loses. A
    restart rejoins those nodes to the other side.
    """
    here, there = len(health.running), len(health.split_from)
    return here < there or (here == there > 0 and names[0] not in health.running)


def describe_lost_majority(health: Health, cluster: "Sequence[str]") -> str:
    """Describe a Khepri store whose `cluster` has no majority running; else empty."""
    running = [each for each in cluster if each in health.running]
    if not cluster or 2 * len(running) > len(cluster):
        return ""
    absent = ", ".join(each for each in cluster if each not in running)
    return f"the metadata store (Khepri) has no majority without {absent}"


def describe_health(health: Health) -> str:
    """Describe a partition or alarms; empty if there are none."""
    if health.split_from:
        return (
            "network partition: this node is separated from"
            f" {', '.join(health.split_from)}"
        )
    return f"alarm: {', '.join(health.alarms)}" if health.alarms else ""
