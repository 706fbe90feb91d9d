"""No secret reaches role `read`, the journal, a report or another local user."""

import json
import tarfile
from functools import partial

import pytest

from clusterd.api.access_file import parse_access_file
from clusterd.api.client import ApiError
from clusterd.api.handlers import METHODS
from clusterd.api.tls_client import TlsClient
from clusterd.model.user import Role
from tests.process.local_daemon import ROOT, machines
from tests.process.remote_cluster import request

pytestmark = pytest.mark.process

MARKER = "CANARY"
"""Every word of every secret contains it, so a partly masked value is found too."""
AGENT = """\
case "$1" in
meta-data) cat <<'XML'
<resource-agent name="Talker"><version>1</version><parameters>
<parameter name="pin" private="1"><content type="string"/></parameter>
<parameter name="password"><content type="string"/></parameter>
<parameter name="phrase" private="1"><content type="string"/></parameter>
<parameter name="url"><content type="string"/></parameter>
<parameter name="colour"><content type="string"/></parameter>
</parameters><actions><action name="start" timeout="20s"/>
<action name="stop" timeout="20s"/><action name="monitor" timeout="20s"/>
</actions></resource-agent>
XML
;;
start)
  env | grep -v CRM_meta | grep -A2 ^OCF_RESKEY_ >&2
  echo "ocf-exit-reason:refused $OCF_RESKEY_pin and $OCF_RESKEY_password" Unknowable >&2
  exit 1;;
monitor) exit 7;;
esac"""
CONFIGURATION = """\
cluster:
  name: demo
  # The tests read the exit reasons in the status, which has none during a retry.
  properties: {failure-retry: false}
resources:
  power:
    agent: fence:fence_switch
    params:
      {switch: /nonexistent, mode: failing, password: CANARYfence@, pcmk_host_list: n1}
  db:
    agent: clusterd:Galera
    params: {members: n1=127.0.0.1, check_password: CANARYgalera@}
    meta: {target-role: stopped}
  queue:
    agent: clusterd:RabbitMQ
    params: {members: n1=localhost, cookie: CANARYcookie@}
    meta: {target-role: stopped}
  talker:
    agent: test:Talker
    params:
      # before: CANARYcomment
      colour: green
      pin: CANARYflag@
      password: "CANARYone@ CANARYtwo@, \\"CANARYthree@\\""
      url: mysql://shop:CANARYurl@@db/shop
      phrase: |
        CANARYblock@
        CANARYline@ CANARYend@
  pager:
    agent: clusterd:Alert
    params: {url: "http://127.0.0.1:9/T01/CANARYwebhook@", events: self-reset}
    meta: {target-role: stopped}
  cache:
    agent: clusterd:Process
    params:
      command: >-
        sh -c 'echo "$*"; exit 1' sh --requirepass CANARYoption@ -pCANARYshort@
        -u monitor:CANARYlogin@ -H 'Authorization: Bearer CANARYbearer@'
  quiet:
    agent: test:Quiet
    params: {pin: CANARYquiet@}
"""
QUIET = (
    AGENT.partition("start)")[0]
    + """\
start) touch "$0.on";;
stop) rm -f "$0.on";;
monitor) test -e "$0.on" || exit 7;;
esac"""
)


def configuration(version):
    return CONFIGURATION.replace("@@", "@%").replace("@", version).replace("%", "@")


def has_failed_starts(node, count):
    return all(
        node.log.count(f"failed: start of {name} failed") >= count
        for name in ("power", "talker", "cache")
    )


@pytest.fixture(scope="module")
def node():
    """Run a node with two versions of every secret and an agent that prints them."""
    with machines("n1") as (node,):
        node.agent("Talker", AGENT)
        node.agent("Quiet", QUIET)
        (node.agents / "fence").symlink_to(ROOT / "tests/process/fence_agents")
        node.bootstrap()
        for count, version in enumerate(("old", "new"), 1):
            done = node.apply(configuration(version))
            assert done.returncode == 0, done.stdout + done.stderr
            node.wait("the failed starts", partial(has_failed_starts, node, count))
        node.wait("a failed fencing", lambda: "fencing-failed" in node.log)
        node.wait("a start", lambda: node.resource("quiet")["state"] == "started")
        yield node


@pytest.fixture(scope="module")
def reader(node):
    file = node.directory / "reader.access"
    file.write_text(node.must("user", "create", "eve", "--role", "read").stdout)
    return TlsClient(parse_access_file(file.read_text()), file)


