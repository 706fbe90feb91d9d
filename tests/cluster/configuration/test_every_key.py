"""Every configuration key has an effect on a running cluster, or gets a warning.

A row of `EFFECTS` is run with and without the text in «». The first run must give the
expected result and the second another one. Unless a row defines them, there are the
nodes n1 to n3 and the resources `a` and `b`, which run on n1 and n2.
"""

# ruff: noqa: E501  # The table has one row per line.

import re
from functools import cache, partial
from pathlib import Path

import pytest

from clusterd.api.config_checks import warn_unsupported
from clusterd.api.handlers import METHODS
from clusterd.api.protocol import Request
from clusterd.config.loader import load
from clusterd.config.schema import SHAPES
from clusterd.config.schema_load_balancers import LOAD_BALANCER_SHAPES
from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.state.command import SetAttributes
from tests.cluster.configured import apply, calls, given, loaded, running
from tests.cluster.harness import N1, N2, N3, WALL

pytestmark = pytest.mark.variation_except_first

TESTS = Path(__file__).parents[2]


def complete(text):
    """Expand the abbreviations: `; ` is a line break and `E` the test agent."""
    text = re.sub(r"\bE\b", "agent: test:Echo", text.replace("; ", "\n"))
    if not re.search("^nodes:", text, re.MULTILINE):
        text += "\nnodes: {n1: {}, n2: {}, n3: {}}"
    if "resources:" not in text:
        text += "\nresources: {a: {agent: test:Echo}, b: {agent: test:Echo}}"
    return text


# Each of these acts on the settled cluster and returns what it observes.


def placed(world, _text):
    return " ".join(
        sorted(
            f"{name.partition(':')[0]}@{node}"
            for node, computer in world.computers.items()
            for name in computer.active
        )
    )


def nodes_of(action, world, _text):
    return " ".join(node for node, _ in calls(world, action))


def variable(action, name, world, _text):
    return given(world, action, name)[-1][1]


def monitor(name, world, _text):
    world.run(2.0)
    return calls(world, "monitor") and max(
        each.environment.get(name, "") for _, each in calls(world, "monitor")
    )


def watched(world, _text):
    return [each.watch for _, each in calls(world, "start")]


def crash(world, text, seconds=1.5):
    world.computers[N1].active.discard("a")
    world.run(seconds)
    return placed(world, text)


def edit(old, new, world, text):
    apply(world, text.replace(old, new))
    return placed(world, text)


def wait(seconds, world, text):
    world.run(seconds)
    return placed(world, text)


def begun(world, text):
    """Enable the resources, and count the starts that begin before any has ended."""
    for each in world.computers.values():
        each.is_holding_back = True
    world.configure(N1, loaded(text.replace("stop-all: true", "stop-all: false")))
    world.run(1.0)
    return len(calls(world, "start"))


def failing(action, world, text):
    world.computers[N1].failing.add(action)
    return edit("stop-all: true", "stop-all: false", world, text)


def found_twice(world, text):
    world.computers[N2].active.add("c")
    world.computers[N3].active.add("c")
    edit("{a:", "{c:", world, text)
    return nodes_of("start", world, text)


def cut_off(world, text):
    world.cut.add(N1)
    world.run(8.0)
    return nodes_of("start", world, text)


def granted(world, text, value="granted"):
    change = AttributeChange(node="", name="t", kind=AttributeKind.TICKET, value=value)
    world.request(N1, SetAttributes(changes=(change,)))
    world.run(1.0)
    return placed(world, text)


def fenced(world, _text):
    """Cut n1 off; return the device, action and timeout of each call that fences it."""
    world.cut.add(N1)
    world.run(8.0)
    acting = (each for each in world.fenced if each.target == N1)
    return [f"{e.device} {e.instruction.action.value} {e.timeout:g}" for e in acting]


def moved(world, text):
    edit("prefers: n2", "prefers: n3", world, text)
    return nodes_of("migrate_to", world, text)


def locked(world, text):
    """Drain n1 for a reboot, and wait for 4 s."""
    arguments = {"nodes": ["n1"], "until_reboot": True}
    change = METHODS["standby"].build(
        Request(verb="standby", args=arguments), world.state(N1), WALL + world.now
    )
    for command in change.commands:
        world.request(N1, command)
    return wait(4.0, world, text)


def properties(text):
    return f"cluster: {{properties: {{{text}}}}}"


def a(text):
    return f"resources: {{a: {{E, {text}}}}}"


def constraint(kind, text):
    return f"constraints: {{{kind}: [{{{text}}}]}}"


