"""Define the keys, types and defaults of the YAML section `cluster.properties`.

The schema is derived from `model.property_table`.
"""

from clusterd.config.field import Field, Kind, Shape
from clusterd.config.schema_rules import PROPERTY_RULE, rules_field
from clusterd.model.property_table import PROPERTY_TABLE, PropertySpec, PropertyType

_KINDS = {
    PropertyType.BOOLEAN: Kind.FLAG,
    PropertyType.INTEGER: Kind.INTEGER,
    PropertyType.DURATION: Kind.DURATION,
    PropertyType.SCORE: Kind.SCORE,
    PropertyType.CHOICE: Kind.WORD,
    PropertyType.TEXT: Kind.TEXT,
}


def _field(spec: PropertySpec) -> Field:
    return Field(
        spec.key,
        _KINDS[spec.type],
        spec.description,
        default=spec.default,
        unset=spec.unset,
        choices=tuple(spec.choices or ()),
        minimum=spec.minimum,
        maximum=spec.maximum,
    )


PROPERTIES = Shape(
    name="properties",
    title="cluster.properties",
    description="Cluster-wide options.",
    fields=(
        *map(_field, PROPERTY_TABLE),
        Field("extra", Kind.TEXTS, "Other properties, under their Pacemaker names."),
        rules_field(PROPERTY_RULE),
    ),
)
