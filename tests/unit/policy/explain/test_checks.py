"""`why_not`: the first failing check and its cause."""

from dataclasses import replace

import pytest

from clusterd.model.constraint import Constraint
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import Meta
from clusterd.model.score import INFINITY
from clusterd.model.status import Hold, HoldKind
from clusterd.policy.events import UnknownObjectError
from clusterd.policy.explain.findings import Subject, WhyNot
from clusterd.policy.explain.report import why_not
from tests.unit.policy.cluster import (
    Cluster,
    clone,
    cluster,
    hold,
    location,
    primitive,
    together,
    with_meta,
)
from tests.unit.policy.explain.scene import described


def _asked(live: Cluster, name: str, node: str) -> WhyNot:
    decision, describer = described(live.state())
    (found,) = why_not(decision, name, node, describer)
    return found


def _blocking(live: Cluster, name: str, node: str) -> tuple[Subject, str]:
    found = _asked(live, name, node).blocking
    assert found is not None
    return found.subject, found.text


def test_all_checks_pass_on_the_current_node() -> None:
    live = cluster(["n1", "n2"], [primitive("vip")]).settle()

    found = _asked(live, "vip", live.places("vip")[0])

    assert found.is_there
    assert found.shall_be_there
    assert found.blocking is None
    assert [check.subject for check in found.checks] == list(Subject)


def test_score_check_fails_if_another_node_is_better() -> None:
    wanted = [location("vip", "n1", 100)]
    live = cluster(["n1", "n2"], [primitive("vip")], wanted).settle()

    subject, text = _blocking(live, "vip", "n2")

    assert subject is Subject.SCORE
    assert text.startswith("n1 scores higher")


def test_ban_names_its_constraint() -> None:
    bans = [location("vip", "n2", -INFINITY)]
    live = cluster(["n1", "n2"], [primitive("vip")], bans).settle()

    found = _asked(live, "vip", "n2").blocking

    assert found is not None
    assert (found.subject, found.source) == (Subject.LOCATION, "vip-n2")


def test_ban_hold_names_its_author() -> None:
    live = cluster(["n1", "n2"], [primitive("vip")]).settle()
    ban = Hold(
        kind=HoldKind.BAN,
        node=NodeName("n2"),
        resource=ResourceName("vip"),
        author="bob",
    )
    live.status = hold(live.status, ban)

    found = _asked(live, "vip", "n2").blocking

    assert found is not None
    assert (found.text, found.source) == ("ban", "bob")


def test_lost_previous_node_blocks_before_scores() -> None:
    wanted = [location("vip", "n1", 100)]
    live = cluster(["n1", "n2", "n3"], [primitive("vip")], wanted).settle()
    live.members["n1"] = MemberState.LOST

    subject, text = _blocking(live, "vip", "n2")

    assert subject is Subject.HOME
    assert text == "was active on n1, which is lost and not yet fenced"


def test_colocation_check_includes_the_partners_failed_check() -> None:
    wanted: list[Constraint] = [together("vip", "db"), location("db", "n2", -INFINITY)]
    parts = [primitive("vip"), primitive("db")]
    live = cluster(["n1", "n2"], parts, wanted).settle()

    found = _asked(live, "vip", "n2").blocking

    assert found is not None
    assert found.subject is Subject.COLOCATION
    assert found.source == "vip-with-db"
    assert found.text == "must run with db, which is placed on n1"
    assert found.behind is not None
    assert (found.behind.subject, found.behind.source) == (Subject.LOCATION, "db-n2")


def test_colocation_cycle_terminates() -> None:
    wanted: list[Constraint] = [
        together("a", "b"),
        together("b", "a"),
        location("a", "n2", -INFINITY),
    ]
    live = cluster(["n1", "n2"], [primitive("a"), primitive("b")], wanted).settle()

    assert _blocking(live, "b", "n2")[0] is Subject.COLOCATION


@pytest.mark.parametrize(
    ("meta", "subject"),
    [
        (Meta(is_managed=False), Subject.MANAGED),
        (Meta(maintenance=True), Subject.MANAGED),
    ],
)
def test_unmanaged_resource_has_a_single_check(meta: Meta, subject: Subject) -> None:
    live = cluster(["n1", "n2"], [primitive("vip")]).settle()
    (vip,) = live.configuration.resources
    touched = (with_meta(primitive("vip"), meta),)
    assert vip.name == "vip"
    live.configuration = replace(live.configuration, resources=touched)

    found = _asked(live, "vip", "n2")

    assert [check.subject for check in found.checks] == [subject]
    assert found.blocking is not None


def test_quorum_check_fails_and_names_the_policy() -> None:
    live = cluster(["n1", "n2", "n3"], [primitive("vip")])
    live.has_quorum = False

    subject, text = _blocking(live, "vip", "n1")

    assert subject is Subject.QUORUM
    assert text == "no quorum, and no-quorum-policy is stop"


def test_clone_is_checked_through_its_unplaced_instance() -> None:
    copies = clone("all", primitive("each"), maximum=2)
    live = cluster(["n1", "n2", "n3"], [copies]).settle()
    (free,) = {"n1", "n2", "n3"} - set(live.places("each"))

    assert _asked(live, "all", free).shall_be_there is False


def test_standby_node_fails_the_node_check() -> None:
    live = cluster(["n1", "n2"], [primitive("vip")]).settle()
    away = Hold(kind=HoldKind.STANDBY, node=NodeName("n2"), author="alice")
    live.status = hold(live.status, away)

    found = _asked(live, "vip", "n2").blocking

    assert found is not None
    assert (found.subject, found.source) == (Subject.NODE, "alice")


def test_unknown_name_error_lists_the_known_names() -> None:
    decision, describer = described(cluster(["n1"], [primitive("vip")]).state())

    with pytest.raises(UnknownObjectError) as resource:
        why_not(decision, "vpi", "n1", describer)
    with pytest.raises(UnknownObjectError) as node:
        why_not(decision, "vip", "n9", describer)

    assert (resource.value.what, resource.value.known) == ("resource", ("vip",))
    assert (node.value.what, node.value.known) == ("node", ("n1",))
