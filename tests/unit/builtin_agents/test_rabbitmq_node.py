"""How a RabbitMQ node's files determine its cluster membership."""

from pathlib import Path

import pytest

from clusterd.builtin_agents.rabbitmq.node import RabbitNode
from clusterd.ocf.call import Call
from clusterd.ocf.faults import Failed

BOTH = "{['rabbit@n1','rabbit@n2'],['rabbit@n1']}."


@pytest.fixture
def node(tmp_path: Path) -> RabbitNode:
    """Return a node that has never run."""
    (tmp_path / "mnesia").mkdir()
    call = Call("start", {"OCF_RESKEY_CRM_meta_timeout": "20000"})
    return RabbitNode(call, "rabbit@n2", datadir=str(tmp_path), programs="/nowhere")


def run(node: RabbitNode, cluster: str) -> None:
    """Create the files of a node that has run and has a queue."""
    Path(node.directory, "queue").mkdir(parents=True)
    Path(node.directory, "cluster_nodes.config").write_text(cluster)


def test_member_keeps_its_data(node: RabbitNode) -> None:
    Path(f"{node.directory}.joining").touch()
    run(node, BOTH)

    node.set_aside_unjoined([])

    assert node.has_data
    assert node.cluster() == ["rabbit@n1", "rabbit@n2"]
    assert not Path(f"{node.directory}.joining").exists()


def test_failed_join_moves_the_data_aside(
    node: RabbitNode,
) -> None:
    Path(f"{node.directory}.joining").touch()
    run(node, "{['rabbit@n2'],['rabbit@n2']}.")
    with pytest.raises(Failed, match="did not join"):
        node.require_joined()

    node.set_aside_unjoined([])

    assert not node.has_data
    (kept,) = Path(node.directory).parent.glob("rabbit@n2.alone-*/queue")
    assert kept.is_dir()


def test_first_node_may_run_alone(node: RabbitNode) -> None:
    run(node, "{['rabbit@n2'],['rabbit@n2']}.")

    node.set_aside_unjoined([])
    node.require_joined()

    assert node.has_data


def test_unknown_result_of_a_join_is_no_failure(node: RabbitNode) -> None:
    Path(f"{node.directory}.joining").touch()
    Path(node.directory, "coordination").mkdir(parents=True)  # Khepri has no list.

    node.require_joined()
    node.set_aside_unjoined([])

    assert node.has_data
    assert Path(f"{node.directory}.joining").exists()
