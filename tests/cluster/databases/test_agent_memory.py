"""What an agent has the cluster remember lasts as long as its resource."""

import re
from dataclasses import replace

import pytest

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.state.attributes import with_attributes
from clusterd.state.backup import _restored_attributes, saved_part
from clusterd.state.command import SetAttributes
from tests.cluster.configured import apply
from tests.cluster.databases.cluster import PLAIN, commit, database
from tests.cluster.harness import N1

NAMES = ["memory-db-data", "other"]


def remembering():
    world = database(n1=1001)
    changes = tuple(
        AttributeChange(node="", name=each, kind=AttributeKind.CLUSTER, value="x")
        for each in NAMES
    )
    commit(world, SetAttributes(changes=changes, agent="db", author="agent db"))
    return world


def names(attributes):
    return [each.name for each in attributes if each.kind is AttributeKind.CLUSTER]


def test_memory_outlasts_a_stop_and_is_deleted_with_the_resource():
    world = remembering()

    apply(world, PLAIN.replace("process}", "process, target-role: stopped}"))
    assert names(world.state(N1).status.attributes) == NAMES

    apply(world, "resources: {}")
    assert names(world.state(N1).status.attributes) == ["other"]


@pytest.mark.parametrize("params", ["", "params: {v: other}, "])
def test_memory_follows_a_rename_and_ends_with_the_new_name(params):
    world = remembering()

    apply(world, re.sub(r"\bdb\b", "sql", PLAIN).replace("meta:", f"{params}meta:", 1))
    assert names(world.state(N1).status.attributes) == ["memory-sql-data", "other"]

    apply(world, "resources: {}")
    assert names(world.state(N1).status.attributes) == ["other"]


def test_restored_cluster_remembers_that_there_was_data():
    state = remembering().state(N1)
    empty = replace(with_attributes(state, ()), versions=())

    assert names(_restored_attributes(empty, saved_part(state))) == ["memory-db-data"]