def clone(text):
    return f"resources: {{a: {{E}}}}; clones: {{c: {{resource: a, {text}}}}}"


def bundle(text):
    return f"resources: {{}}; bundles: {{w: {{image: i, {text}}}}}"


def inhabited(text):
    return f"{a('')}; bundles: {{w: {{image: i, resource: a, {text}}}}}"


def level(target):
    return f"{DEVICES}; fencing-levels: [{{level: 1, devices: [y], {target}}}]"


def on_n3_if(condition, more=""):
    when = constraint("location", f"resource: a, score: 9, when: {{{condition}}}")
    return f"{when}; {SIZES}; {a(more)}"


def health(settings, colour):
    n1 = f"n1: {{attributes: {{'#health-x': {colour}}}}}"
    return f"{properties(settings)}; nodes: {{{n1}, n2: {{}}, n3: {{}}}}; {a('')}"


def stopped_if(date):
    rule = f"{{when: {{date: {{{date}}}}}, meta: {{target-role: Stopped}}}}"
    return a(f"rules: [{rule}]")


location, colocation, order = (
    partial(constraint, each) for each in ("location", "colocation", "order")
)
promoted, started = partial(nodes_of, "promote"), partial(variable, "start")
FAST = "operations: {monitor: {interval: 1s}}"
SIZES = "nodes: {n1: {attributes: {s: 1}}, n2: {attributes: {s: 1}}, n3: {attributes: {s: 10}}}"
SCORED = (
    "nodes: {n1: {attributes: {master-a: 3}}, n2: {attributes: {master-a: 9}}, n3: {}}"
)
PROMOTABLE = f"{SCORED}; clones: {{c: {{resource: a, promotable: true}}}}"
A_STOPPED = "resources: {a: {E, meta: {target-role: stopped}}, b: {E}}"
HELD = properties("stop-all: true")
TWO_CLONES = "clones: {ac: {resource: a}, bc: {resource: b, %s}}"
ONE_SLOT = "nodes: {n1: {utilization: {cpu: 1}}, n2: {}, n3: {}}"
BY_CAPACITY = properties("placement-strategy: utilization")
NEEDY = "resources: {a: {E, utilization: {cpu: 1}}, b: {E, utilization: {cpu: 1}, %s}}"
ALL = "a@n1 a@n2 a@n3"
WHEN = "when: {date: {test: gt, start: '2000-01-01'}}"
LOCATION_N2 = location("resource: a, prefers: n2, score: 5")
DEVICE = "{agent: 'fence:fence_x', params: {pcmk_host_check: none}}"
DEVICES = f"resources: {{a: {{E}}, x: {DEVICE}, y: {DEVICE}}}"
RANGE = "ip-range-start: 192.0.2.1"

