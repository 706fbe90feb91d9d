"""Loading YAML: defaults, agent metadata, ordering and constraints."""

from clusterd.config.loader import Loaded, load
from clusterd.model.agent import AgentMetadata, AgentName, Parameter
from clusterd.model.configuration import Configuration, NoQuorumPolicy
from clusterd.model.constraint import Colocation, Constraint, Location, Order, OrderKind
from clusterd.model.names import ConstraintName, NodeName, ResourceName
from clusterd.model.resource import Clone, Group, OnDoubt, OperationSpec, Primitive
from clusterd.model.score import INFINITY
from tests.unit.config.agents import METADATA


def read(text: str) -> Configuration:
    """Load a text without looking at agents."""
    return accepted(load(text, file="c.yaml", metadata=None))


def accepted(loaded: Loaded) -> Configuration:
    """Return the configuration, asserting that it has no errors."""
    assert loaded.configuration is not None, [e.render() for e in loaded.diagnostics]
    return loaded.configuration


def constraints(text: str) -> tuple[Constraint, ...]:
    """Load constraints between `a`, `b` and two nodes."""
    head = """
nodes: {node1: {}, node2: {}}
resources: {a: {agent: "x:A"}, b: {agent: "x:A"}}
constraints:
"""
    return read(head + text).constraints


def operations(text: str) -> tuple[OperationSpec, ...]:
    """Load the operations of a VIP, with the agent's advice."""
    head = 'resources: {v: {agent: "clusterd:VIP", params: {ip: "::1"}, operations: '
    loaded = load(f"{head}{text}}}}}", file="c.yaml", metadata=METADATA)
    (primitive,) = accepted(loaded).primitives()
    return primitive.operations


def test_clusterd_defaults_are_applied() -> None:
    configuration = read('resources: {a: {agent: "x:A"}}\nclones: {c: {resource: a}}')

    defaults = configuration.resource_defaults
    clone = configuration.resources[0]
    assert (defaults.stickiness, defaults.migration_threshold) == (1, 3)
    assert defaults.failure_timeout == 600.0
    assert isinstance(clone, Clone)
    assert clone.interleave
    assert clone.meta.on_doubt is None
    assert clone.meta.stickiness is None


def test_defaults_can_be_reset() -> None:
    configuration = read(
        "defaults: {stickiness: default, migration-threshold: 0, failure-timeout: 0}"
    )

    defaults = configuration.resource_defaults
    assert defaults.stickiness is None
    assert (defaults.migration_threshold, defaults.failure_timeout) == (0, 0.0)


def test_parameters_are_kept_as_written() -> None:
    params = '{ip: "::1", prefix: 010, nic: no}'
    text = f'resources: {{a: {{agent: "clusterd:VIP", params: {params}}}}}'

    loaded = load(text, file="c.yaml", metadata=METADATA)

    (primitive,) = accepted(loaded).primitives()
    assert primitive.params == {"ip": "::1", "prefix": "010", "nic": "no"}


def test_agent_metadata_fills_omitted_values() -> None:
    found = operations("{monitor: {timeout: 5s}, stop: {on-fail: block}}")

    times = [(each.name, each.interval, each.timeout) for each in found]
    assert times == [
        ("monitor", 12.0, 5.0),
        ("stop", 0.0, 26.0),
        ("start", 0.0, 25.0),
    ]


def test_monitor_defaults_match_its_depth() -> None:
    found = operations("{monitor: [{}, {depth: 10}]}")

    monitors = [each for each in found if each.name == "monitor"]
    assert [(each.interval, each.timeout) for each in monitors] == [
        (12.0, 27.0),
        (33.0, 28.0),
    ]
    assert monitors[1].params == {"OCF_CHECK_LEVEL": "10"}


def test_deep_monitors_are_not_added_automatically() -> None:
    monitors = [each for each in operations("{}") if each.name == "monitor"]

    assert [each.params for each in monitors] == [{}]


def test_monitor_without_metadata_gets_default_interval() -> None:
    text = 'resources: {a: {agent: "x:A", operations: {monitor: {}}}}'

    (primitive,) = read(text).primitives()

    assert [each.interval for each in primitive.operations] == [10.0]


def test_resources_section_determines_order() -> None:
    configuration = read("""
groups: {g: {members: [d, b]}}
clones: {k: {resource: c}}
resources: {a: {agent: "x:A"}, b: {agent: "x:A"}, c: {agent: "x:A"}, d: {agent: "x:A"}}
""")

    assert [each.name for each in configuration.resources] == ["a", "g", "k"]
    group = configuration.resource(ResourceName("g"))
    assert isinstance(group, Group)
    assert [each.name for each in group.members] == ["d", "b"]


def test_group_can_be_cloned() -> None:
    configuration = read("""
resources: {a: {agent: "x:A"}}
groups: {g: {members: [a]}}
clones: {c: {resource: g, max: 2, interleave: no}}
""")

    (clone,) = configuration.resources
    assert isinstance(clone, Clone)
    assert isinstance(clone.child, Group)
    assert (clone.maximum, clone.interleave) == (2, False)


def test_prefers_and_avoids_set_score_sign() -> None:
    found = constraints("""
  location:
    - {resource: a, prefers: node1}
    - {resource: a, avoids: node2, score: strongly}
    - {resource: b, node: node1, score: -inf}
""")

    assert [each.score for each in found if isinstance(each, Location)] == [
        100,
        -1000,
        -INFINITY,
    ]
    assert found[0].name == "location-a-node1"


