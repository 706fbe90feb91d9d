"""A RabbitMQ node's view of itself and of its cluster. This module does no I/O."""

from clusterd.ocf.faults import Failed

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Sequence


class Health:
    """A node's view of itself and of its cluster.

    `running` lists the running nodes, including itself. `split_from` lists the nodes
    that it is partitioned from.
    """

    is_running: bool = True
    """Whether the `rabbit` application runs. If not, only `is_paused` is known."""
    is_paused: bool = False
    """Whether RabbitMQ has stopped the application because of a partition."""
    uses_khepri: bool = False
    members: "Sequence[str]" = ()
    stopped_vhosts: "Sequence[str]" = ()
    stopped_logs: "Sequence[str]" = ()
    """The Raft systems whose write-ahead log has ended, as it does on a full disk."""
    stopped_replicas: "Sequence[str]" = ()
    """The quorum queues, and the stream coordinator, whose local replica is down."""
    has_running_queues: bool = True
    """False if all queues are quorum queues, and their log has ended."""
    has_clients: bool = True
    """Whether a client is connected; it is looked at only with a stopped vhost."""
    amqp_listeners: "Sequence[tuple[str, str, int]]" = ()
    """The protocol, address and port of each; those without TLS come first.

    The address of a Unix socket is empty. RabbitMQ 3.10 replicates this list, and in a
    partition can delete the entries of listeners that are open."""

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


def parse_cluster(text: str) -> list[str]:
    """Read the node names in `cluster_nodes.config` or `nodes_running_at_shutdown`.

    The file holds an Erlang term: `{[rabbit@n1,'rabbit@n-2'],[rabbit@n1]}.`
    """
    # A dot ends the term, and is part of a long name.
    text = text.strip().removesuffix(".")
    for mark in "{}[]',":
        text = text.replace(mark, " ")
    return list(dict.fromkeys(text.split()))


def parse_status(status: str, here: str) -> Health:
    """Parse the JSON of `expressions.HEALTH` or `cluster_status`. Raises Failed."""
    import json  # noqa: PLC0415  # 5 ms; only for a running node.

    try:
        fields = json.loads(status)
        health = Health(
            alarms=[
                f"{each['resource']} on {each['node']}" for each in fields["alarms"]
            ],
            running=fields["running_nodes"],
            split_from=fields.get("partitions", {}).get(here, ()),
        )
    except (ValueError, KeyError, TypeError, AttributeError):
        raise Failed(f"cannot parse the status of {here}: {status[-200:]}") from None
    for name in fields.keys() & Health.__annotations__.keys():
        setattr(health, name, fields[name])
    return health


def describe_lost_majority(health: Health, cluster: "Sequence[str]") -> str:
    """Describe a Khepri store whose `cluster` has no majority running; else empty."""
    running = [each for each in cluster if each in health.running]
    if not cluster or 2 * len(running) > len(cluster):
        return ""
    absent = ", ".join(each for each in cluster if each not in running)
    return f"the metadata store (Khepri) has no majority without {absent}"


def describe_partition(health: Health) -> str:
    """Describe the partition of a node that is split from others."""
    return f"network partition between this node and {', '.join(health.split_from)}"
