"""Planted passwords: after ordinary use of the package, none is where it must not be.

Every place that can hold a password has its own marker. The programs print their
arguments and files when they fail, as real ones do.
"""

import io
import json
import re
import shlex
import subprocess
import tarfile
from contextlib import suppress
from dataclasses import dataclass, field

import pytest

from clusterd.api.handlers import METHODS
from clusterd.model.user import Role
from scripts.lab.cluster import BIN
from scripts.lab.waiting import wait_until
from tests.lab.debian import can_install_packages, clusterd_package
from tests.lab.howto.ansible_site import COLLECTION
from tests.lab.howto.debian_cluster import debian_hosts, form_cluster, use_package
from tests.lab.howto.page import TIMEOUT, shell

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long,
    pytest.mark.skipif(not can_install_packages(), reason="needs systemd and apt"),
]

MARKER = "PLANTED"
PREPARATION = """
mkdir /etc/shop
install -m 640 -g daemon /dev/null /etc/shop/shop.ini
echo 'password = PLANTEDlocal' >/etc/shop/shop.ini
echo 'token = PLANTEDexposed' >/etc/shop/open.ini
echo 'token = PLANTEDremoved' >/etc/shop/gone.ini
cat >/usr/local/bin/quote <<'END'
#!/bin/sh
echo "line 3: requirepass QUOTEDoutput"
exit 1
END
chmod 755 /usr/local/bin/quote
cat >/usr/local/bin/complain <<'END'
#!/bin/sh
echo "refused: $* $LOGIN" >&2
exit 1
END
chmod 755 /usr/local/bin/complain
"""
AGENT = """\
#!/bin/sh
case "$1" in
meta-data) cat <<'XML'
<resource-agent name="Talker" version="1"><version>1.1</version><parameters>
<parameter name="pin" private="1"><content type="string"/></parameter>
<parameter name="login"><content type="string"/></parameter>
<parameter name="dsn"><content type="string"/></parameter>
</parameters><actions><action name="start" timeout="20s"/>
<action name="stop" timeout="20s"/><action name="monitor" timeout="20s"/>
</actions></resource-agent>
XML
;;
start)
  echo "ocf-exit-reason:refused $OCF_RESKEY_pin $OCF_RESKEY_login $OCF_RESKEY_dsn" >&2
  exit 1;;
monitor) exit 7;;
esac
"""
SECRETS = {
    "pin": "PLANTEDsecret",
    "line": "complain --login PLANTEDsecretcommand",
    "variables": "MODE=test LOGIN=PLANTEDsecretvariable",
    "hook": "http://127.0.0.1:9/hooks/PLANTEDsecreturl",
    "running": "sh -c 'sleep 9999; :' PLANTEDsecretprocess",
}
CONFIGURATION = """\
cluster:
  properties: {failure-retry: false}
resources:
  # before: PLANTEDcomment
  inbox:
    agent: clusterd:Alert
    params: {command: "sh -c 'cat >>/srv/alerts; env >>/srv/alerts' PLANTEDalert"}
  pager:
    agent: clusterd:Alert
    params: {url: "http://bot:PLANTEDbasic@127.0.0.1:9/services/T01/PLANTEDwebhook"}
  hook: {agent: clusterd:Alert, params: {url: "secret:hook"}}
  cache:
    agent: clusterd:Process
    params:
      command: sh -c 'sleep 9999; :' --requirepass PLANTEDrunning
      environment: LOGIN=PLANTEDenvironment
  quiet: {agent: clusterd:Process, params: {command: "secret:running"}}
  failing:
    agent: clusterd:Process
    params:
      command: complain --requirepass PLANTEDoption PLANTEDargument
      environment: MODE=test LOGIN=PLANTEDvariable
  hidden:
    agent: clusterd:Process
    params: {command: "secret:line", environment: "secret:variables"}
  shop:
    agent: clusterd:Process
    params: {command: "sh -c 'echo bad line; cat /etc/shop/shop.ini; exit 1'"}
  quoting: {agent: clusterd:Process, params: {command: quote}}
  assigning:
    agent: clusterd:Process
    params: {command: PGPASSWORD=PLANTEDassigned psql}
  job:
    agent: clusterd:Script
    params: {start_command: complain -a PLANTEDscript, stop_command: "true"}
  api:
    agent: clusterd:ApiService
    params:
      command: python3 -m http.server 8081 --bind 127.0.0.1 --directory /etc/shop/none
      url_ready: http://127.0.0.1:8081/PLANTEDpath?k=PLANTEDquery
      headers: "X-Login: PLANTEDheader"
    operations: {monitor: {interval: 2s}}
  talker:
    agent: acme:Talker
    params: {pin: "secret:pin", login: PLANTEDunflagged, dsn: "db://shop:PLANTEDdsn@db"}
  dbcheck:
    agent: clusterd:Check
    params: {command: "sh -c 'complain -umonitor -pPLANTEDmysql ping'"}
  apicheck:
    agent: clusterd:Check
    params:
      command: "complain -u bot:PLANTEDcurl -H 'Authorization: Bearer PLANTEDbearer'"
  state: {agent: clusterd:Stateful}
clones:
  dbchecks: {resource: dbcheck}
  apichecks: {resource: apicheck}
  states: {resource: state, promotable: true, rejoin-command: complain PLANTEDrejoin}
load-balancers:
  web:
    address: 203.0.113.10
    listeners:
      http:
        port: 80
        members: [127.0.0.1:9]
        check: {path: "/health?k=PLANTEDcheck"}
        haproxy: {backend: ["stats auth admin:PLANTEDraw"]}
        routes:
          - {header: "X-Login: PLANTEDroute", redirect: "https://x.test/PLANTEDredirect"}
"""
MISTAKES = (
    ("pin: ", "pim: PLANTEDunknown, pin: "),
    ("url_ready: http:", "url_ready: htp:"),
    ('url: "http://bot', 'url: "htp://bot'),
    ("stats auth", "stats oath"),
    ('"/health?k', '"health ?k'),
    ('redirect: "https://', 'redirect: "ht ps://'),
    ("-pPLANTEDmysql ping'", "-pPLANTEDmysql ping"),
    ('PLANTEDdsn@db"}', "PLANTEDdsn@db}"),
)
CIB = """\
<cib><configuration><crm_config/><nodes/><resources>
<primitive id="ipmi" class="stonith" type="fence_ipmilan"><instance_attributes id="a">
<nvpair id="b" name="password" value="PLANTEDimported"/></instance_attributes>
</primitive></resources><constraints/></configuration></cib>
"""
FAILING = ("failing", "hidden", "shop", "job", "talker", "api", "dbcheck", "apicheck")
FAILURES = (
    *("refused: --requirepass", "refused: -a", "refused: -umonitor", "refused: ***"),
    *("refused ***", "Bearer", "bad line", "HTTP 404", "delivery failed"),
    "QUOTEDoutput",
)
COMMANDS = (
    *("status", "status --check", "cluster health", "history", "metrics", "lb list"),
    *("lb show web", "lb render web", "lb export web", "config log", "config show"),
    *("config diff --version 1", "config export", "file list", "secret list"),
    *("file show /etc/shop/shop.ini", "file get /etc/shop/shop.ini", "node show n1"),
    *("resource show talker", "resource show failing", "explain failing", "simulate"),
)
PAGES = (
    *("/", "/nodes/n1", "/resources", "/incidents", "/load-balancers/web"),
    *("/configuration", "/configuration/1", "/configuration/2", "/resources/states"),
    *(f"/resources/{each}" for each in FAILING),
)
ASK_EVERY_METHOD = """
import json, sys
from pathlib import Path
from clusterd.api.access_file import parse_access_file
from clusterd.api.client import ApiError
from clusterd.api.tls_client import TlsClient
file = Path("eve.access")
client = TlsClient(parse_access_file(file.read_text()), file)
for method, is_streaming, arguments in json.loads(Path("requests").read_text()):
    try:
        if is_streaming:
            with client.stream(method, arguments, 30.0) as stream:
                print(method, list(stream), stream.result)
        else:
            print(method, client.request(method, arguments, 30.0))
    except ApiError as error:
        print(method, error.fault)
"""
READABLE_FILES = f"""
setpriv --reuid=nobody --regid=nogroup --clear-groups \\
  find /etc /run /srv /root /tmp /var /dev/shm -type f -newer /lab/install -readable \\
  -exec grep -aoH '{MARKER}[a-z]*' {{}} + 2>/dev/null || true
"""


