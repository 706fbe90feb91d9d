"""A release writes a data directory, and the current code continues with it.

No data directory is stored, because it holds private keys. Each release writes what
its log format can store.
"""

import json
import sqlite3
from contextlib import closing

import pytest

from scripts.lab.waiting import wait_until
from tests.compat.one_node import TIMEOUT, booted, current
from tests.compat.release import LATEST, differences, each_release, released_programs

pytestmark = [pytest.mark.lab, pytest.mark.light, pytest.mark.variation]

SECRET = "not-a-real-secret"  # noqa: S105
CONFIGURATION = """\
# This comment is part of the data.
cluster: {name: one}
nodes:
  n1: {attributes: {disk: fast}}
resources:
  first: {agent: clusterd:Dummy}
  second: {agent: clusterd:Dummy}
  banned: {agent: clusterd:Dummy}
  ticketed: {agent: clusterd:Dummy}
  untouched: {agent: clusterd:Dummy}
  db: {agent: clusterd:Stateful}
  hidden: {agent: clusterd:Dummy, params: {state: "secret:place"}}
groups:
  pair: {members: [first, second]}
clones:
  db-clone: {resource: db, promotable: true}
constraints:
  location:
    - {resource: pair, prefers: n1}
  colocation:
    - {resource: ticketed, with: pair}
  ticket:
    - {ticket: site, resource: ticketed}
"""
ADDITIONS = {
    2: {
        "ticket: site, resource: ticketed}\n": """\
load-balancer-api:
  address-ranges: {default: 192.0.2.64/28}
load-balancers:
  web:
    address: 192.0.2.10
    listeners:
      http: {port: 80, members: [192.0.2.21:8080], check: false, persistence: cookie}
""",
    },
    3: {
        "cluster: {name: one": ", properties: {trust-vm-watchdog: true}",
        "persistence: cookie}\n": """\
      edge:
        port: 82
        trusted-proxies: [198.51.100.0/24]
        accept-proxy-protocol: true
        routes: [{path: /shop, redirect: https, redirect-status: 301}]
        members: [192.0.2.22:8080]
        proxy-protocol: v1
        check: false
""",
    },
    4: {
        "trust-vm-watchdog: true": ", tiebreaker: /run/tiebreaker"
        ", tiebreaker-agent: 'site:Store'",
        "\nresources:\n": """\
  eager: {agent: clusterd:Dummy, meta: {on-doubt: start}}
  ready: {agent: clusterd:Check, params: {command: test -d /run}}
  hook: {agent: clusterd:Script, params: {start_command: test -d /run}}
  worker: {agent: clusterd:Process, params: {command: sleep infinity}}
  ledger: {agent: clusterd:Stateful}
""",
        "\nclones:\n": """\
  ready-clone: {resource: ready}
  ledger-clone:
    resource: ledger
    promotable: true
    synchronous-replicas: 1
    rejoin-if: exit 1
    rejoin-command: echo repaired
    rejoin-timeout: 7min
""",
        "\n  location:\n": "    - {resource: hook, check: ready}\n",
        "\nload-balancer-api:\n": """\
  member-networks: [198.51.100.0/24]
  shared-networks: [198.51.100.128/25]
  max-connections: 1234
""",
    },
    5: {
        "trust-vm-watchdog: true": ", self-reset: false",
        "\nresources:\n": """\
  address: {agent: clusterd:VIP, params: {ip: 192.0.2.11/24}}
  recorded: {agent: clusterd:Stateful}
  stubborn:
    agent: clusterd:Dummy
    params: {state: /run/stubborn, fail_stop: "1"}
    operations: {stop: {on-fail: block}}
  mail:
    agent: clusterd:Alert
    params:
      mail_to: ops@example.org
      mail_from: one@example.org
      smtp_server: "127.0.0.1:2525"
    meta: {target-role: stopped}
""",
        "\nclones:\n": "  recorded-clone: {resource: recorded, promotable: true}\n",
    },
    6: {
        "\nresources:\n": """\
  held: {agent: clusterd:Dummy}
  route: {agent: clusterd:Route, params: {routes: blackhole 203.0.113.0/24}}
""",
        "        proxy-protocol: v1\n": "        algorithm: source-ip-port\n",
    },
}
"""For each log format, what it adds to the configuration, and after which text."""
BEFORE_THE_SNAPSHOT = (
    "config apply site.yaml -m begun --yes --wait=2min",
    "resource update first delay_stop=1s -m slower --yes",
    "resource ban banned n1 -m never --yes",
    "ticket grant site --yes",
    "node attr set n1 rack a4 --yes",
    "user create mallory --role admin",
)
AFTER_THE_SNAPSHOT = (
    "resource create later clusterd:Dummy -m later --yes",
    "resource pin later n1 --for 24h -m stay --yes",
    "ticket grant other --yes",
    "node attr set n1 room 7 --yes",
    "user create bob --role read",
    "user remove mallory",
    "maintenance on --resource untouched -m cable --yes --wait=2min",
)
CAUSE_A_SNAPSHOT = """
from concurrent.futures import ThreadPoolExecutor
from clusterd.client import Cluster
fill = {"name": "fill", "kind": "private", "agent": "db"}  # These make no history.
def commit(number):
    Cluster(timeout=60).ask("attribute-set", {**fill, "value": str(number)})
with ThreadPoolExecutor(8) as pool:  # Concurrent entries share a write and a plan.
    list(pool.map(commit, range(1000)))
"""
CREATE_API_OBJECTS = """
from clusterd.client import Cluster
ask = Cluster(timeout=60).ask
body = {"name": "shop", "vip_address": "192.0.2.70", "tags": ["kept"]}
balancer = ask("lbaas-create", {"kind": "loadbalancer", "body": body})["object"]["id"]
body = {"loadbalancer_id": balancer, "protocol": "HTTP", "protocol_port": 81}
ask("lbaas-create", {"kind": "listener", "body": body})
"""
LIST_API_OBJECTS = """
import json
from clusterd.client import Cluster
ask = Cluster(timeout=60).ask
fields = ("id", "name", "tags", "vip_address", "protocol_port", "created_at")
for kind in ("loadbalancer", "listener"):
    for each in ask("lbaas-list", {"kind": kind})["items"]:
        print(json.dumps([each.get(field) for field in fields]))
"""
REPLICATION_RECORD = {
    "primary": "n1",
    "synchronous": ["n2", "n3"],
    "copies": 2,
    "required": 0,
    "data": "a 1",
}
QUERIES = (
    *("config log", "config show", "config show --version 1", "config export"),
    *("ticket list", "user list"),
)


