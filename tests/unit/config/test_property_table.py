"""The property table agrees with the model and drives every conversion."""

from dataclasses import fields, replace

import pytest

from clusterd.config.loader import load
from clusterd.config.writer import write
from clusterd.model.cib import Block, Cib
from clusterd.model.configuration import Configuration, Properties
from clusterd.model.property_table import PROPERTY_TABLE, PropertySpec, PropertyType
from tests.cibs import to_configuration
from tests.unit.policy.configuration_cib import options


def changed(spec: PropertySpec) -> Properties:
    """Return properties in which this one differs from its default."""
    if spec.type is PropertyType.TEXT:  # The agent is refused without a location.
        texts = {"tiebreaker": "/srv/share", "tiebreaker_agent": "ocf:site:Claim"}
        return Properties(**{e: texts[e] for e in ("tiebreaker", spec.attribute)})
    candidates = {
        PropertyType.BOOLEAN: (True, False),
        PropertyType.INTEGER: (7,),
        PropertyType.DURATION: (7.0,),
        PropertyType.SCORE: (-7,),
        PropertyType.CHOICE: (spec.choices or {}).values(),
    }[spec.type]
    default = getattr(Properties(), spec.attribute)
    value = next(each for each in candidates if each != default)
    return Properties(**{spec.attribute: value})


def imported(*blocks: Block) -> Properties:
    return to_configuration(Cib(options=blocks)).properties


def test_every_attribute_has_one_row() -> None:
    rows = [spec.attribute for spec in PROPERTY_TABLE]

    assert sorted([*rows, "extra", "rules"]) == sorted(
        each.name for each in fields(Properties)
    )


def test_table_defaults_equal_model_defaults() -> None:
    loaded = load("cluster: {name: a}", file="c.yaml", metadata=None)

    assert loaded.configuration.properties == Properties()


@pytest.mark.parametrize("spec", PROPERTY_TABLE, ids=lambda spec: spec.key)
def test_property_round_trips_through_yaml(spec: PropertySpec) -> None:
    text = write(Configuration(properties=changed(spec)))

    loaded = load(text, file="c.yaml", metadata=None)

    assert loaded.configuration.properties == changed(spec)


@pytest.mark.parametrize(
    "spec",
    [spec for spec in PROPERTY_TABLE if spec.pacemaker_names],
    ids=lambda spec: spec.key,
)
def test_property_round_trips_through_cib(spec: PropertySpec) -> None:
    blocks = options(Configuration(properties=changed(spec)))

    assert imported(*blocks) == replace(changed(spec), advice=False)


@pytest.mark.parametrize(
    ("name", "text", "attribute", "expected"),
    [
        ("batch-limit", "999999", "batch_limit", 100_000),
        ("cluster-recheck-interval", "200ms", "recheck_interval", 1.0),
        ("cluster-recheck-interval", "0", "recheck_interval", 900.0),
        ("fencing-timeout", "0", "fencing_timeout", 0.0),
        ("stonith-action", "poweroff", "fencing_action", None),
    ],
)
def test_import_adjusts_values_outside_the_schema(name, text, attribute, expected):
    properties = imported(Block(id="options", pairs=((name, text),)))

    value = getattr(properties, attribute)
    assert (value, type(value)) == (expected, type(expected))
    assert not properties.extra
