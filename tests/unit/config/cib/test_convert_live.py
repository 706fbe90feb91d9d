"""Importing secrets, fence devices, alerts and agent names for a live cluster."""

import shlex

import pytest

from clusterd.agent_calls.fence import adapt_metadata
from clusterd.config.cib.convert import import_cib
from clusterd.config.import_report import Disposition
from clusterd.config.loader import load
from clusterd.config.writer import write
from clusterd.fencing.traits import traits_of
from clusterd.model.agent import LINUX_HA_BRIDGE, AgentMetadata, OperationAdvice
from clusterd.model.resource import Role
from tests.unit.config.cib.texts import DUMMY, block, device, imported, left, text_of

BRIDGE = adapt_metadata(
    AgentMetadata(
        name=LINUX_HA_BRIDGE,
        operations=tuple(OperationAdvice(name=e, timeout=0) for e in ("off", "status")),
    )
)


def review(**sections: str) -> str:
    """Import a CIB and return the notes that ask for attention."""
    report = import_cib(text_of(**sections)).report
    return "\n".join(e.text for e in report if e.disposition is Disposition.REVIEW)


def test_cib_secret_becomes_a_secret_reference_at_every_level() -> None:
    secret = block(v="lrm://")
    resources = (
        f'<clone id="c">{secret}<group id="g">{secret}'
        f'<primitive id="a" {DUMMY}>{secret}</primitive></group></clone>'
    )

    text = write(imported(resources=resources))

    assert "lrm://" not in text
    assert all(f"secret:{name}.v" in text for name in "cga")
    command = "clusterctl secret set a.v < /var/lib/pacemaker/lrm/secrets/a/v"
    assert command in review(resources=resources)


@pytest.mark.parametrize(
    ("action", "expected"),
    [("reboot", {}), ("off", {"pcmk_reboot_action": "off"}), ("status", {})],
)
def test_fence_action_is_removed_and_reported(
    action: str, expected: dict[str, str]
) -> None:
    resources = device("fence_ipmilan", action=action)

    (found,) = imported(resources=resources).primitives()

    assert found.params == expected
    report = import_cib(text_of(resources=resources)).report
    assert any(f"`action={action}`" in each.text for each in report)


def test_linux_ha_plugin_runs_through_fence_legacy() -> None:
    resources = device("external/ipmi", ipaddr="192.0.2.1")
    configuration = imported(resources=resources)

    metadata = {str(LINUX_HA_BRIDGE): BRIDGE}
    loaded = load(write(configuration), file="f", metadata=metadata)

    assert loaded.configuration is not None, loaded.diagnostics
    (found,) = loaded.configuration.primitives()
    assert found.params == {"ipaddr": "192.0.2.1", "plugin": "external/ipmi"}
    assert "`fence:fence_ipmilan`" in review(resources=resources)


@pytest.mark.parametrize(
    ("agent", "alternative"),
    [
        ("external/ssh", "--watchdog"),
        ("fence_scsi", "pcmk_host_map"),
        ("fence_ipmilan", "pcmk_host_list"),
    ],
)
def test_unsafe_device_is_refused_with_the_alternative(agent, alternative) -> None:
    report = import_cib(text_of(resources=device(agent))).report

    (note,) = [each for each in report if each.disposition is Disposition.REFUSED]
    assert "keep cluster-glue" not in review(resources=device(agent))
    assert alternative in note.text


@pytest.mark.parametrize(
    ("agent", "params", "is_named"),
    [
        ("Filesystem", {"fstype": "gfs2"}, True),
        ("Filesystem", {"fstype": "ocfs2"}, True),
        ("LVM-activate", {"vg_access_mode": "lvmlockd"}, True),
        ("LVM-activate", {"vg_access_mode": "system_id"}, False),
        ("Filesystem", {"fstype": "xfs"}, False),
    ],
)
def test_storage_that_may_need_corosync_is_named(agent, params, is_named) -> None:
    head = f'<primitive id="a" class="ocf" provider="heartbeat" type="{agent}">'
    resources = f'<clone id="c">{head}{block(**params)}</primitive></clone>'

    assert ("needs Corosync" in review(resources=resources)) is is_named


@pytest.mark.parametrize("agent", ["controld", "lvmlockd"])
def test_dlm_and_the_storage_on_it_are_refused(agent) -> None:
    head = '<primitive class="ocf" provider="heartbeat"'
    resources = (
        f'{head} id="locks" type="{agent}"/><primitive id="other" {DUMMY}/>'
        f'{head} id="files" type="Filesystem">{block(fstype="gfs2")}</primitive>'
    )

    report = import_cib(text_of(resources=resources)).report

    refused = [e.text for e in report if e.disposition is Disposition.REFUSED]
    assert [each.split("`")[1] for each in refused] == ["locks", "files"]
    assert all("DLM, which needs Corosync" in each for each in refused)


def test_password_that_crmsh_has_hidden_is_refused() -> None:
    resources = device("fence_apc", password="*" * 6)

    report = import_cib(text_of(resources=resources)).report

    (note,) = [each for each in report if each.disposition is Disposition.REFUSED]
    assert "parameter `password` of `f`" in note.text


def test_fence_legacy_is_not_asked_for_the_power_status() -> None:
    """Its `status` succeeds whenever the device responds, which reads as "on"."""
    assert "status" not in traits_of(BRIDGE).actions


