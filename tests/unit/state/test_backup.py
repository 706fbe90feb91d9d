"""What a backup contains, and what a restore makes of it."""

from dataclasses import fields, replace

import pytest

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.balancer_state import BalancerState
from clusterd.model.cib import CibConstraint
from clusterd.model.fencing import FenceAction
from clusterd.model.status import Hold, HoldKind, Operation, Status
from clusterd.model.user import Role, User
from clusterd.state import command as commands
from clusterd.state.backup import COPIED_FIELDS, Backup, is_empty, saved_part
from clusterd.state.configuration import UNCONFIRMED_RESTORE
from clusterd.state.load_balancers.api_records import declared_configuration
from clusterd.state.operations import rejection_reason
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Refusal
from clusterd.wire.backup import BACKUPS
from tests.fakes.backend import CONFIGURATION, FakeBackend
from tests.fakes.lbaas import SETTINGS, Lbaas
from tests.unit.state.log import file_version

SAVED = {
    Replicated: f"{' '.join(COPIED_FIELDS)} format versions members status users"
    " balancers",
    Status: "holds attributes",
    BalancerState: "name drains",
    User: "name role author since_wall",
}
NOT_SAVED = {
    Replicated: "index coordinator term next_raft_id tokens history fencings done named"
    " destroyed_by timing restored user_tokens excludes_format_2 is_upgraded secrets"
    " unloaded_secrets excludes_format_3 takeovers tiebreaker excludes_format_4"
    " excludes_format_5 excludes_format_6"
    " resets_by_default unique_id",
    Status: "history fail_counts moves rollouts removed promotions killed rejoins"
    " replications resets"
    " preferred notifications",
    BalancerState: "revision version instances addresses writers reports removed"
    " cookie_key switchovers",
    User: "fingerprint expires_wall",
}
"""Runtime state and credentials."""

TEXT = f"""{CONFIGURATION}
load-balancers:
  web:
    address: 203.0.113.11
    listeners:
      http: {{port: 80, members: [192.0.2.21:8080, 192.0.2.22:8080]}}
{SETTINGS}"""
NODES = ("n1", "n2", "n3")
MAINTENANCE = Hold(kind=HoldKind.MAINTENANCE, author="bob")


def _set(backend, kind, name, value, node=""):
    change = AttributeChange(node=node, name=name, kind=kind, value=value)
    assert isinstance(
        backend.commit(commands.SetAttributes(changes=(change,))), Accepted
    )


def _constraint(node):
    attributes = {"rsc": "vip", "node": node, "score": "-INFINITY"}
    found = CibConstraint(kind="rsc_location", id="fence", attributes=attributes)
    hold = Hold(kind=HoldKind.CONSTRAINT, resource="vip", constraint=found)
    return commands.SetConstraint(name="fence", hold=hold, base=10**6)


def _user(name, fingerprint):
    user = User(name=name, role=Role.OPERATE, fingerprint=fingerprint, expires_wall=9e9)
    return commands.SetUser(user=user)


@pytest.fixture
def old():
    """Return a cluster with something in every saved field."""
    backend = FakeBackend.with_nodes(*NODES, text=TEXT)
    configuration = backend.replicated.configuration
    Lbaas(backend).create("loadbalancer", name="shop")
    for command in (
        commands.Configure(text=f"{TEXT}# again\n", configuration=configuration),
        commands.SetHold(hold=Hold(kind=HoldKind.BAN, node="n1", resource="vip")),
        commands.SetHold(hold=Hold(kind=HoldKind.STANDBY, node="n3")),
        commands.SetFile(name="ocf:acme:Shop", version=file_version(b"old")),
        commands.SetFile(name="ocf:acme:Shop", version=file_version(b"new")),
        commands.SetDrain(balancer="web", target="192.0.2.22:8080"),
        _constraint("n3"),
        _user("carol", "c0ffee"),
    ):
        assert isinstance(backend.commit(command), Accepted), command
    _set(backend, AttributeKind.PERMANENT, "rack", "a", node="n3")
    _set(backend, AttributeKind.TRANSIENT, "pingd", "1", node="n2")
    _set(backend, AttributeKind.CLUSTER, "generation", "7")
    _set(backend, AttributeKind.TICKET, "payroll", "standby")
    return backend


def _saved(backend):
    return BACKUPS.unpack(BACKUPS.pack(Backup(state=saved_part(backend.state())))).state


def _restore(target, saved):
    command = commands.Restore(
        saved=saved, fingerprint="ca", base=target.state().version
    )
    assert isinstance(target.commit(command), Accepted)
    target.settle()
    return target


def _fresh(*nodes):
    return FakeBackend.with_nodes(*nodes or NODES, text="")


def _confirmed(backend):
    backend.commit(commands.ConfirmRestore())
    backend.settle()
    return backend.state()


def _values(backend, kind):
    found = backend.state().status.attributes
    return {each.name: each.value for each in found if each.kind is kind}


@pytest.mark.parametrize("kind", SAVED, ids=lambda kind: kind.__name__)
def test_every_field_is_either_saved_or_declared_as_runtime_state(kind):
    """For a new field: see `state.backup`, and give it a value in the fixture `old`."""
    declared = [*SAVED[kind].split(), *NOT_SAVED[kind].split()]

    assert sorted(each.name for each in fields(kind)) == sorted(declared)