@dataclass
class Site:
    hosts: object
    ansible: str = ""
    missing_failures: list = field(default_factory=list)

    @property
    def n1(self):
        return self.hosts.hosts["n1"]

    def run(self, script):
        return shell(self.n1, script)

    def put(self, name, text):
        self.run(f"umask 077; printf %s {shlex.quote(text)} >{name}")


def version(word):
    return CONFIGURATION.replace(MARKER, MARKER + word)


def markers(text):
    """Return the lines that have a marker, cut to its surroundings."""
    return sorted(set(re.findall(rf".{{0,80}}{MARKER}\w*", text)))


def play(site, directory, texts):
    """Apply each text with the Ansible module, and keep all that Ansible prints."""
    (directory / "ansible_collections/clusterd").mkdir(parents=True)
    (directory / "ansible_collections/clusterd/ha").symlink_to(COLLECTION)
    program = directory / "clusterctl"
    enter = shlex.join(site.n1.nsenter_command())
    program.write_text(f'#!/bin/sh\nexec {enter} /usr/bin/clusterctl "$@"\n')
    program.chmod(0o755)
    tasks = []
    for number, (text, is_check) in enumerate(texts):
        (file := directory / f"{number}.yaml").write_text(text)
        module = {"src": str(file), "clusterctl": str(program)}
        options = {"ignore_errors": True, "check_mode": is_check}
        tasks.append({"clusterd.ha.clusterd_config": module, **options})
    tasks.append({"clusterd.ha.clusterd_info": {"clusterctl": str(program)}})
    playbook = [{"hosts": "localhost", "gather_facts": False, "tasks": tasks}]
    (directory / "play.yaml").write_text(json.dumps(playbook))
    done = subprocess.run(
        [BIN / "ansible-playbook", "-vvv", "--diff", directory / "play.yaml"],
        env={
            "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
            "HOME": str(directory),
            "LC_ALL": "C.UTF-8",
            "ANSIBLE_COLLECTIONS_PATH": str(directory),
        },
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=3 * TIMEOUT,
        check=False,
    )
    site.ansible = done.stdout + done.stderr


