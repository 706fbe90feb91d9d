"""Schema of `rules` lists and `when` conditions."""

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
        Field(
            "all",
            Kind.LIST,
            "True if all of these conditions are true.",
            shape="condition",
        ),
        Field(
            "any",
            Kind.LIST,
            "True if at least one of these conditions is true.",
            shape="condition",
        ),
        Field(
            "attribute",
            Kind.TEXT,
            "The node attribute to test. `#uname`, `#id` and `#kind` are built in.",
        ),
        Field(
            "test",
            Kind.WORD,
            "The operator that compares the attribute with `value`.",
            choices=TESTS,
            default="eq",
        ),
        Field(
            "value",
            Kind.TEXT,
            "The value that the node attribute is compared with.",
            unset="none",
        ),
        Field(
            "type",
            Kind.WORD,
            "The data type in which the attribute and `value` are compared.",
            choices=TYPES,
            unset="`string`; for `lt`, `gt` and similar, `number` if both values are"
            " numbers",
        ),
        Field(
            "value-source",
            Kind.WORD,
            "Where the value to compare with comes from. With `param` or `meta`,"
            " `value` is the name of a parameter or meta attribute.",
            choices=SOURCES,
            unset="literal",
        ),
        Field(
            "date",
            Kind.TABLE,
            "A condition on the current date and time.",
            shape="date",
        ),
        Field(
            "agent",
            Kind.TABLE,
            "A condition that matches resources by their agent.",
            shape="agent-test",
        ),
        Field(
            "operation",
            Kind.TABLE,
            "A condition that matches operations by name and interval.",
            shape="operation-test",
        ),
        Field(
            "never",
            Kind.TEXT,
            "A condition that is always false. The value is a comment that gives the"
            " reason.",
        ),
    ),
)

DATE = Shape(
    name="date",
    title="when.date",
    description="A condition on the current date and time. Times are in ISO 8601"
    " format.",
    fields=(
        Field(
            "test",
            Kind.WORD,
            "How the current time is compared. `in_range`: between `start` and `end`."
            " `gt`: after `start`. `lt`: before `end`. `date_spec`: matches `spec`.",
            choices=DATE_TESTS,
            default="in_range",
        ),
        Field("start", Kind.TEXT, "The start of the time range.", unset="none"),
        Field("end", Kind.TEXT, "The end of the time range.", unset="none"),
        Field(
            "duration",
            Kind.TEXTS,
            "The length of the time range, instead of `end`, such as `hours: 8` or"
            " `days: 1`.",
        ),
        Field(
            "spec",
            Kind.TEXTS,
            "Calendar fields to match, such as `weekdays: 1-5` or `hours: 9-17`.",
        ),
    ),
)

AGENT_TEST = Shape(
    name="agent-test",
    title="when.agent",
    description="Matches resources by agent. An omitted key matches any value.",
    fields=(
        Field(
            "standard",
            Kind.TEXT,
            "The agent standard, such as `ocf`, `systemd` or `stonith`.",
            unset="any",
        ),
        Field(
            "provider", Kind.TEXT, "The OCF provider, such as `heartbeat`.", unset="any"
        ),
        Field("type", Kind.TEXT, "The agent type, such as `IPaddr2`.", unset="any"),
    ),
)

OPERATION_TEST = Shape(
    name="operation-test",
    title="when.operation",
    description="Matches operations by name and interval.",
    fields=(
        Field(
            "name", Kind.TEXT, "The operation name, such as `monitor`.", unset="none"
        ),
        Field(
            "interval",
            Kind.TEXT,
            "The operation interval to match, such as `10s`.",
            unset="any",
        ),
    ),
)

_WHEN = Field(
    "when",
    Kind.TABLE,
    "The condition under which the rule's settings apply.",
    unset="always",
    shape="condition",
)

_VALUES = {
    "params": "Agent parameters.",
    "meta": "Meta attributes under Pacemaker names, such as `resource-stickiness`.",
    "utilization": "Resource utilization or node capacity values that the rule sets.",
    "attributes": "Node attributes.",
    "options": "Cluster properties under their Pacemaker names.",
}


def _ruled(name: str, place: str, *keys: str) -> Shape:
    return Shape(
        name=name,
        title=f"{place}.rules[]",
        description="A rule: settings that apply only while a condition is true. If"
        " several matching rules set the same name, the first wins; a rule's value"
        " overrides one set unconditionally. Only a rule for `params` can test node"
        " attributes.",
        fields=(_WHEN, *(Field(key, Kind.TEXTS, _VALUES[key]) for key in keys)),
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
    """Return the `rules` field for entries of the given shape."""
    return Field(
        "rules",
        Kind.LIST,
        "Rules: settings that apply only while a condition is true.",
        shape=shape.name,
    )