def test_saved_part_has_exactly_the_saved_fields(old):
    saved, blank = _saved(old), Replicated()

    names = (each.name for each in fields(Replicated))
    present = {name for name in names if getattr(saved, name) != getattr(blank, name)}
    assert present == set(SAVED[Replicated].split())
    assert b"c0ffee" not in BACKUPS.pack(Backup(state=saved))


def test_backup_of_a_restored_cluster_equals_the_original_backup(old):
    def comparable(state):
        holds = tuple(replace(each, index=0) for each in state.status.holds)
        return replace(state, status=replace(state.status, holds=holds))

    new = _restore(_fresh(), _saved(old))
    unconfirmed = _saved(new)
    _confirmed(new)

    assert comparable(unconfirmed) == comparable(_saved(old))
    assert comparable(_saved(new)) == comparable(_saved(old))
    assert _values(new, AttributeKind.TRANSIENT) == {}


def test_nothing_starts_until_the_restore_is_confirmed(old):
    new = _restore(_fresh(), _saved(old))
    configuration = new.state().configuration
    start = Operation(
        operation_id="x", node="n2", session=1, instance="vip", operation="start"
    )

    refusals = [
        new.commit(commands.ClearHold(kind=HoldKind.MAINTENANCE)),
        new.commit(commands.ClearHold()),
        new.commit(commands.SetHold(hold=replace(MAINTENANCE, until_wall=1.0))),
    ]
    new.commit(commands.Configure(text=TEXT, configuration=configuration))
    new.settle()

    assert [each.why for each in refusals] == [Refusal.NOT_SAFE] * 3
    assert "not confirmed" in rejection_reason(new.state(), start)
    assert new.running == set()
    _confirmed(new)
    assert {node for node, name in new.running if name == "vip"} == {"n2"}


def test_maintenance_in_the_backup_outlasts_the_confirmation(old):
    old.commit(commands.SetHold(hold=MAINTENANCE))
    new = _restore(_fresh(), _saved(old))

    assert MAINTENANCE in _confirmed(new).status.holds
    assert new.running == set()


def test_restore_grants_no_ticket_and_revokes_none(old):
    for name in ("payroll", "mail"):
        _set(old, AttributeKind.TICKET, name, "granted")
    new = _fresh()
    _set(new, AttributeKind.TICKET, "mail", "granted")

    _restore(new, _saved(old))

    assert _values(new, AttributeKind.TICKET) == {
        "payroll": "standby",
        "mail": "granted",
    }


def test_restore_revives_no_certificate_and_locks_nobody_out(old):
    saved = _saved(old)
    old.commit(commands.RemoveUser(name="carol"))
    old.commit(_user("dave", "d00d"))

    state = _restore(old, saved).state()

    assert [(e.name, e.role, e.fingerprint) for e in state.users] == [
        ("carol", Role.OPERATE, ""),
        ("dave", Role.OPERATE, "d00d"),
    ]


def test_holds_and_attributes_of_absent_nodes_are_left_out(old):
    new = _restore(_fresh("n1", "n2", "other"), _saved(old))

    assert {each.node for each in _confirmed(new).status.holds} == {"n1", None}
    assert _values(new, AttributeKind.PERMANENT) == {}


def test_restore_over_a_running_cluster_stops_nothing_and_reuses_no_version(old):
    saved = _saved(old)
    declared = declared_configuration(saved)
    old.commit(commands.Configure(text="mistake", configuration=declared))
    old.commit(commands.SetDrain(balancer="web", target="192.0.2.21:8080"))
    old.commit(_constraint("n1"))
    _set(old, AttributeKind.CLUSTER, "later", "1")
    old.settle()
    running = set(old.running)

    state = _restore(old, saved).state()

    assert old.running == running
    assert [each.version for each in state.versions] == [1, 2, 3, 4, 5]
    assert [state.versions[at].text for at in (2, 4)] == ["mistake", f"{TEXT}# again\n"]
    assert state.balancers["web"].drains == saved.balancers["web"].drains
    assert _values(old, AttributeKind.CLUSTER) == {"generation": "7"}
    constraints = [each.constraint for each in state.status.holds if each.constraint]
    assert [each.get("node") for each in constraints] == ["n1"]


def test_restore_keeps_the_agent_of_a_resource_that_has_yet_to_stop(old):
    agent = str(next(old.replicated.configuration.primitives()).agent)
    old.commit(commands.SetFile(name=agent, version=file_version()))

    _restore(old, _saved(_fresh()))

    assert [each.name for each in old.replicated.files] == [agent]


def test_restore_is_refused_after_a_concurrent_configuration_change(old):
    before = old.state()

    reply = old.commit(commands.Restore(saved=Replicated(), fingerprint="", base=0))

    assert reply.why is Refusal.CONFLICT
    assert saved_part(old.state()) == saved_part(before)


def test_cluster_with_only_users_is_empty_but_not_one_with_a_ticket():
    new = _fresh()
    new.commit(_user("dave", "d00d"))
    assert is_empty(new.state())

    _set(new, AttributeKind.TICKET, "mail", "granted")
    assert not is_empty(new.state())


def test_operator_cannot_fence_a_node_until_the_restore_is_confirmed(old):
    new = _restore(_fresh(), _saved(old))
    fence = commands.StartFencing(
        target="n3", action=FenceAction.OFF, reason="hangs", by_operator=True
    )

    assert new.commit(fence) == UNCONFIRMED_RESTORE
    assert not new.state().fencings
    _confirmed(new)
    assert isinstance(new.commit(fence), Accepted)