# fmt: off
EFFECTS = [
    ("root.cluster cluster.properties properties.stop-all", properties("«stop-all: true»"), placed, ""),
    ("cluster.name", "«cluster: {name: east}»; " + location("resource: a, score: -inf, when: {attribute: '#cluster-name', value: east}"), placed, "b@n1"),
    ("properties.symmetric", properties("«symmetric: false»") + "; " + LOCATION_N2, placed, "a@n2"),
    ("properties.maintenance", properties("«maintenance: true»"), placed, ""),
    ("properties.start-failure-is-fatal", properties("stop-all: true, «start-failure-is-fatal: false»") + "; " + a("meta: {migration-threshold: 2}"), lambda w, t: (failing("start", w, t), w.run(5), nodes_of("start", w, t))[2], "n1 n1 n2"),
    ("properties.batch-limit", properties("stop-all: true, «batch-limit: 1»"), begun, 1),
    ("properties.recheck-interval date.spec", properties("«recheck-interval: 5s»") + "; " + stopped_if("test: date_spec, spec: {minutes: 15, seconds: 20-59}"), partial(wait, 25), ""),
    ("properties.placement-strategy node.utilization resource.utilization", f"«{BY_CAPACITY}»; {ONE_SLOT}; {NEEDY % ''}", placed, "a@n1"),
    ("properties.rules property-rule.when property-rule.options", properties(f"«rules: [{{{WHEN}, options: {{placement-strategy: utilization}}}}]»") + f"; {ONE_SLOT}; {NEEDY % ''}", placed, "a@n1"),
    ("properties.extra", properties("«extra: {placement-strategy: utilization}»") + f"; {ONE_SLOT}; {NEEDY % ''}", placed, "a@n1"),
    ("properties.health-strategy", health("«health-strategy: migrate-on-red»", "red"), placed, "a@n2"),
    ("properties.health-red", health("health-strategy: progressive, «health-red: 0»", "red"), placed, "a@n1"),
    ("properties.health-yellow", health("health-strategy: progressive, «health-yellow: -5»", "yellow"), placed, "a@n2"),
    ("properties.health-green", health("health-strategy: progressive, «health-green: -5»", "green"), placed, "a@n2"),
    ("properties.health-base", health("health-strategy: progressive, «health-base: -5»", "green"), placed, ""),
    ("properties.stop-removed", properties("«stop-removed: false»"), partial(edit, ", b: {agent: test:Echo}", ""), "a@n1 b@n2"),
    ("properties.cancel-removed", properties("advice: false, «cancel-removed: false»") + "; " + a(FAST), lambda w, t: (edit(FAST, "", w, t), w.run(2), bool(calls(w, "monitor")))[2], True),
    ("properties.advice", properties("«advice: false»"), partial(started, "CRM_meta_timeout"), "20000"),
    ("root.nodes node.standby", "nodes: {n1: {«standby: true»}}", placed, "a@n2 b@n3"),
    ("node.maintenance", "nodes: {n1: {«maintenance: true»}}", placed, "a@n2 b@n3"),
    ("node.score", "nodes: {n3: {«score: 5»}}", placed, "a@n3 b@n3"),
    ("node.rules node-rule.when node-rule.attributes", f"nodes: {{n1: {{«rules: [{{{WHEN}, attributes: {{standby: 'true'}}}}]»}}}}", placed, "a@n2 b@n3"),
    ("node-rule.utilization", f"{BY_CAPACITY}; nodes: {{n3: {{«rules: [{{utilization: {{cpu: 1}}}}]»}}}}; {NEEDY % ''}", placed, "a@n3"),
    ("root.defaults defaults.target-role", "«defaults: {target-role: stopped}»", placed, ""),
    ("defaults.rules default-rule.when default-rule.meta condition.agent agent-test.standard agent-test.provider agent-test.type", "«defaults: {rules: [{when: {agent: {standard: ocf, provider: test, type: Echo}}, meta: {target-role: Stopped}}]}»", placed, ""),
    ("root.resources resource.agent resource.params", a("«params: {v: x}»"), partial(started, "v"), "x"),
    ("resource.meta meta.target-role", a("«meta: {target-role: stopped}»"), placed, ""),
    ("resource-rule.meta condition.date date.test date.start", "«" + stopped_if("test: gt, start: '2000-01-01'") + "»", placed, ""),
    ("date.end", stopped_if("start: '2000-01-01', «end: '2001-01-01'»"), placed, "a@n1"),
    ("date.duration", stopped_if("start: '2000-01-01', «duration: {years: 1}»"), placed, "a@n1"),
    ("resource-rule.utilization", f"{BY_CAPACITY}; " + a("«rules: [{utilization: {cpu: 1}}]»"), placed, ""),
    ("meta.priority", f"{BY_CAPACITY}; {ONE_SLOT}; {NEEDY % '«meta: {priority: 1}»'}", placed, "b@n1"),
    ("meta.critical", f"resources: {{a: {{E, {FAST}, meta: {{migration-threshold: 1, «critical: false»}}}}, b: {{E}}}}; " + colocation("resource: a, with: b"), crash, "b@n1"),
    ("colocation.influence", f"resources: {{a: {{E, {FAST}, meta: {{migration-threshold: 1}}}}, b: {{E}}}}; " + colocation("resource: a, with: b, «influence: false»"), crash, "b@n1"),
    ("resource.operations operation.interval", a("«" + FAST + "»"), crash, "a@n1"),
    ("operation.timeout", a("operations: {start: {«timeout: 7s»}}"), partial(started, "CRM_meta_timeout"), "7000"),
    ("operation.on-fail", a("operations: {monitor: {interval: 1s, «on-fail: stop»}}"), crash, ""),
    ("operation.enabled", a("operations: {monitor: {interval: 1s, «enabled: false»}}"), crash, ""),
    ("operation.role", a("operations: {monitor: {interval: 1s, «role: stopped»}}"), crash, ""),
    ("operation.start-delay", a("operations: {monitor: {interval: 1s, «start-delay: 9s»}}"), crash, ""),
    ("operation.depth", a("operations: {monitor: {«depth: 10»}}"), partial(monitor, "OCF_CHECK_LEVEL"), "10"),
    ("operation.params", a("operations: {start: {«params: {v: x}»}}"), partial(started, "v"), "x"),
    ("operation-test.interval", "operation-defaults: {rules: [{when: {operation: {name: monitor, «interval: 9s»}}, meta: {x: y}}]}", partial(monitor, "OCF_RESKEY_CRM_meta_x"), ""),
    ("root.groups group.members", "«groups: {g: {members: [a, b]}}»", placed, "a@n1 b@n1"),
    ("group.collocated", "groups: {g: {members: [a, b], «collocated: false»}}", placed, "a@n1 b@n2"),
    ("group.ordered", HELD + "; groups: {g: {members: [a, b], «ordered: false»}}", begun, 2),
    ("group.meta", "groups: {g: {members: [a, b], «meta: {target-role: stopped}»}}", placed, ""),
    ("group.rules collective-rule.when collective-rule.params", f"groups: {{g: {{members: [a, b], «rules: [{{{WHEN}, params: {{v: x}}}}]»}}}}", partial(started, "v"), "x"),
    ("clone.rules collective-rule.meta", clone("«rules: [{meta: {target-role: Stopped}}]»"), placed, ""),
    ("root.clones clone.resource clone.max", clone("«max: 2»"), placed, "a@n1 a@n2"),
    ("clone.meta", clone("«meta: {target-role: stopped}»"), placed, ""),
    ("clone.ordered", f"{HELD}; " + clone("«ordered: true»"), begun, 1),
    ("clone.interleave", TWO_CLONES % "«interleave: false»" + "; constraints: {order: [{first: ac, then: bc}], location: [{resource: ac, node: n3, score: -inf}]}", placed, "a@n1 a@n2 b@n1 b@n2 b@n3"),
    ("clone.min", "clones: {c: {resource: a, max: 1, «min: 2»}}; " + order("first: c, then: b"), placed, "a@n1"),
    ("clone.promotable", f"{SCORED}; " + clone("«promotable: true»"), promoted, "n2"),
    ("clone.promoted-max", f"{SCORED}; " + clone("promotable: true, «promoted-max: 2»"), promoted, "n1 n2"),
    ("clone.promoted-max-per-node", "nodes: {n1: {attributes: {master-a-0: 5, master-a-1: 5}}, n2: {standby: true}, n3: {standby: true}}; " + clone("promotable: true, max: 2, max-per-node: 2, promoted-max: 2, «promoted-max-per-node: 2»"), promoted, "n1 n1"),
    ("root.constraints constraints.location location.resource location.prefers", "«" + location("resource: a, prefers: n3") + "»", placed, "a@n3 b@n1"),
    ("location.avoids", "«" + location("resource: a, avoids: n1") + "»", placed, "a@n2 b@n1"),
    ("location.requires", "nodes: {n1: {}, n2: {}, n3: {standby: true}}; «" + location("resource: a, requires: n3") + "»", placed, "b@n1"),
    ("location.node location.score", location("resource: a, node: n1, score: «-»5"), placed, "a@n2 b@n1"),
    ("location.pattern", location("pattern: '«!»^a', prefers: n3"), placed, "a@n1 b@n3"),
    ("location.sets set.members", location("sets: [{members: [a, «b»]}], prefers: n3"), placed, "a@n3 b@n3"),
    ("root.tags", "tags: {t: [a, «b»]}; " + location("resource: t, prefers: n3"), placed, "a@n3 b@n3"),
    ("location.role", f"{PROMOTABLE}; " + location("resource: c, avoids: n2, score: mandatory, «role: promoted»"), placed, f"{ALL} b@n1"),
    ("location.discovery", clone("max: 2") + "; " + location("resource: c, node: n3, score: -inf, «discovery: never»"), lambda w, t: N3 in nodes_of("monitor", w, t), False),
    ("properties.startup-probes", properties("advice: false, «startup-probes: false»") + "; " + clone(""), partial(nodes_of, "monitor"), ""),
    ("defaults.priority", f"{BY_CAPACITY}; {ONE_SLOT}; defaults: {{«priority: -1»}}; {NEEDY % 'meta: {priority: 0}'}", placed, "b@n1"),
    ("defaults.critical", f"defaults: {{migration-threshold: 1, «critical: false»}}; resources: {{a: {{E, {FAST}}}, b: {{E}}}}; " + colocation("resource: a, with: b"), crash, "b@n1"),
    ("ticket.loss-policy", constraint("ticket", "ticket: t, resource: a, «loss-policy: freeze»"), lambda w, t: (granted(w, t), granted(w, t, None))[1], "a@n1 b@n1"),
    ("location.score-attribute", f"{SIZES}; {a('')}; «" + location("resource: a, score-attribute: s, when: {attribute: s, test: defined}") + "»", placed, "a@n3"),
    ("location.when node.attributes condition.attribute condition.value", on_n3_if("attribute: s, value: 1«0»"), placed, "a@n3"),
    ("condition.test", on_n3_if("attribute: s, value: 1, «test: ne»"), placed, "a@n3"),
    ("condition.type", on_n3_if("attribute: s, value: '010', «type: integer»"), placed, "a@n3"),
    ("condition.value-source", on_n3_if("attribute: s, value: v, «value-source: param»", "params: {v: 10}"), placed, "a@n3"),
    ("condition.all condition.never", on_n3_if("all: [{attribute: s, value: 10}, «{never: off}»]"), placed, "a@n1"),
    ("condition.any", on_n3_if("any: [{never: off}, «{attribute: s, value: 10}»]"), placed, "a@n3"),
    ("constraints.colocation colocation.resource colocation.with", "«" + colocation("resource: b, with: a") + "»", placed, "a@n1 b@n1"),
    ("colocation.apart-from", "nodes: {n2: {standby: true}, n3: {standby: true}}; «" + colocation("resource: b, apart-from: a") + "»", placed, "a@n1"),
    ("colocation.score", f"{A_STOPPED}; " + colocation("resource: b, with: a, «score: 5»"), placed, "b@n1"),
    ("colocation.node-attribute", f"{SIZES}; " + colocation("resource: b, apart-from: a, «node-attribute: s»"), placed, "a@n1 b@n3"),
    ("colocation.with-role", f"{PROMOTABLE}; " + colocation("resource: b, with: c, «with-role: promoted»"), placed, f"{ALL} b@n2"),
    ("colocation.role", f"{PROMOTABLE}; " + colocation("resource: c, with: b, «role: promoted»"), lambda w, t: placed(w, t).count("a@"), 3),
    ("colocation.sets set.sequential", colocation("sets: [{members: [a, b], «sequential: false»}]"), placed, "a@n1 b@n2"),
    ("set.score", f"{A_STOPPED}; " + colocation("sets: [{members: [a, b], «score: 5»}]"), placed, "b@n1"),
    ("constraints.order order.first order.then", f"{A_STOPPED}; «" + order("first: a, then: b") + "»", placed, ""),
    ("order.kind", f"{A_STOPPED}; " + order("first: a, then: b, «kind: optional»"), placed, "b@n1"),
    ("order.symmetrical", "resources: {a: {E, meta: {target-role: started}}, b: {E}}; " + order("first: a, then: b, «symmetrical: false»"), partial(edit, "started", "stopped"), "b@n2"),
    ("order.first-action", "clones: {c: {resource: a, promotable: true}}; " + order("first: c, then: b, then-action: start, «first-action: promote»"), placed, ALL),
    ("order.then-action", f"{PROMOTABLE}; resources: {{a: {{E}}, b: {{E, meta: {{target-role: stopped}}}}}}; " + order("first: b, then: c, «then-action: promote»"), placed, ALL),
    ("order.sets set.kind", f"{A_STOPPED}; " + order("sets: [{members: [a, b], «kind: optional»}]"), placed, "b@n1"),
    ("set.require-all", "resources: {a: {E, meta: {target-role: stopped}}, b: {E}, c: {E}}; " + order("sets: [{members: [a, b], sequential: false, «require-all: false»}, {members: [c]}]"), placed, "b@n1 c@n2"),
    ("set.action", "clones: {c: {resource: a, promotable: true}}; " + order("sets: [{members: [c], «action: promote»}, {members: [b]}]"), placed, ALL),
    ("set.role", f"{PROMOTABLE}; " + colocation("sets: [{members: [b]}, {members: [c], «role: promoted»}]"), placed, f"{ALL} b@n2"),
    ("constraints.ticket ticket.ticket ticket.resource", constraint("ticket", "ticket: «o»t, resource: a"), granted, "b@n1"),
    ("ticket.sets", constraint("ticket", "ticket: t, sets: [{members: [a, «b»]}]"), placed, ""),
    ("order.require-all", "clones: {c: {resource: a, max: 2}}; " + order("first: c, then: b, «require-all: false»"), lambda w, t: (edit("max: 2", "max: 3", w, t), len(calls(w, "stop")))[1], 0),
    ("set.symmetrical", "resources: {a: {E, meta: {target-role: started}}, b: {E}}; " + order("sets: [{members: [a, b], «symmetrical: false»}]"), partial(edit, "started", "stopped"), "b@n2"),
    ("set.ordering", f"{A_STOPPED}; " + colocation("sets: [{members: [a, b], «ordering: listed»}]"), placed, "b@n1"),
    ("properties.fencing", properties("«fencing: false»") + f"; {DEVICES}", fenced, []),
    ("properties.fencing-action", properties("«fencing-action: 'off'»") + f"; {DEVICES}", fenced, ["x off 60", "x status 60"]),
    ("properties.fencing-timeout", properties("«fencing-timeout: 20s»") + f"; {DEVICES}", fenced, ["x off 20", "x status 20", "x on 20"]),
    ("fencing-level.node", f"{DEVICES}; fencing-levels: [«{{level: 1, devices: [y], node: n1}},» {{level: 1, devices: [y], node: n2}}]", fenced, ["y off 60", "y status 60", "y on 60"]),
    ("fencing-level.pattern", level("pattern: 'n«[1]|»2'"), fenced, ["y off 60", "y status 60", "y on 60"]),
    ("fencing-level.attribute fencing-level.value", "nodes: {n1: {attributes: {rack: 10}}}; " + level("attribute: rack, value: 1«0»"), fenced, ["y off 60", "y status 60", "y on 60"]),
    ("properties.shutdown-lock-limit", properties("shutdown-lock: true, «shutdown-lock-limit: 2s»") + f"; {a('')}", locked, "a@n2"),
    ("root.bundles bundle.image", "resources: {}; bundles: {w: {image: i«2»}}", partial(started, "image"), "i2"),
    ("bundle.engine", bundle("«engine: docker»"), partial(started, "engine"), "docker"),
    ("bundle.resource", f"{a('')}; bundles: {{w: {{image: i, «resource: a»}}}}", lambda w, _: given(w, "start", "agent"), [(N1, "test:Echo")]),
    ("bundle.place", f"{a('')}; bundles: {{w: {{image: i, «place: 1»}}}}", placed, "a@n1 w-container@n2"),
    ("bundle.replicas", bundle("«replicas: 2»"), partial(nodes_of, "start"), "n1 n2"),
    ("bundle.replicas-per-host", bundle("replicas: 4, «replicas-per-host: 2»"), partial(nodes_of, "start"), "n1 n1 n2 n3"),
    ("bundle.promoted-max", f"{SCORED}; " + inhabited("replicas: 2, «promoted-max: 1»"), promoted, "n2"),
    ("bundle.params", inhabited("«params: {v: x}»"), partial(started, "agent_v"), "x"),
    ("bundle.meta", bundle("«meta: {target-role: stopped}»"), placed, ""),
    ("bundle.rules", inhabited(f"«rules: [{{{WHEN}, params: {{v: x}}}}]»"), partial(started, "agent_v"), "x"),
    ("bundle.container", bundle("«container: {run-command: x, network: y, options: -z}»"), lambda w, t: [started(e, w, t) for e in ("command", "network", "options")], ["x", "y", "-z"]),
    ("bundle.network", bundle(f"network: {{«{RANGE}, host-interface: e, host-netmask: 24, add-host: false»}}"), lambda w, t: [started(e, w, t) for e in ("ip", "nic", "prefix", "options")], ["192.0.2.1", "e", "24", "--hostname=w-0"]),
    ("bundle.ports port.port", bundle("«ports: [{port: 80}]»"), partial(started, "publish"), "80:80"),
    ("port.internal-port", bundle("ports: [{port: 80, «internal-port: 81»}]"), partial(started, "publish"), "80:81"),
    ("port.range", bundle("ports: [«{range: 80-81}»]"), partial(started, "publish"), "80-81:80-81"),
    ("bundle.storage storage.source-dir storage.target-dir", bundle("storage: [{source-dir: /a, «target-dir: /b»}]"), partial(started, "volumes"), "/a:/b"),
    ("storage.source-dir-root", bundle("storage: [{«source-dir-root: /a,» target-dir: /b}]"), partial(started, "volumes"), "/a/w-0:/b:mkdir"),
    ("storage.options", bundle("storage: [{source-dir: /a, target-dir: /b, «options: ro»}]"), partial(started, "volumes"), "/a:/b:ro"),
    ("ticket.role", f"{PROMOTABLE}; " + constraint("ticket", "ticket: t, resource: c, loss-policy: demote, «role: promoted»"), placed, f"{ALL} b@n1"),
]

