"""Globally unique clones on a running cluster."""

from dataclasses import replace

import pytest

from clusterd.api.config_checks import with_live_clones
from clusterd.config.loader import load
from clusterd.executor.inputs import Noticed
from clusterd.model.exclusive import release_of
from clusterd.model.resource import Release
from clusterd.state.formats import FORMAT_1, with_declarations
from clusterd.state.replicated import Replicated
from tests.cluster.configured import apply, calls, given, loaded, running
from tests.cluster.harness import N1, N3, three

pytestmark = pytest.mark.variation_except_first

WEB = "resources: {web: {agent: test:Echo}}\n"


def clone(options):
    return WEB + f"clones: {{parts: {{resource: web, {options}}}}}\n"


UNIQUE = clone("globally-unique: true")


def instances(world, action):
    found = calls(world, action)
    return sorted(each.environment["OCF_RESOURCE_INSTANCE"] for _, each in found)


def active(world):
    return sorted(name for each in world.computers.values() for name in each.active)


def test_instances_have_numbers_from_start_to_removal_and_share_nodes():
    world = running(clone("max: 4, max-per-node: 2, notify: true"))
    names = ["web:0", "web:1", "web:2", "web:3"]

    assert instances(world, "start") == names
    assert {v for _, v in given(world, "start", "CRM_meta_globally_unique")} == {"true"}
    assert sorted(len(each.active) for each in world.computers.values()) == [1, 1, 2]
    (_, starting), *_ = given(world, "notify", "CRM_meta_notify_start_resource")
    assert sorted(starting.split()) == names

    for node in world.computers:  # The executors forget what they started.
        world.kill(node)
        world.start(node)
    world.run(3.0)
    apply(world, WEB.replace("web", "other"))
    assert instances(world, "stop") == names


def test_monitor_after_an_event_names_the_instance():
    text = "cluster: {properties: {advice: false}}\n"
    world = running(text + clone("globally-unique: true, max: 1"))
    world.computers[N1].executed.clear()

    world.feed(N1, Noticed(instance="web-0", what="its process exited"))
    world.run(0.5)

    assert calls(world, "monitor")[0][1].environment["OCF_RESOURCE_INSTANCE"] == "web:0"


def test_constraint_on_a_tag_of_the_cloned_resource_applies_to_all_instances():
    ban = "constraints: {location: [{resource: t, node: n1, score: -inf}]}"
    world = running(
        clone("max-per-node: 2") + "nodes: {n1: {}}\ntags: {t: [web]}\n" + ban
    )

    assert active(world) == ["web-0", "web-1", "web-2"]
    assert world.computers[N1].active == set()


@pytest.mark.variation
def test_named_instances_wait_for_an_anonymous_one_on_a_lost_node():
    world = running(clone("max: 3"))
    world.cut.add(N3)

    world.configure(N1, loaded(UNIQUE))
    world.run(10.0)
    assert [each[:4] for each in active(world)] == ["web:"]

    world.cut.clear()
    world.until(lambda: len(active(world)) == 3, within=30.0)
    assert active(world) == ["web-0", "web-1", "web-2"]


def prepared(text, state):
    """Return the number of named instances and the warnings."""
    found = with_live_clones(load(text, file="f", metadata=None), text, "f", state)
    copies = found.configuration.top_of("parts").copies
    return len(copies), [each.message.rpartition(": ")[2] for each in found.diagnostics]


def test_clone_started_by_an_earlier_version_is_renamed_only_once_it_has_stopped():
    world = three()
    stored = load(UNIQUE, file="f", metadata=None).configuration
    world.configure(N1, stored)
    world.settle()
    count, (warning,) = prepared(UNIQUE, world.state(N1))
    assert count == 0
    assert "stop it and start it again" in warning

    properties = replace(stored.properties, stop_all=True)
    world.configure(N1, replace(stored, properties=properties))
    world.settle()
    assert prepared(UNIQUE, world.state(N1)) == (3, [])


def test_clone_stays_anonymous_while_an_unreachable_node_may_run_an_instance():
    world = running(clone("max: 3"))
    world.cut.add(N3)
    world.run(5.0)

    why = "n3 is not online and may still run an anonymous instance"
    assert prepared(UNIQUE, world.state(N1)) == (0, [why])


@pytest.mark.parametrize(
    ("text", "why"),
    [
        (
            UNIQUE,
            "globally unique clones are not supported until the rolling upgrade is"
            " finalized",
        ),
        (UNIQUE.replace("test:Echo", "systemd:web"), "its agent is not an OCF agent"),
        (
            UNIQUE.replace("{web:", "{web-1: {agent: test:Echo}, web:"),
            "its instance web-1 would have the name of another resource",
        ),
        (
            UNIQUE.replace("resource: web", "resource: g")
            + "groups: {g: {members: [web]}}",
            "it contains a group",
        ),
    ],
)
def test_clone_that_stays_anonymous_gets_a_warning(text, why):
    assert prepared(text, Replicated(format=FORMAT_1)) == (0, [why])


def test_finalize_adds_agent_metadata_without_renaming_instances():
    stored = load(UNIQUE, file="f", metadata=None).configuration

    upgraded = with_declarations(stored, loaded(UNIQUE))

    assert upgraded == stored
    assert [each.private for each in upgraded.primitives()] == [("key",)]


def test_members_inherit_the_release_class_of_a_cloned_group():
    configuration = loaded(
        WEB
        + "groups: {g: {members: [web], meta: {release: fence}}}\n"
        + "clones: {parts: {resource: g, promotable: true}}"
    )

    assert release_of(configuration, "web") is Release.FENCE


def test_group_started_by_an_earlier_version_inherits_on_doubt_once_stopped():
    text = (
        WEB
        + "groups: {g: {members: [web], meta: {on-doubt: freeze}}}\n"
        + "clones: {parts: {resource: g, max: 1}}"
    )
    read = load(text, file="f", metadata=None)
    stored = read.configuration
    world = three()
    world.configure(N1, stored)
    world.settle()
    found = with_live_clones(read, text, "f", world.state(N1))
    assert found.configuration == stored
    assert "stop it and start it again" in found.diagnostics[-1].message

    properties = replace(stored.properties, stop_all=True)
    world.configure(N1, replace(stored, properties=properties))
    world.settle()
    found = with_live_clones(read, text, "f", world.state(N1))
    assert release_of(found.configuration, "web") is Release.FENCE