def ask(client, method, arguments):
    """Return the events and the answer or error of one request, as text."""
    events = []
    try:
        if METHODS[method].is_streaming:
            with client.stream(method, arguments, 5.0) as stream:
                events.extend(stream)
                events.append(stream.result)
        else:
            events.append(client.request(method, arguments, 10.0))
    except ApiError as error:
        events.append(repr(error.fault))
    return json.dumps(events)


def test_no_method_shows_a_secret_to_role_read(reader):
    guess = configuration("x").replace(MARKER, "guess")
    variants = [
        {},
        {"resource": "talker", "node": "n1", "since": 0},
        {"version": 1},
        {"text": guess, "with_configuration": True},
        {"text": "cluster: {name: demo}"},
    ]
    methods = [m.name for m in METHODS.values() if m.role is Role.READ]

    answers = {m: "".join(ask(reader, m, each) for each in variants) for m in methods}

    assert [method for method in methods if MARKER in answers[method]] == []
    assert "password ***" in answers["fencing"]
    assert "refused *** and ***" in answers["status"]
    assert "params.pin" in answers["config-diff"]


@pytest.mark.parametrize("name", ["quiet", "renamed"])
def test_diff_cannot_confirm_a_guess(reader, name):
    right, wrong = (
        reader.request("config-diff", {"text": text.replace("quiet:", f"{name}:")}, 10)
        for text in (configuration("new"), configuration("bad"))
    )

    assert right == wrong
    assert right["ok"]
    assert "pin" in right["not_compared"]


def test_diff_hides_values_only_from_role_read(node, reader):
    text = configuration("new").replace("green", "blue")

    changes = reader.request("config-diff", {"text": text}, 10.0)["changes"]

    assert [(each["field"], each["before"], each["after"]) for each in changes] == [
        ("params.colour", "***", "*** (changed)")
    ]
    assert "CANARYflagold" in node.ctl("config", "diff", "--version", "1").stdout


def test_journal_has_no_secret(node):
    assert "refused" in node.log
    assert MARKER not in node.log


@pytest.mark.parametrize("options", [[], ["--sanitize"]])
def test_report_has_no_secret(node, tmp_path, options):
    target = tmp_path / "report.tar.gz"

    node.must("report", str(target), *options)

    with tarfile.open(target) as archive:
        files = {
            each.name.partition("/")[2]: archive.extractfile(each).read().decode()
            for each in archive
        }
    assert [name for name, text in files.items() if MARKER in text] == []
    assert "Unknowable" in node.log
    assert [name for name, text in files.items() if "Unknowable" in text] == []
    assert "target-role: stopped" in json.loads(files["config-show.json"])["text"]
    assert len(json.loads(files["state.json"])["versions"]) == 2
    assert target.stat().st_mode & 0o077 == 0


def test_state_files_are_private(node):
    files = [path for path in node.data.rglob("*") if path.is_file()]
    readable = [path for path in files if path.stat().st_mode & 0o077]

    assert node.data / "log.db-wal" in files
    assert [
        path.name
        for path in readable
        if path.parent.name != "tools" and b"BEGIN CERTIFICATE" not in path.read_bytes()
    ] == []


def test_setting_a_secret_says_whether_it_replaces_another_value(node):
    answers = [
        request(node, "secret-set", {"name": "db", "value": each})
        for each in ("one", "one", "two")
    ]

    assert [each.get("replaced", False) for each in answers] == [False, False, True]


def test_node_that_leaves_keeps_only_the_secrets_that_no_other_has():
    with machines("n1", "n2") as (first, second):
        first.bootstrap()
        assert second.join(first.token()).returncode == 0
        second.must("wait", "n2", "--for", "online")
        request(first, "secret-set", {"name": "shared", "value": MARKER})
        secrets = second.directory / "secrets"
        second.wait("the secret", (secrets / "shared").exists)
        (secrets / "own").touch(0o600)

        left = second.must("cluster", "leave", "--yes")

        assert [e.name for e in secrets.rglob("*") if e.is_file()] == ["own"]
        assert "retire this host: own" in left.stderr
        assert (first.directory / "secrets/shared").read_text() == MARKER


def test_diagnostics_of_a_stored_version_quote_nothing(node, reader):
    original = (node.agents / "test/Quiet").read_text()
    node.agent("Quiet", QUIET.replace('name="pin"', 'name="other"'))
    try:
        answer = ask(reader, "config-diff", {"version": 1})
    finally:
        (node.agents / "test/Quiet").write_text(original)

    assert "C151" in answer
    assert MARKER not in answer