META_EFFECTS = [
    ("managed", "managed: false", "", placed, ""),
    ("maintenance", "maintenance: true", "", placed, ""),
    ("stickiness", "stickiness: 9", LOCATION_N2, partial(edit, "prefers: n2", "prefers: n3"), "a@n2"),
    ("migration-threshold", "migration-threshold: 1", "", crash, "a@n2"),
    ("failure-timeout", "failure-timeout: 2s", "", lambda w, t: (crash(w, t, 6), sum(e.count for e in w.state(N1).status.fail_counts))[1], 0),
    ("allow-migrate", "allow-migrate: true", LOCATION_N2, moved, "n2"),
    ("on-doubt", "on-doubt: keep", "", lambda w, _: calls(w, "start")[0][1].exclusive, False),
    ("release", "release: process", "", cut_off, "n1 n2"),
    ("events", "events: false", "", watched, [False]),
    ("multiple-active", "multiple-active: block", "", found_twice, ""),
    ("extra", "extra: {is-managed: 'false'}", "", placed, ""),
]
# fmt: on
for key, setting, more, observe, expected in META_EFFECTS:
    own = f"{a(f'{FAST}, meta: {{«{setting}»}}')}; {more}"
    default = f"{a(FAST)}; defaults: {{«{setting}»}}; {more}"
    EFFECTS.append((f"meta.{key}", own, observe, expected))
    EFFECTS.append((f"defaults.{key}", default, observe, expected))

