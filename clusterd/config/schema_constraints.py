"""Schema of constraints, resource sets and fencing levels."""

from clusterd.config.field import Field, Kind, Shape, choices_of
from clusterd.model.constraint import Discovery, LossPolicy, OrderKind
from clusterd.model.resource import Role

_NAME = Field(
    "name",
    Kind.NAME,
    "The constraint's name, as shown by `clusterctl explain` and `clusterctl config"
    " diff`.",
    unset="generated from the constraint's contents",
)


def _role(key: str, description: str) -> Field:
    return Field(key, Kind.WORD, description, choices=choices_of(Role), unset="any")


CONSTRAINTS = Shape(
    name="constraints",
    title="constraints",
    description="The constraints, in one list per type: location, colocation, order,"
    " ticket.",
    fields=(
        Field(
            "location",
            Kind.LIST,
            "Nodes that a resource prefers, avoids or requires.",
            shape="location",
        ),
        Field(
            "colocation",
            Kind.LIST,
            "Resources that run together or apart.",
            shape="colocation",
        ),
        Field(
            "order",
            Kind.LIST,
            "The order in which resources start and stop.",
            shape="order",
        ),
        Field(
            "ticket",
            Kind.LIST,
            "Resources that run only while this site holds a ticket.",
            shape="ticket",
        ),
    ),
)

LOCATION = Shape(
    name="location",
    title="constraints.location[]",
    description="A location constraint. Select the resources with one of the keys"
    " `resource`, `pattern` or `sets`, and the nodes with one of `prefers`, `avoids`,"
    " `requires`, `node`, `when` or `check`.",
    fields=(
        _NAME,
        Field(
            "resource",
            Kind.RESOURCE,
            "The resource or tag that this location constraint applies to.",
            unset="none",
        ),
        Field(
            "pattern",
            Kind.TEXT,
            "A regular expression for resource names. A leading `!` inverts the match.",
            unset="none",
        ),
        Field(
            "sets",
            Kind.LIST,
            "The resource sets that this location constraint applies to.",
            shape="set",
        ),
        Field(
            "prefers",
            Kind.NODE,
            "A node that the resource prefers, with strength `score` (default 100).",
        ),
        Field(
            "avoids",
            Kind.NODE,
            "A node that the resource avoids, with strength `score` (default 100;"
            " `mandatory` is a ban).",
        ),
        Field(
            "requires",
            Kind.NODE,
            "The only node the resource may run on. It is banned from all other nodes"
            " in the `nodes` section, or from all others if that does not list it.",
        ),
        Field(
            "node",
            Kind.NODE,
            "The node on which `score` (positive or negative) is added to the"
            " resource's placement score.",
        ),
        Field(
            "when",
            Kind.TABLE,
            "A rule that selects nodes. On each matching node, `score` (positive or"
            " negative) is added to the resource's placement score.",
            shape="condition",
        ),
        Field(
            "check",
            Kind.RESOURCE,
            "A cloned `clusterd:Check` or `clusterd:Ping` primitive. Without `score`,"
            " the resource runs only on nodes where the check passes. A positive"
            " `score` is added where it passes, a negative one where it fails or has"
            " no result.",
        ),
        Field(
            "score",
            Kind.SCORE,
            "The strength of the preference.",
            unset="100; with `check`, the check is required",
        ),
        Field(
            "score-attribute",
            Kind.TEXT,
            "Take the score from this node attribute instead of `score`. Requires the"
            " key `when`.",
            unset="none",
        ),
        _role("role", "Apply only to clone instances in this role."),
        Field(
            "discovery",
            Kind.WORD,
            "Whether to probe for the resource on these nodes. `exclusive`: probe on"
            " these nodes only. Single-instance resources are probed on every node"
            " regardless.",
            choices=choices_of(Discovery),
            unset="always",
        ),
    ),
)

COLOCATION = Shape(
    name="colocation",
    title="constraints.colocation[]",
    description="A colocation constraint. Set either the key `sets`, or `resource`"
    " together with `with` or `apart-from`.",
    fields=(
        _NAME,
        Field("resource", Kind.RESOURCE, "The dependent resource.", unset="none"),
        Field(
            "with",
            Kind.RESOURCE,
            "The primary resource. The dependent resource (`resource`) runs on the"
            " same node as the primary.",
        ),
        Field(
            "apart-from",
            Kind.RESOURCE,
            "The primary resource. The dependent resource (`resource`) avoids the node"
            " where the primary runs.",
        ),
        Field(
            "score",
            Kind.SCORE,
            "The strength of the colocation. `mandatory`: stop the dependent resource"
            " rather than violate the constraint.",
            default="mandatory",
        ),
        _role("role", "Apply only to instances of `resource` in this role."),
        _role(
            "with-role", "Apply only to instances of the primary resource in this role."
        ),
        Field(
            "sets",
            Kind.LIST,
            "Resource sets to colocate. Within a set, each resource is colocated with"
            " the previous one; each set is colocated with the next set.",
            shape="set",
        ),
        Field(
            "node-attribute",
            Kind.TEXT,
            "Colocate on nodes that have the same value of this attribute, rather"
            " than on the same node.",
            unset="#uname",
        ),
        Field(
            "influence",
            Kind.FLAG,
            "Whether the location preferences of the dependent resource affect where"
            " the primary resource runs.",
            unset="the `critical` meta attribute of `resource`",
        ),
    ),
)

