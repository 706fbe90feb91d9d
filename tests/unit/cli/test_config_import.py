"""`clusterctl config import`, without a daemon."""

import json
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from clusterd.api.protocol import Exit
from clusterd.cli.main import clusterctl
from clusterd.config.loader import load
from tests.unit.config.keepalived.texts import instance

CIB = """\
<cib validate-with="pacemaker-3.9">
  <configuration>
    <crm_config/>
    <nodes><node id="1" uname="n1"/></nodes>
    <resources>
      <primitive id="db" class="ocf" provider="pacemaker" type="Dummy"/>
    </resources>
    <constraints>
      <rsc_order id="o" first="db" then="gone"/>
    </constraints>
    <acls><acl_role id="a"/></acls>
  </configuration>
  <status/>
</cib>
"""


@pytest.fixture
def file(tmp_path: Path) -> Path:
    """Write a CIB into a file."""
    path = tmp_path / "cib.xml"
    path.write_text(CIB)
    return path


def run(*words: object) -> Result:
    """Run `clusterctl config import`."""
    arguments = ["config", "import", *map(str, words)]
    return CliRunner().invoke(clusterctl, arguments, standalone_mode=False)


def test_import_prints_yaml_on_stdout_and_report_on_stderr(file: Path) -> None:
    found = run(file)

    loaded = load(found.stdout, file="site.yaml", metadata=None)
    assert loaded.configuration is not None
    assert f"{file}:9: not imported: " in found.stderr
    assert f"{file}:11: not imported: ACLs" in found.stderr
    assert "2 not imported" in found.stderr
    assert "resources: 1" not in found.stderr


def test_report_option_lists_unchanged_parts(file: Path) -> None:
    assert "carried over: resources: 1" in run(file, "--report").stderr


def test_out_option_writes_file_instead_of_stdout(file: Path, tmp_path: Path) -> None:
    found = run(file, "--out", tmp_path / "site.yaml")

    assert "agent: pacemaker:Dummy" in (tmp_path / "site.yaml").read_text()
    assert found.stdout == ""


def test_json_output_has_configuration_and_report(file: Path) -> None:
    answer = json.loads(run(file, "-o", "json").stdout)

    assert "pacemaker:Dummy" in str(answer)
    assert '"line": 9' in json.dumps(answer)


def test_invalid_cib_is_usage_error(file: Path) -> None:
    file.write_text("<cib><configuration>")

    found = run(file)

    assert found.return_value == Exit.USAGE
    assert "error[C160]" in found.stderr
    assert found.stdout == ""


def test_keepalived_report_names_the_apply_command(tmp_path: Path) -> None:
    for name in ("lb1", "lb2"):
        (tmp_path / f"{name}.conf").write_text(instance())
    out, socket = tmp_path / "site.yaml", tmp_path / "no-daemon.sock"

    found = run(*sorted(tmp_path.glob("*.conf")), "--out", out, "--socket", socket)

    assert found.return_value == Exit.DONE
    options = ["--var", "host1=lb1", "--var", "host2=lb2"]
    assert found.stderr.endswith(f"clusterctl config apply {out} {' '.join(options)}\n")
    arguments = ["config", "validate", "--offline", str(out), *options]
    assert "valid" in CliRunner().invoke(clusterctl, arguments).stdout


def test_keepalived_includes_are_found_in_each_hosts_copy(tmp_path: Path) -> None:
    arguments = []
    for node, priority in (("a", 150), ("b", 120)):
        (tmp_path / node / "conf.d").mkdir(parents=True)
        text = instance(f"priority {priority}", "debug 1")
        (tmp_path / node / "conf.d/web.cfg").write_text(text)
        main = tmp_path / node / "keepalived.conf"
        main.write_text("include /etc/keepalived/conf.d/*.{conf,cfg}\n")
        arguments.append(f"node-{node}={main}")

    answer = json.loads(run(*arguments, "--offline", "-o", "json").stdout)

    assert "node: node-a, score: 150" in answer["configuration"]
    assert "node: node-b, score: 120" in answer["configuration"]
    places = {(each["file"], each["line"]) for each in answer["report"]}
    assert (f"{tmp_path}/b/conf.d/web.cfg", 4) in places


