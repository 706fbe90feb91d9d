"""Reading the CIB status section, tickets and tags."""

from clusterd.config.diagnostic import Code
from tests.unit.config.cib.texts import cib, warned

STATE = """
<node_state id="1" uname="n1" crmd="online">
  <transient_attributes id="1">
    <instance_attributes id="s"><nvpair name="x" value="y"/></instance_attributes>
    <utilization id="u"/>
  </transient_attributes>
  <lrm id="1"><lrm_resources>
    <lrm_resource id="a" class="ocf" provider="p" type="t" container="c">
      <lrm_rsc_op id="a_last_0" operation="start" call-id="2"/>
      <lrm_rsc_op id="a_monitor_0" operation="monitor" call-id="1"/>
    </lrm_resource>
    <lrm_resource id="b"/>
  </lrm_resources></lrm>
</node_state>"""


def test_node_state_keeps_attributes_and_blocks() -> None:
    """Covers INP-31."""
    (state,) = cib(status=STATE).node_states

    assert state.attributes == {"id": "1", "uname": "n1", "crmd": "online"}
    assert state.transient[0].pairs == (("x", "y"),)
    assert [each.id for each in state.transient_utilization] == ["u"]


def test_history_keeps_document_order() -> None:
    """Covers HIS-30."""
    first, second = cib(status=STATE).node_states[0].resources

    assert first.get("container") == "c"
    assert [each.get("call-id") for each in first.operations] == ["2", "1"]
    assert first.operations[0].line == 17
    assert (second.id, second.operations) == ("b", ())


def test_history_without_node_or_id_is_ignored() -> None:
    """Covers HIS-10."""
    text = """<lrm><lrm_resources><lrm_resource id="a"/></lrm_resources></lrm>
      <node_state><lrm><lrm_resources><lrm_resource/></lrm_resources></lrm></node_state>
    """

    (state,) = cib(status=text).node_states

    assert state.resources == ()
    assert set(warned(status=text)) == {Code.CIB_ELEMENT, Code.CIB_LACKS}


def test_tickets_keep_their_state_as_written() -> None:
    """INP-117."""
    text = '<tickets><ticket_state id="t" granted="yes"/><ticket_state/></tickets>'

    (ticket,) = cib(status=text).tickets

    assert (ticket.id, ticket.attributes["granted"]) == ("t", "yes")
    assert warned(status=text) == [Code.CIB_LACKS]


def test_tag_keeps_member_order() -> None:
    """Covers INP-107."""
    text = """<tags><tag id="t"><obj_ref id="b"/><obj_ref/><obj_ref id="a"/></tag>
        <tag/></tags>"""

    (tag,) = cib(more=text).tags

    assert (tag.id, tag.members) == ("t", ("b", "a"))
    assert warned(more=text) == [Code.CIB_LACKS]


UNUSUAL = """
<node_state id="1" uname="n1">
  <lrm id="1"><lrm_resources>
    <lrm_resource id="a"><lrm_rsc_op id="a_last_0"/></lrm_resource>
    <lrm_resource class="ocf"><lrm_rsc_op id="lost"/></lrm_resource>
    <lrm_resource id="b"><stranger/><lrm_rsc_op id="b_last_0"/></lrm_resource>
    <lrm_resource id="c"/>
  </lrm_resources></lrm>
</node_state>"""


def test_irregular_histories_keep_their_order() -> None:
    found = cib(status=UNUSUAL).node_states[0].resources

    assert [(each.id, len(each.operations)) for each in found] == [
        ("a", 1),
        ("b", 1),
        ("c", 0),
    ]


def test_irregular_histories_warn() -> None:
    assert set(warned(status=UNUSUAL)) == {Code.CIB_LACKS, Code.CIB_ELEMENT}


def test_misplaced_history_is_ignored() -> None:
    text = "<lrm_resources><lrm_resource id='a'/></lrm_resources>"

    assert warned(status=text) == [Code.CIB_ELEMENT]
