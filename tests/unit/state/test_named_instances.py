"""Named clone instances, such as bundle replicas with addresses, are exclusive."""

from dataclasses import replace

import pytest

from clusterd.model.configuration import Configuration
from clusterd.model.names import InstanceName, ResourceName
from clusterd.model.resource import Clone, Release
from clusterd.model.status import Move
from clusterd.node.lease import exclusive_on
from clusterd.state.command import Clear, Configure, Evict, StartMove
from clusterd.state.held_resources import held_resources
from clusterd.views.resources import resource_document
from tests.unit.state.log import N1, N2, N3, Log, a_primitive, admitted

WEB = ResourceName("web")
NAMES = tuple(ResourceName(f"web-{number}") for number in range(2))
WEBS = Clone(
    name=WEB,
    child=a_primitive(ResourceName("httpd")),
    copies=tuple(map(a_primitive, NAMES)),
    maximum=2,
    promotable=True,
)


@pytest.fixture
def log() -> Log:
    """Three nodes; `web-0` is promoted on n1, `web-1` runs on n2."""
    log = admitted(N1, N2, N3)
    log.put(Configure(text="", configuration=Configuration(resources=(WEBS,))))
    for each in NAMES:
        log.probe(each)
    log.do(N1, "start", "web-0")
    log.do(N1, "promote", "web-0")
    log.do(N2, "start", "web-1")
    return log


def test_instance_does_not_start_while_it_may_run_elsewhere(log: Log) -> None:
    early = log.is_ordered(log.order(N3, "start", "web-0"))
    log.accepted(Evict(node=N1, session=1, reason="silent"))
    lost = log.is_ordered(log.order(N3, "start", "web-0"))
    held = held_resources(log.state, N1)

    log.accepted(Clear(node=N1, session=1, release=Release.PROCESS))

    assert (early, lost, held) == (False, False, {NAMES[0]: Release.PROCESS})
    assert log.is_ordered(log.order(N3, "start", "web-0"))


def test_former_anonymous_instance_counts_as_removed(log: Log) -> None:
    alike = replace(WEBS, copies=(), promotable=False)
    log.put(Configure(text="", configuration=Configuration(resources=(alike,))))
    log.do(N3, "start", "httpd:1")
    log.put(Configure(text="", configuration=Configuration(resources=(WEBS,))))
    exclusive = replace(alike, maximum=1)

    assert held_resources(log.state, N3)[ResourceName("httpd")] is Release.FENCE

    log.do(N3, "stop", "httpd:1")
    log.put(Configure(text="", configuration=Configuration(resources=(exclusive,))))
    log.probe(ResourceName("httpd"))
    log.do(N3, "start", "httpd:1")
    log.put(Configure(text="", configuration=Configuration(resources=(WEBS,))))
    log.order(N3, "stop", "httpd")

    assert exclusive_on(log.state, N3)[InstanceName("httpd:1")] == "process"


def test_promoted_max_covers_all_named_instances(log: Log) -> None:
    refused = log.is_ordered(log.order(N2, "promote", "web-1"))
    log.do(N1, "demote", "web-0")

    assert not refused
    assert log.is_ordered(log.order(N2, "promote", "web-1"))


def test_status_shows_each_instance_with_node_and_role(log: Log) -> None:
    document = resource_document(WEBS, log.state)

    found = [(e["name"], e["nodes"], e["role"]) for e in document["members"]]
    assert found == [("web-0", ["n1"], "promoted"), ("web-1", ["n2"], "unpromoted")]
    assert (document["state"], document["running"]) == ("started", 2)


def test_single_instance_can_move_but_the_template_cannot(log: Log) -> None:
    log.accepted(StartMove(move=Move(resource=NAMES[1], node=N3, source=N2)))
    log.do(N2, "stop", "web-1")
    begun = log.state.status.moves
    log.do(N3, "start", "web-1")
    common = StartMove(move=Move(resource=ResourceName("httpd"), node=N3, source=N2))

    assert (len(begun), log.state.status.moves) == (1, ())
    log.refused(common)