def configuration(log_format):
    text = CONFIGURATION
    for each in range(2, log_format + 1):
        for place, added in ADDITIONS[each].items():
            assert text.count(place) == 1, place
            text = text.replace(place, place + added)
    return text


def write(node, log_format):
    """Store some data of each kind in a snapshot, and some in the log after it."""
    home = node.home
    node.init()
    (home / "site.yaml").write_text(configuration(log_format))
    node.ctl("secret set place", stdin=str(home / SECRET))
    (home / "alice.access").write_text(node.ctl("user create alice --role operate"))
    for line in BEFORE_THE_SNAPSHOT:
        node.ctl(line)
    node.run("python", "-", stdin=CAUSE_A_SNAPSHOT)
    for line in AFTER_THE_SNAPSHOT:
        node.ctl(line)
    if log_format >= 2:
        (home / "shop.ini").write_text("workers = 4\n")
        node.ctl(f"file install shop.ini {home}/managed.ini --mode 640")
        node.run("python", "-", stdin=CREATE_API_OBJECTS)
        node.ctl("lb drain web 192.0.2.21:8080 -m disk --yes")
    if log_format >= 3:
        for value in ("first", "second"):
            node.ctl("secret set rotated", stdin=value)
    if log_format >= 4:
        node.ctl("wait --wait 2min")
        node.ctl("resource restart worker --yes --wait=2min")
        node.ctl("resource create brief clusterd:Dummy --yes --wait=2min")
        node.ctl("resource delete brief --yes --wait=2min")
        node.ctl("secret set dropped", stdin="gone")
        node.ctl("secret delete dropped")
    if log_format >= 5:
        write_format_5(node)
    if log_format >= 6:
        node.ctl("resource stop held -m paused --yes --wait=2min")
    node.ctl("wait --wait 2min")