@pytest.mark.parametrize(
    ("attributes", "expected"),
    [
        ('class="OCF" provider="heartbeat" type="IPaddr2"', "ocf:heartbeat:IPaddr2"),
        ('class="lsb" provider="heartbeat" type="ntp"', "lsb:ntp"),
        ('class="lsb" type="/opt/init/c++d"', "lsb:/opt/init/c++d"),
        ('class="Stonith" provider="x" type="fence_xvm"', "fence:fence_xvm"),
        ('class="systemd" type="tunnel@fd00::1"', "systemd:tunnel@fd00::1"),
        (r'class="systemd" type="srv-a\x2db.mount"', r"systemd:srv-a\x2db.mount"),
        ('class="service" type="getty@tty1"', "service:getty@tty1"),
    ],
)
def test_agent_spelling_is_imported(attributes: str, expected: str) -> None:
    (found,) = imported(resources=f'<primitive id="a" {attributes}/>').primitives()

    assert str(found.agent) == expected


def test_migrate_operation_applies_to_both_migration_steps() -> None:
    op = '<operations><op id="m" name="migrate" timeout="90s"/></operations>'

    (found,) = imported(
        resources=f'<primitive id="a" {DUMMY}>{op}</primitive>'
    ).primitives()

    timeouts = {each.name: each.timeout for each in found.operations}
    assert timeouts == {"migrate_to": 90.0, "migrate_from": 90.0}


def test_unique_clone_that_would_run_anonymously_is_reported() -> None:
    unique = block("meta_attributes", **{"globally-unique": "true"})
    group = f'<group id="g"><primitive id="a" {DUMMY}/></group>'

    ((_, text),) = left(resources=f'<clone id="c">{unique}{group}</clone>')

    assert "anonymous clone" in text


def test_promotion_score_of_a_unique_instance_follows_its_live_name() -> None:
    unique = block("meta_attributes", **{"globally-unique": "true"})
    scores = block(**{"master-a:1": "5", "master-other:1": "6"})

    found = imported(
        nodes=f'<node id="1" uname="n1">{scores}</node>',
        resources=f'<clone id="c">{unique}<primitive id="a" {DUMMY}/></clone>',
    )

    assert found.nodes[0].attributes == {"master-a-1": "5", "master-other:1": "6"}


def test_value_that_looks_like_a_variable_stays_text() -> None:
    resources = f'<primitive id="a" {DUMMY}>{block(v="${HOME} #1")}</primitive>'

    (found,) = imported(resources=resources).primitives()

    assert found.params == {"v": "${HOME} #1"}


def test_bare_configuration_section_is_imported() -> None:
    text = f'<configuration>\n<resources><primitive id="a" {DUMMY}/></resources>\n<x/>'

    found = import_cib(f"{text}</configuration>".encode())

    assert [each.name for each in found.configuration.resources] == ["a"]
    assert found.report[-1].line == 3


def test_each_alert_recipient_becomes_a_resource() -> None:
    alerts = (
        f'<alerts><alert id="mail" path="/opt/my alert">{block(sender="a b")}'
        "<select><select_fencing/></select>"
        '<recipient id="ops" value="ops@example.org"/>'
        f'<recipient id="off" value="x">{block("meta_attributes", enabled="no")}'
        "</recipient></alert></alerts>"
    )

    first, second = imported(more=alerts).primitives()

    assert (first.name, str(first.agent)) == ("ops", "ocf:clusterd:Alert")
    assert shlex.split(first.params["command"]) == [
        *("env", "sender=a b", "CRM_alert_recipient=ops@example.org"),
        "/opt/my alert",
    ]
    assert first.params["events"] == "fenced fencing-failed"
    assert second.meta.target_role is Role.STOPPED


def test_alert_can_run_in_an_opt_in_cluster() -> None:
    options = block("cluster_property_set", **{"symmetric-cluster": "false"})
    alerts = '<alerts><alert id="log" path="/bin/log"/></alerts>'

    found = imported(options=options, more=alerts)

    assert [each.name for each in found.constraints] == ["log-anywhere"]


def test_unsupported_alert_settings_are_reported() -> None:
    alerts = (
        f'<alerts><alert id="a" path="/x">{block("meta_attributes", timeout="5s")}'
        "<select><select_nodes/><select_attributes/></select></alert></alerts>"
    )

    texts = " ".join(text for _, text in left(more=alerts))

    assert "`timeout`" in texts
    assert "node attribute changes" in texts


def test_long_node_name_drbd_and_granted_ticket_ask_for_review() -> None:
    notes = review(
        nodes='<node id="1" uname="n1.example.org"/>',
        resources='<primitive id="d" class="ocf" provider="linbit" type="drbd"/>',
        status='<tickets><ticket_state id="site" granted="true"/></tickets>',
    )

    assert "--name n1.example.org" in notes
    assert "PATH=/var/lib/clusterd/tools" in notes
    assert "clusterctl ticket grant site" in notes


@pytest.mark.parametrize(("allowed", "kept"), [("n1", 1), ("n1 n2", 0)])
def test_drbd_fence_constraint_is_dropped_only_if_it_allows_every_node(
    allowed: str, kept: int
) -> None:
    tests = "".join(
        f'<expression id="e{each}" attribute="#uname" operation="ne" value="{each}"/>'
        for each in allowed.split()
    )
    text = text_of(
        nodes='<node id="1" uname="n1"/><node id="2" uname="n2"/>',
        resources='<primitive id="d" class="ocf" provider="linbit" type="drbd"/>',
        constraints='<rsc_location id="drbd-fence-by-handler-r0-d" rsc="d">'
        f'<rule id="r" role="Master" score="-INFINITY">{tests}</rule></rsc_location>',
    )

    result = import_cib(text)

    assert len(result.configuration.constraints) == kept
    assert any("drbd-fence-by-handler" in each.text for each in result.report)
