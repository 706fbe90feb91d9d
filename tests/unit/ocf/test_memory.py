"""What the cluster remembers for an agent."""

import shutil

import pytest

from clusterd.ocf.call import Call
from clusterd.ocf.faults import Failed
from clusterd.ocf.memory import Memory
from clusterd.ocf.testing.cluster import Cluster


@pytest.fixture
def cluster(tmp_path):
    return Cluster(tmp_path)


@pytest.fixture
def on(cluster, tmp_path, monkeypatch):
    def memory(node):
        environment = cluster.surroundings(node) | {
            "HA_RSCTMP": str(tmp_path / node),
            "OCF_RESOURCE_INSTANCE": "db:0",
            "OCF_RESKEY_CRM_meta_interval": "1000",
        }
        for name, value in environment.items():
            monkeypatch.setenv(name, value)
        return Memory(Call("monitor", environment))

    return memory


def test_data_is_remembered_after_the_loss_of_its_nodes(on, cluster, tmp_path):
    assert on("n3").missing_data() == ""
    for node in ("n2", "n1"):
        on(node).keep_data_location("/srv/my data")
        cluster.lose(node)
        shutil.rmtree(tmp_path / node)

    assert "in n1:/srv/my data, n2:/srv/my data;" in on("n3").missing_data()


def test_each_node_keeps_its_own_setting(on):
    on("n1").keep_setting("datadir", "/a")
    on("n1").keep_setting("datadir", "/b")

    assert [on(each).setting("datadir") for each in ("n1", "n2")] == ["/b", ""]


def test_failed_write_is_repeated_by_the_next_monitor(on, tmp_path):
    tool = tmp_path / "tools" / "crm_attribute"
    working = tool.read_text()
    tool.write_text("#!/bin/sh\nexit 102\n")
    on("n1").keep_data_location("/a")
    with pytest.raises(Failed):
        on("n1").missing_data()

    tool.write_text(working)
    on("n1").keep_data_location("/a")

    assert on("n1").data_locations() == ["n1:/a"]
