"""Property tests: any input yields a `Cib` or a `CibError`."""

import random

from hypothesis import given
from hypothesis import strategies as st

from clusterd.config.cib.errors import CibError
from clusterd.config.cib.reader import read
from clusterd.model.cib import Cib
from tests.bench.cib_mutations import mutated
from tests.cibs import read_cib

FULL = b"""\
<cib crm_feature_set="3.19.0" validate-with="pacemaker-2.10" have-quorum="true">
<configuration>
<crm_config><cluster_property_set id="cib-bootstrap-options" score="5">
  <nvpair id="o1" name="stonith-enabled" value="false"/>
  <nvpair id="o2" name="default-resource-stickiness" value="7"/>
</cluster_property_set></crm_config>
<nodes>
  <node id="1" uname="n1"><instance_attributes id="n1a">
    <nvpair id="n1s" name="standby" value="off"/></instance_attributes></node>
  <node id="2" uname="n2" type="ping"/>
</nodes>
<resources>
  <template id="t" class="ocf" provider="pacemaker" type="Dummy">
    <operations id="ops"><op id="t-m" name="monitor" interval="10s" timeout="5s"/>
    </operations></template>
  <primitive id="a" template="t"><operations>
    <op id="a-s" name="start" interval="0" requires="quorum"/></operations></primitive>
  <group id="g"><meta_attributes id="gm"><nvpair id-ref="o2" name="priority"/>
    </meta_attributes>
    <primitive id="b" class="ocf" provider="pacemaker" type="Dummy">
      <operations id-ref="ops"/></primitive>
    <primitive id="c" class="upstart" type="x"/></group>
  <master id="m"><primitive id="d" class="ocf" provider="pacemaker" type="Stateful"/>
  </master>
  <bundle id="u"><podman image="i" replicas="2"/><network control-port="9"/>
    <storage><storage-mapping id="s" source-dir="/a" target-dir="/b"/></storage>
    <primitive id="e" class="ocf" provider="pacemaker" type="Dummy"/></bundle>
</resources>
<constraints>
  <rsc_location id="l1" rsc="a"><rule id="r1" score="5" boolean-op="or">
    <expression id="e1" attribute="#uname" operation="eq" value="n1"/>
    <rule id="r2"><date_expression id="d1" operation="in_range" start="2020-01-01">
      <duration id="d2" months="1"/></date_expression></rule></rule>
    <rule id-ref="r3"/></rsc_location>
  <rsc_location id="l2" rsc="g" node="n1" score="5">
    <lifetime><rule id="r3"><rule id-ref="r2"/></rule></lifetime></rsc_location>
  <rsc_order id="o"><resource_set id="s1"><resource_ref id="a"/><resource_ref id="c"/>
    </resource_set><resource_set id="s2"><resource_ref id="g"/></resource_set>
  </rsc_order>
  <rsc_colocation id="k" rsc="a" with-rsc="c" score="INFINITY"/>
</constraints>
<tags><tag id="tag"><obj_ref id="a"/></tag></tags>
</configuration>
<status>
  <node_state id="1" uname="n1" crmd="online" in_ccm="true" join="member">
    <lrm id="1"><lrm_resources><lrm_resource id="a" class="ocf" type="Dummy">
      <lrm_rsc_op id="a_last_0" operation="start" rc-code="0" call-id="1"/>
    </lrm_resource></lrm_resources></lrm></node_state>
  <tickets><ticket_state id="tick" granted="true"/></tickets>
</status>
</cib>
"""


def answer(text: bytes) -> Cib | CibError:
    """Return the CIB or the error; any other exception fails the test."""
    try:
        return read_cib(text)
    except CibError as fault:
        return fault


def test_sample_cib_is_valid() -> None:
    read_from = read(FULL)

    assert [each.id for each in read_from.cib.resources] == ["a", "g", "m", "u"]
    assert len(read_from.cib.constraints) == 5


@given(st.randoms(use_true_random=False))
def test_mutated_cib_is_read_or_rejected_with_a_line(
    rng: random.Random,
) -> None:
    text = mutated(FULL, rng)

    found = answer(text)

    if isinstance(found, CibError):
        assert 1 <= found.line <= text.count(b"\n") + 1
        assert str(found)


@given(st.binary(max_size=200))
def test_random_bytes_are_rejected(text: bytes) -> None:
    assert isinstance(answer(text), CibError)


@given(st.integers(0, len(FULL) - 2))
def test_truncated_cib_is_rejected(place: int) -> None:
    assert isinstance(answer(FULL[:place]), CibError)


@given(st.randoms(use_true_random=False))
def test_reading_is_deterministic(rng: random.Random) -> None:
    """Covers OVR-1."""
    text = mutated(FULL, rng)

    first, second = answer(text), answer(text)

    if isinstance(first, CibError):
        assert isinstance(second, CibError)
        assert first.diagnostics == second.diagnostics
    else:
        assert first == second