def test_keepalived_template_is_usage_error(tmp_path: Path) -> None:
    (tmp_path / "a.j2").write_text(instance("priority {{ priority }}"))

    found = run(tmp_path / "a.j2", "--offline", "--out", tmp_path / "site.yaml")

    assert found.return_value == Exit.USAGE
    assert "a.j2:3: error: `{{ priority }}` is a template" in found.stderr
    assert not (tmp_path / "site.yaml").exists()


def test_several_cibs_are_refused(file: Path) -> None:
    assert "is not a keepalived.conf" in str(run(file, file).exception)


def test_file_of_no_known_format_names_the_formats(file: Path) -> None:
    file.write_text("# vrrp_instance web {\n")

    found = run(file)

    assert found.return_value == Exit.USAGE
    assert "nor a keepalived.conf" in found.stderr


@pytest.mark.parametrize(
    "lost",
    [
        "virtual_server 203.0.113.10 53 {\nprotocol UDP\n}",
        "virtual_server fwmark 1 {\nreal_server 10.0.0.1 80\n}",
        "net_namespace blue",
    ],
)
def test_lost_service_is_refused_last_and_without_the_apply_command(tmp_path, lost):
    (file := tmp_path / "keepalived.conf").write_text(f"{lost}\n{instance()}")

    found = run(file, "--offline")

    assert found.return_value == Exit.USAGE
    assert ": refused: " in found.stderr.splitlines()[-2]
    assert "config apply" not in found.stderr


@pytest.mark.parametrize(
    ("text", "reported"),
    [
        ("virtual_server 203.0.113.99 80 {\nreal_server 10.0.0.1 80\n}", "is stopped"),
        ("virtual_server 203.0.113.10 80 {\n}", "it has no real server"),
        ("virtual_server group none {\n}", "group is not defined"),
        ("include conf.d/*.conf", "review: `include conf.d/*.conf`"),
        ("static_ipaddress {\n203.0.113.7\n}", "network configuration of the host"),
        (instance(name="other", address="vip.example.org"), "not the IP address"),
        (instance("notify /bin/true", name="cloud", address=""), "--master NODE"),
    ],
)
def test_result_that_may_be_complete_is_reported_but_accepted(tmp_path, text, reported):
    (tmp_path / "conf.d").mkdir()
    (file := tmp_path / "keepalived.conf").write_text(f"{text}\n{instance()}")

    found = run(file, "--offline")

    assert found.return_value == Exit.DONE
    assert reported in found.stderr
    assert "config apply" in found.stderr


def test_crm_text_with_a_resource_named_backend_is_no_proxy_configuration(tmp_path):
    (file := tmp_path / "site.crm").write_text(
        "primitive backend ocf:heartbeat:Dummy\nprimitive web ocf:heartbeat:Dummy\n"
        "group site \\\n  backend web\n"
    )

    found = run(file)

    assert "stays as it is" not in found.stderr
    assert "backend" in found.stdout or "crmsh" in found.stderr  # If it is missing.


def test_report_merges_equal_notes_and_omits_harmless_statements(tmp_path):
    texts = (
        instance("advert_int 1", "smtp_alert", name=f"v{n}", address=f"10.0.0.{n}")
        for n in range(1, 61)
    )
    (file := tmp_path / "keepalived.conf").write_text("".join(texts))

    short, full = (run(file, "--offline", *e).stderr for e in ((), ("--report",)))

    assert len(short.splitlines()) < 10
    assert "`v5` and 55 more" in short
    assert "`smtp_alert`" in short
    assert ("advert_int" in short, "advert_int" in full) == (False, True)


@pytest.mark.parametrize(
    "text",
    [
        "global\n  daemon\nfrontend web\n  bind :80\n",
        "user www-data;\nhttp {\n  server {\n    location /a {\n}}}\n",
    ],
)
def test_configuration_of_a_proxy_is_recognized_and_stays(tmp_path, text):
    (file := tmp_path / "proxy.cfg").write_text(text)

    found = run(file)

    assert found.return_value == Exit.USAGE
    assert "stays as it is" in found.stderr
