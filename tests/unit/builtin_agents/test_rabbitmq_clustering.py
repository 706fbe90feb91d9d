"""Reading a RabbitMQ node's view of its cluster."""

import json

import pytest

from clusterd.builtin_agents.rabbitmq.clustering import parse_cluster, parse_status
from clusterd.ocf.faults import Failed


def test_cluster_file_is_parsed_with_quoted_and_long_names() -> None:
    text = "{[rabbit@n1,'rabbit@n-2'],['rabbit@n3.example.org',rabbit@n1]}.\n"

    assert parse_cluster(text) == ["rabbit@n1", "rabbit@n-2", "rabbit@n3.example.org"]
    assert parse_cluster("") == []


def test_status_yields_alarms_and_partitions() -> None:
    memory = {"node": "rabbit@n1", "resource": "memory", "type": "resource_limit"}
    status: dict[str, object] = {
        "alarms": [memory],
        "partitions": {"rabbit@n1": ["rabbit@n2"], "rabbit@n2": ["rabbit@n1"]},
        "running_nodes": ["rabbit@n1"],
    }

    health = parse_status(json.dumps(status), "rabbit@n1")

    assert health.alarms == ("memory on rabbit@n1",)
    assert (health.running, health.split_from) == (("rabbit@n1",), ("rabbit@n2",))
    with pytest.raises(Failed, match="cannot parse"):
        parse_status("Error: unable to connect", "rabbit@n1")
