"""Configured node names that differ from the members' in domain or case."""

import pytest

from clusterd.api.member_names import match_members, remaining_mentions, rename_nodes
from clusterd.config.cib.convert import import_cib
from clusterd.config.loader import load
from clusterd.model.names import NodeName

CIB = """\
<configuration>
  <nodes><node id="1" uname="gw1{0}"/><node id="2" uname="gw2{0}"/></nodes>
  <resources>
    <primitive id="job" class="ocf" provider="heartbeat" type="Dummy">
      <instance_attributes id="a">
        <rule id="b" score="1">
          <expression id="c" attribute="#uname" operation="eq" value="gw2{0}"/>
        </rule>
        <nvpair id="d" name="fake" value="x"/>
      </instance_attributes>
      <instance_attributes id="e"><nvpair id="f" name="peer" value="gw1.example.org"/>
      </instance_attributes>
    </primitive>
    <primitive id="pdu" class="stonith" type="fence_apc"><instance_attributes id="g">
      <nvpair id="h" name="ip" value="gw1.example.org"/>
      <nvpair id="i" name="pcmk_host_list" value="gw1{0},gw2{0}"/>
      <nvpair id="j" name="pcmk_host_map" value="gw1{0}:7{1}"/>
      <nvpair id="k" name="pcmk_delay_base" value="gw1{0}:5s;gw2{0}:0"/>
    </instance_attributes></primitive>
  </resources>
  <constraints>
    <rsc_location id="never" rsc="job" node="gw1{0}" score="-INFINITY"/>
    <rsc_location id="ruled" rsc="job"><rule id="l" score="5">
      <expression id="m" attribute="#uname" operation="ne" value="gw1{0}"/>
    </rule></rsc_location>
  </constraints>
  <fencing-topology><fencing-level id="n" target="gw2{0}" index="1" devices="pdu"/>
  </fencing-topology>
</configuration>"""


@pytest.mark.parametrize(
    ("configured", "members", "expected"),
    [
        ("a.org b.org", "a b", {"a.org": "a", "b.org": "b"}),
        ("a B", "a.org b", {"a": "a.org", "B": "b"}),
        ("a.org later.org", "a", {"a.org": "a", "later.org": "later"}),
        ("a.org later.org", "a.org", {}),
        ("a.east", "a.west", {}),
        ("a.east a.west", "a", {}),
        ("a a.org", "a", {}),
        ("a", "a.east a.west", {}),
    ],
)
def test_only_unambiguous_names_are_matched(
    configured: str, members: str, expected: dict[str, str]
) -> None:
    text = "nodes:\n" + "".join(f"  {each}: {{}}\n" for each in configured.split())
    configuration = load(text, file="f", metadata=None).configuration
    assert configuration is not None

    assert (
        match_members(configuration, list(map(NodeName, members.split()))) == expected
    )


def test_renamed_import_equals_one_written_with_the_members_names() -> None:
    long = import_cib(CIB.format(".example.org", "").encode()).configuration
    short = import_cib(CIB.format("", ";gw2:gw2.example.org").encode()).configuration
    renames = match_members(long, [NodeName("gw1"), NodeName("gw2")])

    renamed = rename_nodes(long, renames)

    assert renamed == short
    (warning,) = remaining_mentions(renamed, renames)
    assert "`peer` still contains the old node name gw1.example.org" in warning
