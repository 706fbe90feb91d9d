"""What the cluster knows about a resource follows it to its new name."""

from dataclasses import replace

import pytest

from clusterd.model.configuration import Configuration
from clusterd.model.replication import ReplicationRecord
from clusterd.model.resource import Group
from clusterd.model.status import Hold, HoldKind
from clusterd.state.backup import saved_part
from clusterd.state.command import Configure, ReportReplication, Restore, SetHold
from clusterd.state.formats import FORMAT
from clusterd.state.renames import follow_renames
from clusterd.state.reply import Refusal
from tests.unit.state.log import DBS, N1, N2, N3, promoted_on_n1

RECORD = ReplicationRecord(
    clone="dbs", agent=str(DBS.child.agent), revision=1, primary=N1
)


def clone(name, child):
    return replace(DBS, name=name, child=replace(DBS.child, name=child))


def configure(*resources):
    return Configure(text="", configuration=Configuration(resources=resources))


@pytest.fixture
def log():
    log = promoted_on_n1()
    log.state = replace(log.state, format=FORMAT)
    log.accepted(ReportReplication(node=N1, record=RECORD, wall=0.0))
    return log


def test_records_and_bans_follow_a_renamed_clone(log):
    log.accepted(SetHold(hold=Hold(kind=HoldKind.BAN, node=N2, resource="dbs")))

    log.accepted(configure(clone("new", "db")))

    status = log.state.status
    assert status.replications == (replace(RECORD, clone="new"),)
    assert status.promotion_of("new").node == N1
    assert [each.resource for each in status.holds] == ["new"]


def test_primitive_is_renamed_only_after_its_stop(log):
    renaming = configure(clone("new", "sql"))
    assert log.refused(renaming).why is Refusal.NOT_SAFE

    log.do(N1, "demote", "db:0")
    assert log.refused(renaming).why is Refusal.NOT_SAFE
    log.do(N1, "stop", "db:0")
    assert "runs on n2" in log.refused(renaming).text
    log.do(N2, "stop", "db:1")
    log.do(N3, "stop", "db:2")
    log.accepted(renaming)

    assert log.state.status.replications == (replace(RECORD, clone="new"),)


def test_record_follows_the_name_in_a_restored_backup(log):
    saved = saved_part(log.state)
    log.accepted(configure(clone("new", "db")))

    log.accepted(Restore(saved=saved, base=log.state.version, fingerprint=""))

    assert log.state.status.replications == (RECORD,)


def test_restore_does_not_rename_a_running_primitive(log):
    renamed = Configuration(resources=(clone("dbs", "sql"),))
    saved = replace(saved_part(log.state), configuration=renamed)

    refused = log.refused(Restore(saved=saved, base=log.state.version, fingerprint=""))

    assert "db cannot be renamed" in refused.text


@pytest.mark.parametrize(
    ("new", "expected"),
    [
        ({"bs": "a", "as": "b"}, {"bs": N1, "as": N2}),
        ({"old": "a", "as": "c", "bs": "b"}, {"old": N1, "bs": N2}),
        ({"as": "b"}, {"as": N2}),
        ({"ds": "d"}, {"as": N1, "bs": N2}),
    ],
    ids=["exchanged", "name-reused", "name-taken-over", "ambiguous"],
)
def test_record_stays_with_its_servers(log, new, expected):
    old = Configuration(resources=(clone("as", "a"), clone("bs", "b")))
    records = (replace(RECORD, clone="as"), replace(RECORD, clone="bs", primary=N2))
    status = replace(log.state.status, replications=records)
    state = replace(log.state, configuration=old, status=status)
    resources = tuple(clone(*each) for each in new.items())

    moved = follow_renames(state, Configuration(resources=resources))

    assert {e.clone: e.primary for e in moved.status.replications} == expected


def test_group_that_takes_in_another_does_not_get_its_ban(log):
    a, b = (replace(DBS.child, name=each) for each in "ab")
    old = (Group(name="one", members=(a,)), Group(name="two", members=(b,)))
    ban = Hold(kind=HoldKind.BAN, node=N2, resource="one")
    status = replace(log.state.status, holds=(ban,))
    state = replace(
        log.state, configuration=Configuration(resources=old), status=status
    )

    merged = Configuration(resources=(Group(name="two", members=(a, b)),))

    assert follow_renames(state, merged).status.holds == (ban,)
