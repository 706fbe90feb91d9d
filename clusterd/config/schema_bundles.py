"""The fields of bundles: container images in several copies."""

from clusterd.config.field import Field, Kind, Shape
from clusterd.config.schema_rules import COLLECTIVE_RULE, rules_field

ENGINES = ("docker", "podman")

BUNDLE = Shape(
    name="bundle",
    title="bundles.NAME",
    description="A container image in several copies, each with a copy of `resource`.",
    fields=(
        Field("engine", Kind.WORD, "What runs it.", choices=ENGINES, default="podman"),
        Field("image", Kind.TEXT, "The image.", required=True),
        Field("resource", Kind.RESOURCE, "What runs inside.", unset="nothing"),
        Field(
            "place",
            Kind.INTEGER,
            "With nothing inside: how many of `resources` come before it.",
            default="0",
            minimum=0,
            maximum=1_000_000,
        ),
        Field(
            "replicas",
            Kind.INTEGER,
            "Copies in the whole cluster.",
            minimum=0,
            maximum=10_000,
            unset="`promoted-max`, else 1",
        ),
        Field(
            "replicas-per-host",
            Kind.INTEGER,
            "Copies on one node.",
            minimum=0,
            maximum=10_000,
            unset="1",
        ),
        Field(
            "promoted-max",
            Kind.INTEGER,
            "Promoted copies; more than 0: `resource` is promotable.",
            attribute="promoted_maximum",
            minimum=0,
            maximum=10_000,
            unset="0",
        ),
        Field(
            "container",
            Kind.TEXTS,
            "`run-command`, `network`, `options` of the engine.",
        ),
        Field(
            "network",
            Kind.TEXTS,
            "`ip-range-start`, `control-port`, `host-interface`, `host-netmask`,"
            " `add-host`.",
        ),
        Field("ports", Kind.LIST, "Ports reachable from outside.", shape="port"),
        Field("storage", Kind.LIST, "Folders of the host inside.", shape="storage"),
        Field("params", Kind.TEXTS, "Parameters of `resource` that it does not set."),
        Field("meta", Kind.TABLE, "How the cluster treats its copies.", shape="meta"),
        rules_field(COLLECTIVE_RULE),
    ),
)

PORT = Shape(
    name="port",
    title="bundles.NAME.ports[]",
    description="One port, or a range of them.",
    fields=(
        Field("port", Kind.TEXT, "The port outside.", unset="none"),
        Field("internal-port", Kind.TEXT, "The port inside.", unset="the same"),
        Field("range", Kind.TEXT, "Ports `FIRST-LAST`.", unset="none"),
    ),
)

STORAGE = Shape(
    name="storage",
    title="bundles.NAME.storage[]",
    description="One folder; `source-dir` or `source-dir-root`.",
    fields=(
        Field("source-dir", Kind.TEXT, "The folder of the host.", unset="none"),
        Field(
            "source-dir-root",
            Kind.TEXT,
            "A folder of the host that has one for each copy.",
            unset="none",
        ),
        Field("target-dir", Kind.TEXT, "The folder inside.", unset="none"),
        Field("options", Kind.TEXT, "Options of the mount.", unset="none"),
    ),
)
