"""Schema of the `bundles` section."""

from clusterd.config.field import Field, Kind, Shape, count_field
from clusterd.config.schema_rules import COLLECTIVE_RULE, rules_field

ENGINES = ("docker", "podman")

BUNDLE = Shape(
    name="bundle",
    title="bundles.NAME",
    description="A bundle: several containers (replicas) of one image, each of which"
    " can run an instance of a resource.",
    fields=(
        Field(
            "engine",
            Kind.WORD,
            "The container engine.",
            choices=ENGINES,
            default="podman",
        ),
        Field("image", Kind.TEXT, "The container image.", required=True),
        Field(
            "resource",
            Kind.RESOURCE,
            "The resource to run inside each container.",
            unset="none",
        ),
        Field(
            "place",
            Kind.INTEGER,
            "Position in the scheduler's placement order: with value N, the bundle is"
            " placed after the first N entries of `resources`. Only for a bundle that"
            " has no `resource` key.",
            default="0",
            minimum=0,
            maximum=1_000_000,
        ),
        count_field(
            "replicas",
            "Number of replicas in the cluster.",
            unset="`promoted-max`, else 1",
        ),
        count_field(
            "replicas-per-host", "Maximum number of replicas on one node.", unset="1"
        ),
        count_field(
            "promoted-max",
            "Number of replicas to promote. If this is greater than 0, the resource in"
            " the containers runs as a promotable clone.",
            unset="0",
            attribute="promoted_maximum",
        ),
        Field(
            "container",
            Kind.TEXTS,
            "Container settings: `run-command`, `network` and engine `options`.",
        ),
        Field(
            "network",
            Kind.TEXTS,
            "Network settings: `ip-range-start`, `control-port`, `host-interface`,"
            " `host-netmask`, `add-host`.",
        ),
        Field("ports", Kind.LIST, "Ports to publish.", shape="port"),
        Field(
            "storage",
            Kind.LIST,
            "Host directories to mount in the container.",
            shape="storage",
        ),
        Field("params", Kind.TEXTS, "Default parameters for `resource`."),
        Field("meta", Kind.TABLE, "Meta attributes of the replicas.", shape="meta"),
        rules_field(COLLECTIVE_RULE),
    ),
)

PORT = Shape(
    name="port",
    title="bundles.NAME.ports[]",
    description="A published port or port range.",
    fields=(
        Field(
            "port",
            Kind.TEXT,
            "The port to publish on the host, or on the replica's own IP address.",
            unset="none",
        ),
        Field(
            "internal-port",
            Kind.TEXT,
            "The port inside the container.",
            unset="the same as `port`",
        ),
        Field("range", Kind.TEXT, "A port range, `FIRST-LAST`.", unset="none"),
    ),
)

STORAGE = Shape(
    name="storage",
    title="bundles.NAME.storage[]",
    description="A mounted directory. Set either `source-dir` or `source-dir-root`.",
    fields=(
        Field("source-dir", Kind.TEXT, "The directory on the host.", unset="none"),
        Field(
            "source-dir-root",
            Kind.TEXT,
            "A host directory in which each replica gets its own subdirectory.",
            unset="none",
        ),
        Field(
            "target-dir",
            Kind.TEXT,
            "The mount point inside the container.",
            unset="none",
        ),
        Field("options", Kind.TEXT, "Mount options.", unset="none"),
    ),
)