ON_N1 = "when: {attribute: '#uname', value: n1}, "
WARNINGS = {
    "node-rule.when": f"nodes: {{n1: {{rules: [{{«{ON_N1}»attributes: {{k: v}}}}]}}}}",
    "resource-rule.when": a(f"rules: [{{«{ON_N1}»meta: {{priority: 1}}}}]"),
    "default-rule.when": f"defaults: {{rules: [{{«{ON_N1}»meta: {{priority: 1}}}}]}}",
    "properties.watchdog": properties("«watchdog: true»"),
    "properties.concurrent-fencing": properties("«concurrent-fencing: false»"),
    "properties.startup-fencing": properties("«startup-fencing: true»"),
    "properties.node-pending-timeout": properties("«node-pending-timeout: 1h»"),
    "properties.fence-remote-without-quorum": properties(
        "«fence-remote-without-quorum: true»"
    ),
    "properties.extra": properties("«extra: {migration-limit: 2}»"),
    "property-rule.options": properties("«rules: [{options: {maintenance-mode: on}}]»"),
    "properties.startup-probes": properties("«startup-probes: false»"),
    "location.discovery": location("resource: a, avoids: n1, «discovery: never»"),
    "meta.requires": a("«meta: {requires: nothing}»"),
    "defaults.requires": "«defaults: {requires: quorum}»",
    "meta.remote-node": a("«meta: {remote-node: guest}»"),
    "defaults.remote-node": "«defaults: {remote-node: guest}»",
    "resource-rule.meta": a("«rules: [{meta: {release: fence}}]»"),
    "operation.on-fail": a("operations: {monitor: {«on-fail: restart-container»}}"),
    "set.symmetrical": colocation("sets: [{members: [a, b], «symmetrical: false»}]"),
    "set.ordering": order("sets: [{members: [a, b], «ordering: listed»}]"),
    "set.action": location("sets: [{members: [a], «action: start»}], prefers: n1"),
    "set.score": constraint("ticket", "ticket: t, sets: [{members: [a], «score: 5»}]"),
    "bundle.place": "bundles: {w: {image: i, resource: a, «place: 1»}}",
    "bundle.params": "bundles: {w: {image: i, «params: {v: x}»}}",
    "bundle.container": "bundles: {w: {image: i, container: {«command: x»}}}",
    "bundle.network": "bundles: {w: {image: i, network: {«host-interface: e»}}}",
    "bundle.ports": "bundles: {w: {image: i, ports: [«{internal-port: 1}»]}}",
    "port.port": "bundles: {w: {image: i, ports: [{range: 1-2, «port: 1»}]}}",
    "bundle.storage": "bundles: {w: {image: i, storage: [«{source-dir: /a}»]}}",
    "storage.source-dir-root": "bundles: {w: {image: i, storage: [{source-dir: /a, target-dir: /b, «source-dir-root: /c»}]}}",
}