def await_failures(site):
    missing = [*FAILURES]

    def have_failed():
        journal = "".join(site.hosts.on_all("journalctl -u clusterd"))
        shown = journal + site.run("clusterctl status -o json || true")
        missing[:] = [each for each in missing if each not in shown]
        return not missing

    with suppress(AssertionError):  # One test reports it, and the others still search.
        wait_until("all failures are reported", have_failed, timeout=60, interval=3)
    site.missing_failures = missing


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    package = clusterd_package(tmp_path_factory.mktemp("package"))
    directory = tmp_path_factory.mktemp("site")
    with debian_hosts(directory, prepare=lambda e: use_package(e, package)) as hosts:
        form_cluster(hosts)
        site = Site(hosts)
        hosts.on_all(PREPARATION)
        site.put("Talker", AGENT)
        site.put("cib.xml", CIB)
        for name, value in SECRETS.items():
            site.run(f"echo {shlex.quote(value)} | clusterctl secret set {name}")
        site.run("""
            umask 022
            clusterctl agent install Talker --name acme:Talker --no-lint
            for each in first second; do
              echo "password = PLANTED$each" >shop.ini
              clusterctl file install shop.ini /etc/shop/shop.ini
            done
            rm shop.ini
            clusterctl file install /etc/shop/open.ini
            clusterctl file install /etc/shop/open.ini --mode 600
            clusterctl file rollback /etc/shop/open.ini
            clusterctl file install /etc/shop/gone.ini --mode 600
            clusterctl file remove /etc/shop/gone.ini --yes
            clusterctl file rollback /etc/shop/shop.ini
            clusterctl config import cib.xml --out imported.yaml || true
            clusterctl config import cib.xml >redirected.yaml || true
            grep -q PLANTED imported.yaml && grep -q PLANTED redirected.yaml
        """)
        texts = [(version("old"), False), (version("new"), False)]
        texts += [(CONFIGURATION.replace(*each), True) for each in MISTAKES]
        play(site, tmp_path_factory.mktemp("ansible"), texts)
        assert "PLANTEDnew" in site.run("clusterctl config show"), site.ansible
        await_failures(site)
        site.put("passphrase", "correct horse")
        site.run("""
            umask 022
            clusterctl config show >shown.yaml
            clusterctl config export -o commands >recreate.sh
            clusterctl file get /etc/shop/shop.ini >got.ini
            clusterctl config draft new work
            clusterctl config draft use
            clusterctl cluster backup prod.backup --passphrase-file passphrase
            clusterctl alert test || true
            clusterctl user create eve --role read >eve.access
        """)
        yield site


def test_every_failure_has_been_reported(site):
    assert site.missing_failures == []


def test_role_read_sees_none_in_any_command(site):
    site.run(
        "clusterctl context add eve.access --name eve; clusterctl context use --none"
    )
    outputs = site.run(
        "\n".join(f"clusterctl --context eve {e} 2>&1 || true" for e in COMMANDS)
    )

    assert "refused" in outputs
    assert markers(outputs) == []