ORDER_ACTIONS = ("start", "stop", "promote", "demote")

ORDER = Shape(
    name="order",
    title="constraints.order[]",
    description="An order constraint. Set either the key `sets`, or both `first` and"
    " `then`. Resources stop in reverse order.",
    fields=(
        _NAME,
        Field(
            "first",
            Kind.RESOURCE,
            "The resource whose action (by default, start) must complete first.",
            unset="none",
        ),
        Field(
            "then",
            Kind.RESOURCE,
            "The resource whose action waits for that of the `first` resource.",
            unset="none",
        ),
        Field(
            "first-action",
            Kind.WORD,
            "The action of the `first` resource that must complete before the `then`"
            " resource's action begins.",
            choices=ORDER_ACTIONS,
            default="start",
        ),
        Field(
            "then-action",
            Kind.WORD,
            "The action of the `then` resource that waits for the `first` resource.",
            choices=ORDER_ACTIONS,
            unset="the same as `first-action`",
        ),
        Field(
            "kind",
            Kind.WORD,
            "The kind of ordering. `optional`: applies only if both actions are"
            " scheduled anyway. `serialize`: the actions never run concurrently.",
            choices=choices_of(OrderKind),
            default="mandatory",
        ),
        Field(
            "symmetrical",
            Kind.FLAG,
            "Apply the reverse order when stopping.",
            default="true",
        ),
        Field(
            "require-all",
            Kind.FLAG,
            "If `first` is a clone, whether `then` waits for all its instances or"
            " only for one.",
            default="true",
        ),
        Field(
            "sets",
            Kind.LIST,
            "Resource sets to order. Each set starts after the previous set.",
            shape="set",
        ),
    ),
)

TICKET = Shape(
    name="ticket",
    title="constraints.ticket[]",
    description="A ticket constraint: a ticket, and the `resource` or `sets` that"
    " depend on it.",
    fields=(
        _NAME,
        Field("ticket", Kind.TEXT, "The name of the ticket.", required=True),
        Field(
            "resource",
            Kind.RESOURCE,
            "The resource that depends on the ticket.",
            unset="none",
        ),
        Field(
            "sets", Kind.LIST, "Resource sets that depend on the ticket.", shape="set"
        ),
        _role("role", "Require the ticket only for clone instances in this role."),
        Field(
            "loss-policy",
            Kind.WORD,
            "What to do when the ticket is revoked.",
            choices=choices_of(LossPolicy),
            unset="stop",
        ),
    ),
)

SET = Shape(
    name="set",
    title="sets[]",
    description="A resource set: several resources in one constraint.",
    fields=(
        Field("members", Kind.NAMES, "Resources or tags.", required=True),
        Field(
            "name",
            Kind.NAME,
            "The name of the resource set, as shown in the scheduler's output.",
            unset="generated from the set's position in the constraint",
        ),
        Field(
            "sequential",
            Kind.FLAG,
            "Whether each resource of the set depends on the previous one. In an order"
            " constraint, an explicit `true` orders only the set's first and last"
            " resources relative to the neighbouring sets; omitting the key orders all"
            " of its resources relative to them.",
            unset="true",
        ),
        Field(
            "require-all",
            Kind.FLAG,
            "Whether the next set waits for all resources of this set or only for one.",
            default="true",
        ),
        Field(
            "action",
            Kind.WORD,
            "The action of the set's resources that is ordered, such as `start`. Only"
            " in an order constraint.",
            choices=ORDER_ACTIONS,
            unset="start",
        ),
        _role("role", "Apply only to clone instances in this role."),
        Field(
            "score",
            Kind.SCORE,
            "The colocation score between the resources of this set.",
            unset="the constraint's score",
        ),
        Field(
            "kind",
            Kind.WORD,
            "Whether the ordering between the resources of this set is mandatory,"
            " optional or serialized.",
            choices=choices_of(OrderKind),
            unset="the constraint's kind",
        ),
        Field(
            "symmetrical",
            Kind.FLAG,
            "Apply the reverse order within this set when stopping.",
            unset="the constraint's setting",
        ),
        Field(
            "ordering",
            Kind.TEXT,
            "In a colocation set, any value but `group` makes each resource depend on"
            " the next one instead of the previous one. Deprecated in Pacemaker.",
            unset="group",
        ),
    ),
)

FENCING_LEVEL = Shape(
    name="fencing-level",
    title="fencing-levels[]",
    description="A fencing level: devices that must all succeed to fence a node."
    " Select the target nodes with one of `node`, `pattern`, `attribute`.",
    fields=(
        Field(
            "level",
            Kind.INTEGER,
            "The level number. Levels are tried in ascending order until one succeeds.",
            required=True,
            minimum=1,
            maximum=9,
        ),
        Field(
            "devices",
            Kind.NAMES,
            "The fence devices of this level, by resource name.",
            required=True,
        ),
        Field("node", Kind.NODE, "The target node.", unset="none"),
        Field(
            "pattern",
            Kind.TEXT,
            "A regular expression for target node names.",
            unset="none",
        ),
        Field(
            "attribute",
            Kind.TEXT,
            "Target the nodes on which this node attribute equals `value`.",
            unset="none",
        ),
        Field(
            "value",
            Kind.TEXT,
            "The value that the node attribute named by `attribute` must have.",
            unset="none",
        ),
    ),
)
