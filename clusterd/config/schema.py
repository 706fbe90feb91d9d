"""One table of all fields: type, default, unit, one sentence.

The loader, the writer, the JSON Schema and the reference page read it; a field
that is not here does not exist. Resources and constraints have their own files.
"""

from clusterd.config.field import Field, Kind, Shape, choices_of
from clusterd.config.schema_bundles import BUNDLE, PORT, STORAGE
from clusterd.config.schema_constraints import (
    COLOCATION,
    CONSTRAINTS,
    FENCING_LEVEL,
    LOCATION,
    ORDER,
    SET,
    TICKET,
)
from clusterd.config.schema_properties import PROPERTIES
from clusterd.config.schema_resources import (
    CLONE,
    DEFAULTS,
    GROUP,
    META,
    OPERATION,
    OPERATION_DEFAULTS,
    RESOURCE,
)
from clusterd.config.schema_rules import NODE_RULE, RULE_SHAPES, rules_field
from clusterd.model.configuration import NodeKind

ROOT = Shape(
    name="root",
    title="The file",
    description="One file holds everything wanted; every section may be absent.",
    fields=(
        Field(
            "cluster",
            Kind.TABLE,
            "The name and the options of the whole cluster.",
            shape="cluster",
        ),
        Field(
            "nodes",
            Kind.TABLES,
            "What is known of each node; constraints may name only these.",
            shape="node",
        ),
        Field(
            "defaults",
            Kind.TABLE,
            "Meta attributes for every resource that does not set its own.",
            shape="defaults",
        ),
        Field(
            "operation-defaults",
            Kind.TABLE,
            "Options of every operation that does not set its own.",
            shape="operation-defaults",
        ),
        Field(
            "resources",
            Kind.TABLES,
            "The services and addresses to keep available.",
            shape="resource",
        ),
        Field(
            "groups",
            Kind.TABLES,
            "Resources that live on one node and start in this order.",
            shape="group",
        ),
        Field(
            "clones",
            Kind.TABLES,
            "Resources that run in several copies, one per node.",
            shape="clone",
        ),
        Field(
            "bundles",
            Kind.TABLES,
            "Container images in several copies.",
            shape="bundle",
        ),
        Field(
            "constraints",
            Kind.TABLE,
            "Where resources like to be, together or apart, and in which order.",
            shape="constraints",
        ),
        Field(
            "tags",
            Kind.NAME_LISTS,
            "Names for several resources; constraints may name them.",
        ),
        Field(
            "fencing-levels",
            Kind.LIST,
            "Which devices fence which nodes, and which if these fail.",
            shape="fencing-level",
        ),
    ),
)

CLUSTER = Shape(
    name="cluster",
    title="cluster",
    description="The name and the options of the whole cluster.",
    fields=(
        Field(
            "name",
            Kind.NAME,
            "What `status` and metrics call this cluster.",
            default="cluster",
        ),
        Field(
            "properties",
            Kind.TABLE,
            "Options of the whole cluster.",
            shape="properties",
        ),
    ),
)

NODE = Shape(
    name="node",
    title="nodes.NAME",
    description="One node; the value may be empty.",
    fields=(
        Field("attributes", Kind.TEXTS, "Labels of the node: rack, role, disk."),
        Field("standby", Kind.FLAG, "The node hosts no resources.", default="false"),
        Field(
            "maintenance",
            Kind.FLAG,
            "Hands off the resources of this node.",
            default="false",
        ),
        Field(
            "kind",
            Kind.WORD,
            "`remote`: it runs no cluster software of its own.",
            choices=choices_of(NodeKind),
            default="member",
        ),
        Field(
            "score",
            Kind.SCORE,
            "Added to the score of every resource for this node.",
            unset="0",
        ),
        Field("utilization", Kind.TEXTS, "Its capacity: `cpu: 8`, `memory: 64`."),
        Field(
            "number",
            Kind.TEXT,
            "The id it had in an imported CIB.",
            unset="its name",
        ),
        rules_field(NODE_RULE),
    ),
)

SHAPES = {
    each.name: each
    for each in (
        ROOT,
        CLUSTER,
        PROPERTIES,
        NODE,
        DEFAULTS,
        META,
        RESOURCE,
        OPERATION,
        OPERATION_DEFAULTS,
        GROUP,
        CLONE,
        BUNDLE,
        PORT,
        STORAGE,
        CONSTRAINTS,
        LOCATION,
        COLOCATION,
        ORDER,
        TICKET,
        SET,
        FENCING_LEVEL,
        *RULE_SHAPES,
    )
}
