"""`config import` reads the text of `crm configure show` through the real crmsh."""

from pathlib import Path

import pytest

from clusterd.config.loader import load
from tests.lab.crmsh import Crmsh
from tests.lab.debian import can_install_packages

pytestmark = [
    pytest.mark.lab,
    pytest.mark.variation,
    pytest.mark.skipif(not can_install_packages(), reason="needs root on Debian"),
]

LONG = pytest.mark.long
SHOWN = """\
node 1: alpha
node 2: beta
# The agent of `app` is not installed here.
primitive app ocf:acme:Shop \\
\tparams title="Café <A & B> #1" \\
\top monitor interval=10s
primitive disk-fence stonith:external/sbd \\
\tparams sbd_device="/dev/disk/by-id/tie"
primitive vip IPaddr2 \\
\tparams ip=192.0.2.7
group shop vip app
property cib-bootstrap-options: \\
\thave-watchdog=true \\
\tno-quorum-policy=stop \\
\tmigration-limit=2
"""


@pytest.fixture(scope="module")
def crmsh(tmp_path_factory: pytest.TempPathFactory) -> Crmsh:
    return Crmsh.unpack(tmp_path_factory.mktemp("crmsh"))


def test_text_is_imported_and_reported_by_its_own_lines(crmsh, tmp_path: Path) -> None:
    (file := tmp_path / "site.txt").write_text(SHOWN, newline="\r\n")
    (other := tmp_path / "other.xml").write_text("untouched")

    code, text, report = crmsh.import_file(file, CIB_file=str(other), CIB_shadow="x")

    assert code == 0, report
    found = load(text, file="f", metadata=None).configuration
    assert [(str(each.agent), each.params) for each in found.primitives()] == [
        ("ocf:heartbeat:IPaddr2", {"ip": "192.0.2.7"}),
        ("ocf:acme:Shop", {"title": "Café <A & B> #1"}),
    ]
    assert found.properties.tiebreaker == "/dev/disk/by-id/tie"
    assert f"{file}:7: review: SBD (`disk-fence`)" in report
    assert f"{file}:12: not imported: property `migration-limit`" in report
    assert other.read_text() == "untouched"


def test_old_options_become_defaults(crmsh, tmp_path: Path) -> None:
    (file := tmp_path / "site.txt").write_text(
        "primitive a Dummy op start requires=nothing interval=0\n"
        "property stonith_enabled=false default-resource-stickiness=30 \\\n"
        "\tdefault-action-timeout=45s is-managed-default=false\n"
    )

    code, text, report = crmsh.import_file(file)

    assert code == 0, report
    found = load(text, file="f", metadata=None).configuration
    assert found.resource_defaults.stickiness == 30
    assert found.resource_defaults.is_managed is False
    assert found.operation_defaults.meta == {"timeout": "45s"}
    assert found.properties.extra == {}


@pytest.mark.parametrize(
    ("statement", "message"),
    [
        # crmsh leaves the member out, and succeeds.
        ("group g a Gië", ":4: error: crmsh failed:\n  g refers to missing object Gië"),
        pytest.param("primitive a Dummy", ":4: error: crmsh: Duplicate", marks=LONG),
        pytest.param("location l b 5: n1", ":4: error: crmsh failed", marks=LONG),
        pytest.param(
            "location l a x: n1",
            ":4: error: Pacemaker's schema does not allow the statement `location l`",
            marks=LONG,
        ),
        pytest.param(
            "property is-managed-default=true\nprimitive b Dummy op stop on-fail=go",
            ":5: error: Pacemaker's schema does not allow `on-fail=go` in `primitive",
            marks=LONG,
        ),
    ],
)
def test_error_of_crmsh_stops_the_import(crmsh, tmp_path, statement, message) -> None:
    (file := tmp_path / "f").write_text(f"\nprimitive a \\\n  Dummy\n{statement}\n")

    code, text, report = crmsh.import_file(file)

    assert (code, text) == (64, "")
    assert message in report