def write_format_5(node):
    """Store a repair and its alert, an overridden stop, and a replication record."""
    (node.home / "alerts").touch()
    receiver = f"""command=sh -c 'echo \\"$(cat)\\" >> {node.home}/alerts'"""
    pager = f'pager clusterd:Alert "{receiver}" events=repaired'
    node.ctl(f"resource create {pager} --yes --wait=2min")
    node.run_host_program("ip", "address", "del", "192.0.2.11/24", "dev", "eth0")
    wait_until("the alert of the repair", lambda: alerted(node), timeout=TIMEOUT)

    node.ctl("resource stop stubborn --yes")
    wait_until(
        "the failed stop",
        lambda: "stubborn" in str(node.json("status")["problems"]),
        timeout=TIMEOUT,
    )
    node.run_host_program("rm", "/run/stubborn")
    node.ctl("cleanup stubborn --node n1 --override failed-stop --yes --wait=2min")

    record = {"resource": "recorded-clone", "revision": 0, **REPLICATION_RECORD}
    node.ask("replication-set", **record)


def alerted(node):
    """Return the log index of each alert that the receiver has got."""
    lines = (node.home / "alerts").read_text().split("\n")[:-1]
    return [json.loads(each)["index"] for each in lines]


def read(node, log_format):
    """Return what an operator expects to find again."""
    if log_format >= 4:
        node.await_started("hook")  # It waits for the result of the check.
    if log_format >= 5:
        node.await_started("pager")
    found = {line: node.json(line) for line in QUERIES}
    status, attributes = node.json("status"), node.json("node attr list")["items"]
    found["holds"] = status["holds"]
    found["resources"] = {
        e["name"]: e["state"] for e in status["resources"] if e["name"] != "untouched"
    }
    found["attributes"] = {e["name"]: e for e in attributes if e["kind"] == "permanent"}
    for line in node.ctl("events --since-index 0 -o json").splitlines():
        event = json.loads(line)["event"]
        found.setdefault(f"history {event['index']}", []).append(event)
    if log_format >= 2:
        found |= read_backed_up(node, node.home)
    if log_format >= 3:
        found["secret"] = (node.home / "secrets/rotated").read_text()
    if log_format >= 4:
        found["secret list"] = node.json("secret list")
    if log_format >= 5:
        record = node.ask("replication", resource="recorded-clone")
        found["record"] = {k: record[k] for k in ("revision", *REPLICATION_RECORD)}
        found["alerts"] = alerted(node)  # Without its position, it would repeat them.
    return found


def read_backed_up(node, home):
    """Return the data that a backup holds too."""
    objects = node.run("python", "-", stdin=LIST_API_OBJECTS)
    return {
        "configuration": node.ctl("config show"),
        "file": node.ctl(f"file get {home}/managed.ini"),
        "API objects": sorted(objects.splitlines()),
    }


def await_resources(node):
    """Wait until the resources run again; the secret names the file of one."""
    file = node.home / SECRET
    wait_until("the resource with the secret", file.exists, timeout=TIMEOUT)
    node.ctl("wait --wait 2min")


@each_release(earlier=pytest.mark.long)
def test_data_directory_and_backup_of_the_release_open(release, tmp_path_factory):
    programs = released_programs(release)
    home = tmp_path_factory.mktemp("home")
    (home / "passphrase").write_text("not-a-real-passphrase\n")
    backup = f"{home}/one.backup --passphrase-file {home}/passphrase"
    has_backups = release.format >= 2
    with booted(programs, home) as node:
        write(node, release.format)
        if has_backups:
            node.ctl(f"cluster backup {backup}")
            backed_up = read_backed_up(node, home)
        before = read(node, release.format)
    with closing(sqlite3.connect(f"file:{home}/data/log.db?mode=ro", uri=True)) as log:
        assert log.execute("SELECT id FROM snapshot WHERE id >= 1000").fetchall()

    (home / SECRET).unlink()
    with current(home) as node:
        await_resources(node)
        assert differences(before, read(node, release.format)) == []
        node.ctl("resource create newest clusterd:Dummy --yes --wait=2min")
        node.ctl("context add alice.access")
        assert node.json("user whoami")["name"] == "alice"
        node.ctl("context use --none")

    if release is LATEST:  # Until `finalize`, a node can go back.
        (home / SECRET).unlink()
        with booted(programs, home) as node:
            await_resources(node)
            node.await_started("newest")

    if has_backups:
        with current(tmp_path_factory.mktemp("fresh")) as node:
            node.init()
            node.ctl(f"cluster restore {backup} --yes")
            assert differences(backed_up, read_backed_up(node, home)) == []
