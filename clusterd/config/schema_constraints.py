"""The fields of constraints."""

from clusterd.config.field import Field, Kind, Shape, choices_of
from clusterd.model.constraint import Discovery, LossPolicy, OrderKind
from clusterd.model.resource import Role

_NAME = Field(
    "name", Kind.NAME, "The name in `explain` and `diff`.", unset="made from its parts"
)

CONSTRAINTS = Shape(
    name="constraints",
    title="constraints",
    description="Wishes and bans, each kind in a list.",
    fields=(
        Field(
            "location",
            Kind.LIST,
            "Which nodes a resource likes, avoids or requires.",
            shape="location",
        ),
        Field(
            "colocation",
            Kind.LIST,
            "Which resources belong together or apart.",
            shape="colocation",
        ),
        Field("order", Kind.LIST, "Which resource waits for which.", shape="order"),
        Field(
            "ticket",
            Kind.LIST,
            "Which resources run only while this site has a ticket.",
            shape="ticket",
        ),
    ),
)

LOCATION = Shape(
    name="location",
    title="constraints.location[]",
    description="One of `resource`, `pattern`, `sets`, and one of `prefers`, `avoids`,"
    " `requires`, `node`, `when`.",
    fields=(
        _NAME,
        Field(
            "resource",
            Kind.RESOURCE,
            "Whose place it is about: a resource or a tag.",
            unset="none",
        ),
        Field(
            "pattern",
            Kind.TEXT,
            "A regular expression for names of resources; `!` before it: all others.",
            unset="none",
        ),
        Field("sets", Kind.LIST, "Several resources.", shape="set"),
        Field("prefers", Kind.NODE, "A node it likes, by `score` (100 if not given)."),
        Field(
            "avoids",
            Kind.NODE,
            "A node it shuns, by `score` (100 if not given; `mandatory` is a ban).",
        ),
        Field(
            "requires",
            Kind.NODE,
            "The only node it may run on; all other nodes listed under `nodes` are "
            "banned.",
        ),
        Field("node", Kind.NODE, "A node, with a signed `score`."),
        Field(
            "when",
            Kind.TABLE,
            "All nodes for which this holds, with a signed `score`.",
            shape="condition",
        ),
        Field("score", Kind.SCORE, "How much.", unset="100"),
        Field(
            "score-attribute",
            Kind.TEXT,
            "With `when`: the node attribute that says how much.",
            unset="none",
        ),
        Field(
            "role",
            Kind.WORD,
            "Only copies in this role.",
            choices=choices_of(Role),
            unset="any",
        ),
        Field(
            "discovery",
            Kind.WORD,
            "Whether it is looked there if the resource runs unasked; `exclusive`:"
            " there and nowhere else.",
            choices=choices_of(Discovery),
            unset="always",
        ),
    ),
)

COLOCATION = Shape(
    name="colocation",
    title="constraints.colocation[]",
    description="A resource and one of `with`, `apart-from`; or `sets`.",
    fields=(
        _NAME,
        Field("resource", Kind.RESOURCE, "Who follows.", unset="none"),
        Field("with", Kind.RESOURCE, "Whom it follows."),
        Field("apart-from", Kind.RESOURCE, "Whom it keeps away from."),
        Field(
            "score",
            Kind.SCORE,
            "How much; `mandatory`: it stops rather than break this.",
            default="mandatory",
        ),
        Field(
            "role",
            Kind.WORD,
            "Only copies of `resource` in this role.",
            choices=choices_of(Role),
            unset="any",
        ),
        Field(
            "with-role",
            Kind.WORD,
            "Only copies of the other one in this role.",
            choices=choices_of(Role),
            unset="any",
        ),
        Field(
            "sets",
            Kind.LIST,
            "In a set later ones follow earlier ones; each set follows the next.",
            shape="set",
        ),
        Field(
            "node-attribute",
            Kind.TEXT,
            "Not the same node, but nodes with the same value of this attribute.",
            unset="#uname",
        ),
        Field(
            "influence",
            Kind.FLAG,
            "Whether `resource` has a say in where both go.",
            unset="whether it is `critical`",
        ),
    ),
)

ORDER_ACTIONS = ("start", "stop", "promote", "demote")