RESOLVED = "cluster/operations/test_resolved_operations.py::"
SYNCHRONOUS = "cluster/databases/test_synchronous_replicas.py::"
ELSEWHERE = {
    RESOLVED + "test_inherited_parameter_reaches_the_agent_with_one_start": """
        group.params clone.params resource.rules resource-rule.when
        resource-rule.params operation.rules operation-rule.when operation-rule.params
    """,
    RESOLVED + "test_agent_and_stop_plan_get_the_resolved_timeout": """
        root.operation-defaults operation-defaults.meta operation-defaults.rules
        operation.meta operation-rule.meta condition.operation operation-test.name
    """,
    "cluster/operations/test_action_limit.py::test_concurrent_starts_on_two_cores": """
        properties.node-action-limit
    """,
    "cluster/configuration/test_unique_clones.py::test_instances_have_numbers": """
        clone.max-per-node clone.notify
    """,
    "cluster/configuration/test_unique_clones.py::test_named_instances_wait": """
        clone.globally-unique
    """,
    "cluster/recovery/test_failure_recovery.py::test_final_start_failure": """
        properties.failure-retry
    """,
    SYNCHRONOUS + "test_as_many_servers_may_be_missing": """
        clone.synchronous-replicas
    """,
    "cluster/databases/test_rejoin.py::test_diverged_replica_is_stopped": """
        clone.rejoin-command clone.rejoin-if clone.rejoin-timeout
    """,
    "cluster/fencing/test_virtual_watchdog.py::test_failover_relies": """
        properties.trust-vm-watchdog
    """,
    "cluster/fencing/test_self_reset.py::test_guard_gets_a_reset_rule": """
        properties.self-reset
    """,
    "unit/config/test_location_checks.py::test_unset_attribute": "location.check",
    "cluster/two_nodes/test_tiebreaker.py::test_configured_agent": """
        properties.tiebreaker properties.tiebreaker-agent
    """,
    "cluster/load_balancers/test_placement.py::test_address_runs": """
        root.load-balancers
    """,
    "unit/api/test_lbaas.py::test_addresses_are_allotted": "root.load-balancer-api",
    "unit/state/test_enrolment.py::test_name_declared_as_remote": "node.kind",
    "cluster/leases/test_no_quorum_policy.py::test_freeze_keeps": """
        properties.no-quorum-policy
    """,
    "cluster/two_nodes/test_takeover_by_fencing.py::test_priority_delay_decides": """
        properties.priority-fencing-delay
    """,
    "unit/cli/test_cluster_commands.py::test_shutdown_lock_holds": """
        properties.shutdown-lock
    """,
    "lab/test_fencing.py::test_failed_stop_is_fenced_by_the_second_level": """
        root.fencing-levels fencing-level.level fencing-level.devices
    """,
}
"""Keys by the test of their effect; the start of its name is enough."""

