"""Schema of the YAML configuration's top level, which ties all sections together.

Also defines the schema of nodes, and `SHAPES`, an index of the mapping schemas by name.

The loader, the writer, the JSON Schema and the reference page are all driven by it. The
other sections are defined in the `schema_*` modules.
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
from clusterd.config.schema_load_balancers import LOAD_BALANCER_SHAPES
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
    description="One file holds the whole configuration. Every section is optional.",
    fields=(
        Field(
            "cluster", Kind.TABLE, "The cluster name and properties.", shape="cluster"
        ),
        Field(
            "nodes",
            Kind.TABLES,
            "Per-node settings. Constraints and fencing levels can refer to the nodes"
            " listed here, which need not have joined, and to the cluster's members.",
            shape="node",
        ),
        Field(
            "defaults",
            Kind.TABLE,
            "Default meta attributes for all resources.",
            shape="defaults",
        ),
        Field(
            "operation-defaults",
            Kind.TABLE,
            "Default options for all operations.",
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
            "Resources that run on the same node and start in order.",
            shape="group",
        ),
        Field(
            "clones",
            Kind.TABLES,
            "Resources that run as several instances, normally one per node.",
            shape="clone",
        ),
        Field(
            "bundles",
            Kind.TABLES,
            "Containers that run as several replicas.",
            shape="bundle",
        ),
        Field(
            "load-balancers",
            Kind.TABLES,
            "Load balancers: virtual IP addresses whose traffic HAProxy distributes to"
            " backend servers.",
            shape="load-balancer",
        ),
        Field(
            "load-balancer-api",
            Kind.TABLE,
            "The addresses and secrets that clients of the Octavia API may use.",
            shape="load-balancer-api",
        ),
        Field(
            "constraints",
            Kind.TABLE,
            "Location, colocation, order and ticket constraints.",
            shape="constraints",
        ),
        Field(
            "tags",
            Kind.NAME_LISTS,
            "Named sets of resources that constraints can refer to.",
        ),
        Field(
            "fencing-levels",
            Kind.LIST,
            "Fencing topology: which devices fence each node, and in which order.",
            shape="fencing-level",
        ),
    ),
)

CLUSTER = Shape(
    name="cluster",
    title="cluster",
    description="The cluster name and properties.",
    fields=(
        Field(
            "name",
            Kind.NAME,
            "The cluster name, shown in `status` and in metrics.",
            default="cluster",
        ),
        Field("properties", Kind.TABLE, "Cluster-wide options.", shape="properties"),
    ),
)

NODE = Shape(
    name="node",
    title="nodes.NAME",
    description="Settings of one node. All of them are optional.",
    fields=(
        Field(
            "attributes",
            Kind.TEXTS,
            "Node attributes, such as rack, role or disk type.",
        ),
        Field("standby", Kind.FLAG, "Run no resources on this node.", default="false"),
        Field(
            "maintenance",
            Kind.FLAG,
            "Do not start, stop or monitor resources on this node.",
            default="false",
        ),
        Field(
            "kind",
            Kind.WORD,
            "The node type. `remote`: a remote member, which has no vote and no copy of"
            " the log, and runs only the resources that a location constraint selects"
            " it for. It must join with a remote token.",
            choices=choices_of(NodeKind),
            default="member",
        ),
        Field(
            "score",
            Kind.SCORE,
            "A score added to every resource's placement score on this node.",
            unset="0",
        ),
        Field(
            "utilization",
            Kind.TEXTS,
            "The node's capacity, such as `cpu: 8` or `memory: 64`.",
        ),
        Field(
            "number", Kind.TEXT, "The node's ID in an imported CIB.", unset="its name"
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
        *LOAD_BALANCER_SHAPES,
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