ORDER = Shape(
    name="order",
    title="constraints.order[]",
    description="`first`, then `then`, or `sets`; stopping goes the other way round.",
    fields=(
        _NAME,
        Field("first", Kind.RESOURCE, "Who is waited for.", unset="none"),
        Field("then", Kind.RESOURCE, "Who waits.", unset="none"),
        Field(
            "first-action",
            Kind.WORD,
            "The action that must be done before.",
            choices=ORDER_ACTIONS,
            default="start",
        ),
        Field(
            "then-action",
            Kind.WORD,
            "The action that waits.",
            choices=ORDER_ACTIONS,
            unset="the same as `first-action`",
        ),
        Field(
            "kind",
            Kind.WORD,
            "`optional`: only if both happen anyway; `serialize`: never at the same "
            "time.",
            choices=choices_of(OrderKind),
            default="mandatory",
        ),
        Field(
            "symmetrical",
            Kind.FLAG,
            "Whether stopping goes the other way round.",
            default="true",
        ),
        Field(
            "require-all",
            Kind.FLAG,
            "false: one copy of a clone `first` is enough.",
            default="true",
        ),
        Field("sets", Kind.LIST, "Each set waits for the one before.", shape="set"),
    ),
)

TICKET = Shape(
    name="ticket",
    title="constraints.ticket[]",
    description="A ticket, and the `resource` or the `sets` that need it.",
    fields=(
        _NAME,
        Field("ticket", Kind.TEXT, "The ticket.", required=True),
        Field("resource", Kind.RESOURCE, "Who needs it.", unset="none"),
        Field("sets", Kind.LIST, "Who needs it.", shape="set"),
        Field(
            "role",
            Kind.WORD,
            "Needed only for this role.",
            choices=choices_of(Role),
            unset="any",
        ),
        Field(
            "loss-policy",
            Kind.WORD,
            "What happens when the ticket is lost.",
            choices=choices_of(LossPolicy),
            unset="stop",
        ),
    ),
)

SET = Shape(
    name="set",
    title="sets[]",
    description="Several resources in one constraint.",
    fields=(
        Field("members", Kind.NAMES, "Resources or tags.", required=True),
        Field("name", Kind.NAME, "The name in plans.", unset="made from its place"),
        Field(
            "sequential",
            Kind.FLAG,
            "Whether the members depend on each other, in this order; in an order,"
            " `true` also says that only the first and the last one wait for others.",
            unset="true, but all of them wait for others",
        ),
        Field(
            "require-all",
            Kind.FLAG,
            "false: one of them is enough for who waits for them.",
            default="true",
        ),
        Field(
            "action",
            Kind.WORD,
            "In an order: what is done with them.",
            choices=ORDER_ACTIONS,
            unset="start",
        ),
        Field(
            "role",
            Kind.WORD,
            "Only copies in this role.",
            choices=choices_of(Role),
            unset="any",
        ),
        Field(
            "score",
            Kind.SCORE,
            "How much, inside this set.",
            unset="that of the constraint",
        ),
        Field(
            "kind",
            Kind.WORD,
            "How binding the order inside this set is.",
            choices=choices_of(OrderKind),
            unset="that of the constraint",
        ),
        Field(
            "symmetrical",
            Kind.FLAG,
            "Whether stopping goes the other way round, inside this set.",
            unset="as the constraint says",
        ),
        Field("ordering", Kind.TEXT, "An old word of Pacemaker's.", unset="group"),
    ),
)

FENCING_LEVEL = Shape(
    name="fencing-level",
    title="fencing-levels[]",
    description="Devices that together fence the nodes that one of `node`, `pattern`,"
    " `attribute` names.",
    fields=(
        Field(
            "level",
            Kind.INTEGER,
            "The next one is tried if this one fails.",
            required=True,
            minimum=1,
            maximum=9,
        ),
        Field("devices", Kind.NAMES, "Resources that fence.", required=True),
        Field("node", Kind.NODE, "A node.", unset="none"),
        Field("pattern", Kind.TEXT, "A regular expression for nodes.", unset="none"),
        Field("attribute", Kind.TEXT, "A node attribute ...", unset="none"),
        Field("value", Kind.TEXT, "... with this value.", unset="none"),
    ),
)