LABELS = """
    location.name colocation.name order.name ticket.name set.name node.number
    properties.tolerant
"""
"""Keys that only name something, or only affect validation."""

HAPROXY_SHAPES = tuple(each.name for each in LOAD_BALANCER_SHAPES)
"""Their keys take effect inside HAProxy; the renderer and lab tests cover them."""


def variants(text):
    """Return the configuration with and without the marked setting."""
    return complete(re.sub("[«»]", "", text)), complete(re.sub("«.*?»", "", text))


@cache
def observed(text, observe):
    return observe(running(text), text)


def test_every_key_of_the_schema_is_accounted_for():
    rows = [*(each[0] for each in EFFECTS), *WARNINGS, *ELSEWHERE.values()]
    covered = set(" ".join([*rows, LABELS]).split())
    keys = {
        f"{name}.{field.key}"
        for name, shape in SHAPES.items()
        for field in shape.fields
        if name not in HAPROXY_SHAPES
    }

    assert covered == keys
    for file, _, name in (each.partition("::") for each in ELSEWHERE):
        assert f"def {name}" in (TESTS / file).read_text()


@pytest.mark.long
@pytest.mark.parametrize(
    ("text", "observe", "expected"),
    [pytest.param(*row, id=keys.split()[-1]) for keys, *row in EFFECTS],
)
def test_setting_changes_what_the_cluster_does(text, observe, expected):
    with_it, without = variants(text)

    assert observed(with_it, observe) == expected
    assert observed(without, observe) != expected


@pytest.mark.parametrize("key", WARNINGS)
def test_setting_without_an_effect_gets_a_warning(key):
    def warnings(text):
        found = warn_unsupported(load(text, file="f", metadata=None), text, "f")
        assert found.configuration is not None, found.diagnostics
        return found.diagnostics

    with_it, without = variants(WARNINGS[key])

    (warning,) = warnings(with_it)
    assert warning.span.line == 1
    assert warnings(without) == ()


@pytest.mark.parametrize(
    "text",
    [
        properties("startup-probes: false"),
        location("resource: a, node: n3, score: -inf, discovery: never"),
        location("resource: a, node: n1, score: 1, discovery: exclusive"),
    ],
)
def test_exclusive_resource_starts_although_probes_are_switched_off(text):
    assert placed(running(complete(text)), text) == "a@n1 b@n2"


def test_port_entry_without_a_port_is_not_published():
    text = complete(bundle("ports: [{internal-port: 1}, {port: 80}]"))

    assert started("publish", running(text), text) == "80:80"
