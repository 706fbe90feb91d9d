"""The fields of rules: values that count only under a condition."""

from clusterd.config.field import Field, Kind, Shape

TESTS = ("eq", "ne", "lt", "lte", "gt", "gte", "defined", "not_defined")
TYPES = ("string", "integer", "number", "version")
SOURCES = ("literal", "param", "meta")
DATE_TESTS = ("in_range", "gt", "lt", "date_spec")

CONDITION = Shape(
    name="condition",
    title="when",
    description="A condition: one of `all`, `any`, `attribute`, `date`, `agent`,"
    " `operation`, `never`.",
    fields=(
        Field("all", Kind.LIST, "All of these hold.", shape="condition"),
        Field("any", Kind.LIST, "At least one of these holds.", shape="condition"),
        Field(
            "attribute",
            Kind.TEXT,
            "A node attribute; `#uname`, `#id` and `#kind` are the node itself.",
        ),
        Field(
            "test",
            Kind.WORD,
            "How the attribute is compared with `value`.",
            choices=TESTS,
            default="eq",
        ),
        Field("value", Kind.TEXT, "What it is compared with.", unset="nothing"),
        Field(
            "type",
            Kind.WORD,
            "What both are compared as.",
            choices=TYPES,
            unset="`string`; with `lt`, `gt` ... `number` where both are numbers",
        ),
        Field(
            "value-source",
            Kind.WORD,
            "`param`, `meta`: `value` names a parameter or meta attribute.",
            choices=SOURCES,
            unset="literal",
        ),
        Field("date", Kind.TABLE, "A time.", shape="date"),
        Field("agent", Kind.TABLE, "An agent of the resource.", shape="agent-test"),
        Field(
            "operation",
            Kind.TABLE,
            "An operation of the resource.",
            shape="operation-test",
        ),
        Field("never", Kind.TEXT, "Never holds; the text says why."),
    ),
)

DATE = Shape(
    name="date",
    title="when.date",
    description="A test of the time, in ISO 8601.",
    fields=(
        Field(
            "test",
            Kind.WORD,
            "Between `start` and `end`, after `start`, before `end`, as `spec` says.",
            choices=DATE_TESTS,
            default="in_range",
        ),
        Field("start", Kind.TEXT, "The earliest time.", unset="none"),
        Field("end", Kind.TEXT, "The latest time.", unset="none"),
        Field("duration", Kind.TEXTS, "Instead of `end`: `hours: 8`, `days: 1` ..."),
        Field("spec", Kind.TEXTS, "As in a calendar: `weekdays: 1-5`, `hours: 9-17`."),
    ),
)

AGENT_TEST = Shape(
    name="agent-test",
    title="when.agent",
    description="Which agents; what is absent does not matter.",
    fields=(
        Field("standard", Kind.TEXT, "`ocf`, `systemd`, `stonith` ...", unset="any"),
        Field("provider", Kind.TEXT, "Such as `heartbeat`.", unset="any"),
        Field("type", Kind.TEXT, "Such as `IPaddr2`.", unset="any"),
    ),
)

OPERATION_TEST = Shape(
    name="operation-test",
    title="when.operation",
    description="Which operations.",
    fields=(
        Field("name", Kind.TEXT, "Such as `monitor`.", unset="none"),
        Field("interval", Kind.TEXT, "Such as `10s`.", unset="any"),
    ),
)

_WHEN = Field(
    "when", Kind.TABLE, "When the values count.", unset="always", shape="condition"
)

_VALUES = {
    "params": "Parameters of the agent.",
    "meta": "Meta attributes under Pacemaker's names, such as `resource-stickiness`.",
    "utilization": "Use or capacity.",
    "attributes": "Node attributes.",
    "options": "Options under Pacemaker's names.",
}


def _ruled(name: str, place: str, *keys: str) -> Shape:
    return Shape(
        name=name,
        title=f"{place}.rules[]",
        description="Values that count only sometimes. Of entries with the same name the"
        " first one that holds counts; what is set without a rule comes last.",
        fields=(
            _WHEN,
            *(Field(key, Kind.TEXTS, _VALUES[key]) for key in keys),
        ),
    )


RESOURCE_RULE = _ruled(
    "resource-rule", "resources.NAME", "params", "meta", "utilization"
)
COLLECTIVE_RULE = _ruled("collective-rule", "groups.NAME", "params", "meta")
OPERATION_RULE = _ruled("operation-rule", "operations.NAME", "params", "meta")
DEFAULT_RULE = _ruled("default-rule", "defaults", "meta")
NODE_RULE = _ruled("node-rule", "nodes.NAME", "attributes", "utilization")
PROPERTY_RULE = _ruled("property-rule", "cluster.properties", "options")

RULE_SHAPES = (
    CONDITION,
    DATE,
    AGENT_TEST,
    OPERATION_TEST,
    RESOURCE_RULE,
    COLLECTIVE_RULE,
    OPERATION_RULE,
    DEFAULT_RULE,
    NODE_RULE,
    PROPERTY_RULE,
)


def rules_field(shape: Shape) -> Field:
    """Return the key `rules` for rules of that shape."""
    return Field(
        "rules", Kind.LIST, "Values that count only sometimes.", shape=shape.name
    )