def test_role_read_sees_none_in_any_method(site):
    guess = CONFIGURATION.replace(MARKER, "GUESSED")
    variants = [
        {},
        {"since_index": 0},
        {"balancer": "web"},
        {"version": 1},
        {"version": 1, "to_version": 2},
        {"text": guess, "with_configuration": True},
        {"text": "resources: {}"},
        *({"resource": each} for each in FAILING),
        *({"kind": each} for each in ("healthmonitor", "l7policy", "rule")),
    ]
    requests = [
        (method.name, method.is_streaming, each)
        for method in METHODS.values()
        if method.role is Role.READ and method.name != "wait"
        for each in variants
        if each.keys() <= method.arguments.keys()
    ]
    site.put("requests", json.dumps(requests))
    site.put("ask.py", ASK_EVERY_METHOD)

    answers = site.run("$(sed -n '1s/^#!//p' /usr/bin/clusterctl) ask.py")

    assert "rejoin-command" in answers
    assert markers(answers) == []


def test_role_read_sees_none_over_http(site):
    token = re.search(r"cdt_\w+", site.run("clusterctl user token eve"))[0]
    get = f"curl -s --noproxy '*' -m 20 -H 'X-Auth-Token: {token}' localhost:7440"
    site.run(f"systemctl start clusterd-web; until {get}/readyz; do sleep 1; done")
    routes = json.loads(site.run(f"{get}/api/v1/openapi.json"))["paths"]
    paths = {
        re.sub(r"\{\w+\}", name, path)
        for path, methods in routes.items()
        if "get" in methods and not path.endswith("/stream")
        for name in ("talker", "web", "n1", "1")
    }

    pages = site.run("\n".join(f"{get}{each}" for each in PAGES))
    documents = site.run("\n".join(f"{get}{each}" for each in sorted(paths)))
    documents += site.run(f"{get}/api/v1/events/stream -m 3 || true")

    assert "refused" in pages
    assert "refused" in documents
    assert markers(pages + documents) == []


def test_ansible_prints_none(site):
    assert markers(site.ansible) == []
    assert "params.command *** → ***" in site.ansible


def test_no_alert_has_one(site):
    alerts = "".join(site.hosts.on_all("cat alerts || true"))

    assert "refused" in alerts
    assert markers(alerts) == []


@pytest.mark.parametrize("option", ["", "--sanitize"])
def test_no_report_has_one(site, option):
    site.run(f"""
        clusterctl node attr set n1 login PLANTEDattribute
        clusterctl report report{option}.tar.gz {option}
        clusterctl node attr unset n1 login
    """)
    packed = bytes.fromhex(site.run(f"od -An -v -tx1 report{option}.tar.gz"))

    with tarfile.open(fileobj=io.BytesIO(packed)) as archive:
        texts = {e.name: archive.extractfile(e).read().decode() for e in archive}
    journals = [text for name, text in texts.items() if "journalctl" in name]

    assert ["online" in each for each in journals] == [True] * 3
    assert {k: markers(text) for k, text in texts.items() if MARKER in text} == {}
    # No masking can know this one, so only a report leaves it out.
    assert [name for name, text in texts.items() if "QUOTED" in text] == []


def test_restore_exposes_none_and_can_be_undone(site):
    restore = "clusterctl cluster restore --passphrase-file passphrase --replace --yes"
    site.run("echo PLANTEDlater | clusterctl secret set pin")

    shown = site.run(f"{restore} prod.backup 2>&1")
    site.run(f"{restore} {re.search(r'[^ ]*before-restore[^ ]*', shown)[0]}")
    site.run("clusterctl cluster confirm-restore --yes")

    assert "~ secret pin" in shown
    assert markers(shown) == []
    assert site.hosts.on_all("cat /etc/clusterd/secrets/pin") == ["PLANTEDlater"] * 3


def test_nobody_reads_one_in_a_file(site):
    site.run("umask 022; echo PLANTEDcontrol >control")

    found = "".join(site.hosts.on_all(READABLE_FILES))

    assert markers(found) == ["/srv/control:PLANTEDcontrol"]
    assert site.run("stat -c '%a %G' /etc/shop/shop.ini") == "640 daemon\n"


def test_node_that_has_left_keeps_none(site):
    n3 = site.hosts.hosts["n3"]

    shell(n3, "clusterctl cluster leave --yes --override last-home")

    directories = "/etc/clusterd /var/lib/clusterd /run/clusterd /run/resource-agents"
    assert shell(n3, f"grep -rlD skip {MARKER} {directories} || true") == ""


def test_no_journal_has_one(site):
    journals = "".join(site.hosts.on_all("journalctl --all --output=verbose"))

    assert "refused" in journals
    # Attributes are public; only a report leaves them out.
    assert markers(journals.replace("PLANTEDattribute", "")) == []
