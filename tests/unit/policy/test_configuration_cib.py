"""Converting a configuration into a CIB."""

from clusterd.config.loader import load
from clusterd.model.cib import Cib, CibBundle, CibClone, CibGroup, CibPrimitive
from tests.unit.policy.configuration_cib import configuration_to_cib


def wanted(text: str) -> Cib:
    """Return the CIB for a YAML configuration."""
    loaded = load(text, file="test.yaml", metadata=None)

    assert loaded.configuration is not None, loaded.diagnostics
    return configuration_to_cib(loaded.configuration)


A = "resources: {a: {agent: pacemaker:Dummy}, b: {agent: pacemaker:Dummy}}\n"


def test_an_earlier_rule_outranks_a_later_one_and_plain_values() -> None:
    """INP-17."""
    (found, *_) = wanted("""
resources:
  a:
    agent: pacemaker:Dummy
    params: {x: plain}
    rules:
      - {when: {attribute: rack, value: r1}, params: {x: first}}
      - {params: {x: second}}
""").resources

    assert [block.score for block in found.params] == ["2", "1", None]
    assert [dict(block.pairs)["x"] for block in found.params] == [
        "first",
        "second",
        "plain",
    ]
    assert [len(block.rules) for block in found.params] == [1, 0, 0]


def test_unset_option_is_omitted() -> None:
    """Pacemaker's default then applies."""
    names = {name for block in wanted(A).options for name, _ in block.pairs}

    assert "fencing-enabled" not in names
    assert "placement-strategy" not in names


def test_default_timeout_is_left_to_operation_defaults() -> None:
    """INP-90."""
    found = wanted("""
operation-defaults: {meta: {timeout: 90s}}
resources:
  a:
    agent: pacemaker:Dummy
    operations: {monitor: {interval: 5s, timeout: default}}
""")

    (primitive,) = found.resources
    assert isinstance(primitive, CibPrimitive)
    assert primitive.operations[0].get("timeout") is None
    assert dict(found.op_defaults[0].pairs) == {"timeout": "90s"}


def test_clone_omits_default_options() -> None:
    """INP-52: resource defaults can then supply them."""
    (clone,) = wanted("""
resources: {a: {agent: pacemaker:Stateful}}
clones:
  c: {resource: a, interleave: false, promotable: true, promoted-max: 2}
""").resources

    assert isinstance(clone, CibClone)
    assert dict(clone.meta[0].pairs) == {"promotable": "true", "promoted-max": "2"}


def test_unordered_group_sets_ordered_false() -> None:
    """PLC-70."""
    (found,) = wanted(
        f"{A}groups: {{g: {{members: [a, b], ordered: false}}}}"
    ).resources

    assert isinstance(found, CibGroup)
    assert dict(found.meta[0].pairs) == {"ordered": "false"}


def test_bundle_keeps_its_configured_position() -> None:
    """The order of resources decides which is placed first."""
    found = wanted(f"{A}bundles: {{x: {{image: i, place: 1, replicas: 2}}}}").resources

    assert [each.id for each in found] == ["a", "x", "b"]
    assert isinstance(found[1], CibBundle)
    assert found[1].container == {"image": "i", "replicas": "2"}


def test_the_rule_of_a_location_carries_score_and_role() -> None:
    """INP-109."""
    (found,) = wanted(f"""
{A}
constraints:
  location:
    - {{resource: a, when: {{attribute: x, test: defined}}, score: 7, role: promoted}}
""").constraints

    assert found.rule is not None
    assert (found.rule.score, found.rule.role) == ("7", "Promoted")
    assert found.attributes == {"rsc": "a"}


def test_unnamed_sets_get_numbered_ids() -> None:
    """ORD-7: a pseudo-action may be named after a set."""
    (found,) = wanted(f"""
{A}
constraints:
  order:
    - name: o
      sets: [{{members: [a, b], sequential: true}}, {{members: [b], name: last}}]
""").constraints

    assert [each.id for each in found.sets] == ["o-set-1", "last"]
    assert [dict(each.attributes) for each in found.sets] == [
        {"sequential": "true"},
        {},
    ]


def test_serialize_order_omits_symmetrical() -> None:
    """ORD-2."""
    (found,) = wanted(f"""
{A}
constraints: {{order: [{{first: a, then: b, kind: serialize}}]}}
""").constraints

    assert found.get("symmetrical") is None
