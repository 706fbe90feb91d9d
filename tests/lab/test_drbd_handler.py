"""DRBD's real fence handlers against a cluster, with stand-ins for DRBD itself.

`DRBD_ROOT` names an unpacked drbd-utils package; the default is the installed one.
"""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from scripts.lab.cluster import Cluster
from scripts.lab.host import Host
from scripts.lab.topology import lab

HANDLERS = Path(os.environ.get("DRBD_ROOT", "/"), "usr/lib/drbd")
pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(
        not (HANDLERS / "crm-fence-peer.9.sh").exists(), reason="needs drbd-utils"
    ),
]

TIMEOUT = 30.0
PEER_OUTDATED, PEER_UNREACHABLE, PEER_FENCED = 4, 5, 7
AGENT = """\
#!/bin/sh
state=/run/drbd-role
case "$1" in
    start | demote) echo 0 >$state; crm_master -l reboot -v 10 ;;
    promote) echo 8 >$state; hostname >>{promotions} ;;
    stop) rm -f $state ;;
    monitor) exit "$(cat $state 2>/dev/null || echo 7)" ;;
    meta-data) cat <<END
<resource-agent name="drbd"><version>1.1</version><parameters>
<parameter name="drbd_resource"><content type="string"/></parameter></parameters>
<actions><action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
<action name="promote" timeout="20s"/><action name="demote" timeout="20s"/>
<action name="monitor" timeout="20s" interval="10s"/></actions></resource-agent>
END
esac
"""
STAND_INS = {
    "drbdsetup": """cat <<END
exists resource name:r0 role:Primary suspended:no
exists connection name:r0 peer-node-id:1 conn-name:n2 connection:Connecting role:Unknown
exists device name:r0 volume:0 minor:0 disk:UpToDate client:no quorum:yes
exists -
END""",
    "logger": "cat >>{log}",
}
CIB = """\
<configuration>
  <crm_config><cluster_property_set id="o">
    <nvpair id="o1" name="stonith-enabled" value="false"/>
  </cluster_property_set></crm_config>
  <nodes><node id="1" uname="n1.example.org"/><node id="2" uname="n2.example.org"/>
    <node id="3" uname="n3.example.org"/></nodes>
  <resources><master id="ms">
    <primitive id="disk" class="ocf" provider="linbit" type="drbd">
      <instance_attributes id="i"><nvpair id="i1" name="drbd_resource" value="r0"/>
      </instance_attributes>
      <operations><op id="m1" name="monitor" interval="29s" role="Master"/>
        <op id="m2" name="monitor" interval="31s" role="Slave"/></operations>
    </primitive>
  </master></resources>
  <constraints>
    <rsc_location id="first" rsc="ms" node="n1.example.org" role="Master" score="100"/>
    {more}
  </constraints>
</configuration>"""
NAME = "drbd-fence-by-handler-r0-ms"
LEFTOVER = f"""
<rsc_location rsc="ms" id="{NAME}">
  <rule role="Master" score="-INFINITY" id="drbd-fence-by-handler-r0-rule-ms">
    <expression attribute="#uname" operation="ne" value="n1.example.org" id="e0"/>
    <expression attribute="#uname" operation="ne" value="n2.example.org" id="e1"/>
    <expression attribute="#uname" operation="ne" value="n3.example.org" id="e2"/>
  </rule>
</rsc_location>"""
"""What the unfence handler leaves in Pacemaker's CIB: a rule that allows every node."""