def test_requires_bans_every_other_node() -> None:
    """The word promises one node, so the others must be out of the question."""
    found = constraints("  location: [{name: home, resource: a, requires: node2}]")

    assert found == (
        Location(
            name=ConstraintName("home-node1"),
            resource=ResourceName("a"),
            node=NodeName("node1"),
            score=-INFINITY,
        ),
        Location(
            name=ConstraintName("home-node2"),
            resource=ResourceName("a"),
            node=NodeName("node2"),
            score=INFINITY,
        ),
    )


def test_colocation_is_mandatory_by_default() -> None:
    found = constraints("""
  colocation:
    - {resource: a, with: b}
    - {name: far, resource: a, apart-from: b, score: 50, role: promoted}
""")

    scores = [each.score for each in found if isinstance(each, Colocation)]
    assert scores == [INFINITY, -50]


def test_then_action_defaults_to_first_action() -> None:
    (found,) = constraints(
        "  order: [{first: a, then: b, first-action: promote, kind: optional}]"
    )

    assert isinstance(found, Order)
    assert (found.first_action, found.then_action) == ("promote", "promote")
    assert found.kind is OrderKind.OPTIONAL
    assert found.name == "order-promote-a-promote-b"


def test_agents_are_listed_despite_errors() -> None:
    loaded = load(
        'resources: {a: {agent: "x:B", pram: 1}, b: {agent: "x:A"}}',
        file="c.yaml",
        metadata=None,
    )

    assert loaded.configuration is None
    assert [str(each) for each in loaded.agents] == ["ocf:x:A", "ocf:x:B"]


def test_agents_are_not_checked_without_metadata() -> None:
    assert read('resources: {a: {agent: "systemd:foo"}}').resources


def test_installed_agents_are_suggested() -> None:
    """Only used agents have metadata; a typo wants the names of the others."""
    loaded = load(
        'resources: {a: {agent: "clusterd:Dumy"}}',
        file="c.yaml",
        metadata={},
        installed=["ocf:clusterd:Dummy", "ocf:heartbeat:Dummy", "ocf:clusterd:VIP"],
    )

    hint = loaded.diagnostics[0].hint
    assert hint == "did you mean `ocf:clusterd:Dummy` or `ocf:heartbeat:Dummy`?"


def test_agent_of_the_same_standard_is_suggested_first() -> None:
    loaded = load(
        'resources: {a: {agent: "systemd:postgres"}}',
        file="c.yaml",
        metadata={},
        installed=["ocf:clusterd:PostgreSQL", "systemd:postgresql"],
    )

    assert loaded.diagnostics[0].hint.startswith("did you mean `systemd:postgresql`")


def test_parameter_of_another_agent_is_translated_in_the_hint() -> None:
    name = AgentName.parse("ocf:clusterd:VIP")
    parameters = tuple(Parameter(name=each) for each in ("ip", "prefix", "netns"))
    vip = AgentMetadata(name=name, parameters=parameters)
    params = "{ip: 192.0.2.1, cidr_netmask: 24}"

    loaded = load(
        f'resources: {{a: {{agent: "{name}", params: {params}}}}}',
        file="c.yaml",
        metadata={str(name): vip},
    )

    assert loaded.diagnostics[0].hint == "did you mean `prefix`?"


def test_secret_values_are_not_shown_in_messages() -> None:
    loaded = load(
        'resources: {a: {agent: "clusterd:VIP", params: {ip: "::1", secret: hush}}}',
        file="c.yaml",
        metadata=METADATA,
    )

    assert [each.message for each in loaded.diagnostics] == [
        "`secret`: this value is not an integer"
    ]


def test_bytes_are_read_as_utf_8() -> None:
    """Files come as bytes; a fault in them is a diagnostic, not an exception."""
    good = load(b"cluster: {name: prod}", file="c.yaml", metadata=None)
    bad = load(b"cluster: {name: \xff}", file="c.yaml", metadata=None)

    assert accepted(good).cluster_name == "prod"
    assert bad.configuration is None


def test_keys_map_to_model_fields() -> None:
    configuration = read("""
cluster: {name: prod, properties: {no-quorum-policy: freeze, batch-limit: 7}}
nodes: {node1: {attributes: {rack: a}, standby: true}}
resources:
  a:
    agent: ocf:heartbeat:IPaddr2
    params: {ip: 203.0.113.10}
    operations: {start: {timeout: 1m, start-delay: 200ms, enabled: false}}
    meta: {on-doubt: keep, managed: false, failure-timeout: 1h}
""")

    (primitive,) = configuration.resources
    (node,) = configuration.nodes
    assert configuration.properties.no_quorum_policy is NoQuorumPolicy.FREEZE
    assert configuration.properties.batch_limit == 7
    assert (node.attributes, node.standby) == ({"rack": "a"}, True)
    assert isinstance(primitive, Primitive)
    assert str(primitive.agent) == "ocf:heartbeat:IPaddr2"
    assert primitive.operations == (
        OperationSpec(name="start", timeout=60.0, start_delay=0.2, enabled=False),
    )
    assert primitive.meta.on_doubt is OnDoubt.KEEP
    assert primitive.meta.is_managed is False
    assert primitive.meta.failure_timeout == 3600.0
