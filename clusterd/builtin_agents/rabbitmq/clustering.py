"""How a RabbitMQ node starts so that there is one cluster, and no data is lost.

Pure: texts in, a plan out. A node with data finds its cluster by itself. What needs a
decision is a node without any: alone it would become a cluster of its own.
"""

from clusterd.ocf.faults import Failed

TYPE_CHECKING = False  # `typing` costs 5 ms; type checkers know this name by heart.
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

SERVING = "serving"
"""The node serves clients."""
BLANK = "blank"
"""The node has never run: it will join the others."""
DATA = "data"
"""The node has data, and with it the list of those it forms a cluster with."""


class StartPlan:
    """What to do now.

    `join`: the members that serve, one of which it joins; empty if it joins none.
    `wait`: why not to start yet, empty if nothing stands against it. `is_first`: it
    starts before the others, which wait.
    """

    def __init__(
        self, *, join: "Sequence[str]" = (), wait: str = "", is_first: bool = False
    ) -> None:
        self.join = tuple(join)
        self.wait = wait
        self.is_first = is_first


class Health:
    """What a running node says of itself and its cluster.

    `running`: the nodes that form its cluster now, itself included. `split_from`:
    those that went on without it.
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
    """Say how `here` starts. `reports` are the words above, by member.

    `has_lost`: its data knows nodes that are no members any more. They may have been
    the last to stop, and it would wait for them; so one node has to forget them
    first, and all must be there to be sure that none of them is newer.
    """
    serving = [each for each in members if reports.get(each) == SERVING]
    is_blank = reports.get(here) == BLANK
    if serving:
        return StartPlan(join=serving if is_blank else ())
    with_data = [each for each in members if reports.get(each) == DATA]
    if not is_blank and not has_lost:
        return StartPlan()
    if silent := [each for each in members if not reports.get(each)]:
        return StartPlan(wait=f"waits for {', '.join(silent)}")
    first = (with_data or members)[0]
    if first == here:
        return StartPlan(is_first=True)
    return StartPlan(wait=f"waits until {first} serves")


def parse_cluster(text: str) -> list[str]:
    """Read `cluster_nodes.config`: the names of all nodes of the cluster.

    It is a term of Erlang: `{[rabbit@n1,'rabbit@n-2'],[rabbit@n1]}.`
    """
    # A dot ends the term, and is part of a long name.
    text = text.strip().removesuffix(".")
    for mark in "{}[]',":
        text = text.replace(mark, " ")
    return list(dict.fromkeys(text.split()))


def parse_status(status: str, here: str) -> Health:
    """Read `cluster_status --formatter json`. Raises Failed where it is none."""
    import json  # noqa: PLC0415  # 5 ms, where the node itself cannot be asked.

    try:
        facts = json.loads(status)
        return Health(
            alarms=[
                f"{each['resource']} on {each['node']}" for each in facts["alarms"]
            ],
            running=facts["running_nodes"],
            split_from=facts["partitions"].get(here, ()),
        )
    except (ValueError, KeyError, TypeError, AttributeError):
        raise Failed(f"no status of the cluster: {status[-200:]}") from None


def is_minority_partition(health: Health, names: "Sequence[str]") -> bool:
    """Tell whether this node is in the smaller part of a cluster that was split.

    Of two equal ones, in that without the first of `names`, the nodes of all members.
    A new start brings the nodes of the smaller part back to the others.
    """
    here, there = len(health.running), len(health.split_from)
    return here < there or (here == there > 0 and names[0] not in health.running)


def describe_health(health: Health) -> str:
    """Say what is wrong with the cluster; empty if nothing is."""
    if health.split_from:
        return f"the cluster is split: {', '.join(health.split_from)} went on apart"
    return f"alarm: {', '.join(health.alarms)}" if health.alarms else ""
