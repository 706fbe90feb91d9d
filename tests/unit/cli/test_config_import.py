"""`clusterctl config import`, without a daemon."""

import json
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from clusterd.api.protocol import Exit
from clusterd.cli.main import clusterctl
from clusterd.config.loader import load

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