class Site:
    """Three nodes that run an imported promotable clone of the stand-in agent."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.nodes = cluster, cluster.lab.nodes
        self.directory = cluster.lab.directory
        self.promotions, self.log = self.directory / "promoted", self.directory / "said"
        self.file = self.directory / "site.yaml"
        agent = AGENT.format(promotions=self.promotions)
        _install(cluster.agents / "linbit/drbd", agent)
        for name, text in STAND_INS.items():
            script = f"#!/bin/sh\n{text.format(log=self.log)}\n"
            _install(self.directory / "bin" / name, script)

    def import_cib(self, more: str) -> None:
        """Import the CIB with further constraints, and apply it."""
        cib = self.directory / "cib.xml"
        cib.write_text(CIB.format(more=more))
        self.file.write_text(self.ctl("config", "import", str(cib)))
        self.cluster.apply(self.file)
        self.wait_for_promoted("n1")

    def ctl(self, *words: str) -> str:
        """Run `clusterctl` on n1."""
        return self.cluster.ctl(self.nodes[0], *words).stdout

    def handler(self, kind: str, node: Host, peer: int, up_to_date: int) -> int:
        """Run a handler as DRBD 9 does; `up_to_date` is a bit mask of node ids."""
        variables = {
            "PATH": f"{self.directory}/bin:/var/lib/clusterd/tools:{os.defpath}",
            "DRBD_RESOURCE": "r0",
            "DRBD_MINOR": 0,
            "DRBD_MY_NODE_ID": self.nodes.index(node),
            "DRBD_PEER_NODE_ID": peer,
            "UP_TO_DATE_NODES": hex(up_to_date),
            **{f"DRBD_NODE_ID_{n}": each.name for n, each in enumerate(self.nodes)},
        }
        command = ["env", "-i", *(f"{k}={v}" for k, v in variables.items())]
        command += [f"{HANDLERS}/crm-{kind}-peer.9.sh", "--timeout", "5"]
        return node.run(command, check=False, timeout=60).returncode

    def promoted(self) -> list[str]:
        """Return the live nodes whose agent is in the promoted role."""
        read = ["cat", "/run/drbd-role"]
        alive = self.cluster.lab.alive()
        return [e.name for e in alive if e.run(read, check=False).stdout == "8\n"]

    def wait_for_promoted(self, *names: str) -> None:
        """Wait until exactly these nodes are promoted and nothing more is planned."""

        def is_reached() -> bool:
            plan = self.cluster.request("plan")
            assert isinstance(plan, dict)
            return self.promoted() == list(names) and not plan["summary"]

        self.cluster.wait(f"promotion of {names}", is_reached, TIMEOUT)


def _install(file: Path, text: str) -> None:
    file.parent.mkdir(exist_ok=True)
    file.write_text(text)
    file.chmod(0o755)


@pytest.fixture
def site() -> Iterator[Site]:
    """Form the cluster."""
    with lab() as built:
        made = Site(Cluster(built))
        for node in built.nodes:  # The handlers load a library from there.
            node.run(["mount", "--bind", f"{HANDLERS.parent}/ocf", "/usr/lib/ocf"])
        made.cluster.start_all()
        made.cluster.form(timing="default")
        yield made


@pytest.mark.parametrize(
    "leftover",
    ["", pytest.param(LEFTOVER, marks=pytest.mark.long)],
    ids=["fresh", "imported"],
)
def test_fenced_peers_are_not_promoted_until_unfenced(
    site: Site, leftover: str
) -> None:
    n1, n2, n3 = site.nodes
    site.import_cib(leftover)

    for _ in range(2):
        assert site.handler("fence", n1, 1, 0b001) == PEER_OUTDATED, (
            site.log.read_text()
        )
    assert site.handler("fence", n2, 0, 0b010) == 1  # The other side has lost.
    site.ctl("config", "apply", str(site.file), "--yes")
    site.file.write_text(site.file.read_text() + "# A new version.\n")
    site.ctl("config", "apply", str(site.file), "--yes")
    site.ctl("standby", "n1", "--yes")
    site.wait_for_promoted()

    assert site.promotions.read_text().split() == ["n1"]
    assert f"constraint {NAME}" in site.ctl("status")

    assert site.handler("unfence", n3, 0, 0b101) == 0
    site.wait_for_promoted("n3")
    assert site.handler("fence", n3, 0, 0b100) == PEER_OUTDATED, site.log.read_text()
    site.ctl("online", "n1", "--yes")
    site.wait_for_promoted("n3")
    assert site.handler("unfence", n1, 2, 0b111) == 0
    site.wait_for_promoted("n1")


@pytest.mark.long
def test_handler_places_the_constraint_when_the_peer_is_down(site: Site) -> None:
    n1, n2, _ = site.nodes
    site.import_cib("")
    n2.power_off()

    def is_lost() -> bool:
        return site.cluster.status_of(n1)["nodes"][1]["state"] != "online"

    site.cluster.wait("the loss of n2", is_lost, TIMEOUT)
    status = site.handler("fence", n1, 1, 0b101)

    assert status in (PEER_UNREACHABLE, PEER_FENCED), site.log.read_text()
    assert "#uname ne n1 and #uname ne n3" in " ".join(site.ctl("status").split())


@pytest.mark.long
def test_resource_marked_as_failed_is_recovered(site: Site) -> None:
    n1 = site.nodes[0]
    site.import_cib("")

    n1.run(["/var/lib/clusterd/tools/crm_resource", "--fail", "-r", "disk", "-N", "n1"])

    def is_promoted_again() -> bool:
        return len(site.promotions.read_text().split()) == 2

    site.cluster.wait("a second promotion", is_promoted_again, TIMEOUT)
    kinds = [e["kind"] for e in site.cluster.history(0) if e["node"] == "n1"]
    assert kinds[kinds.index("failed") :][:3] == ["failed", "demoted", "stopped"]
