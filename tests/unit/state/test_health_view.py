"""The findings of a health check."""

from dataclasses import replace

import pytest

from clusterd.model.names import NodeName
from clusterd.state.documents import HealthCheckDocument
from clusterd.state.replicated import Replicated
from clusterd.state.views.health import health_document
from clusterd.state.vitals import Vitals, VitalsResponse
from tests.fakes.backend import CONFIGURATION, START_WALL, FakeBackend

N1, N2, N3 = map(NodeName, ("n1", "n2", "n3"))
WELL = Vitals(
    node=N2,
    version="0.2.0",
    wall=START_WALL,
    disk_free=2**34,
    certificate_ends_wall=START_WALL + 365 * 86_400,
)


def _findings(
    found: VitalsResponse, text: str = CONFIGURATION, *others: str
) -> list[HealthCheckDocument]:
    """Return what is found when n1 is well and n2 is as given."""
    state = FakeBackend.with_nodes("n1", "n2", *(others or ("n3",)), text=text).state()
    well = VitalsResponse(node=N1, vitals=replace(WELL, node=N1))
    checks = health_document(state, [well, found])["checks"]
    return [each for each in checks if each["verdict"] != "ok"]


def test_a_cluster_that_is_well_has_one_line_for_each_check() -> None:
    """Whoever reads it sees what was looked at, not only what was found."""
    state = FakeBackend.with_nodes("n1", "n2", "n3").state()

    document = health_document(state, [VitalsResponse(node=N2, vitals=WELL)])

    names = [e["check"] for e in document["checks"] if e["check"] != "protection"]
    assert len(names) == len(set(names)) == 11
    assert {each["verdict"] for each in document["checks"]} == {"ok"}


@pytest.mark.parametrize(
    ("changes", "check", "words"),
    [
        ({"links": {N1: "connection refused"}}, "links", "n2 does not reach n1"),
        ({"lost_sizes": {N1: 1500}}, "packets", "packets of 1500 bytes"),
        ({"is_synchronised": False}, "clocks", "nothing keeps the clock of n2"),
        ({"missing_agents": ("ocf:clusterd:VIP",)}, "agents", "which vip needs"),
        ({"missing_secrets": ("ipmi",)}, "agents", "n2 has no secret ipmi"),
        ({"enabled_units": {"vip": ("web.socket",)}}, "units", "web.socket enabled"),
        ({"version": "0.10.0"}, "versions", "n1 runs 0.2.0, others 0.10.0"),
        ({"certificate_ends_wall": START_WALL - 1}, "certificates", "has expired"),
        ({"outdated": ("guard",)}, "versions", "n2 has the guard of an earlier"),
        ({"disk_free": 2**20}, "disk", "1 MiB free"),
        ({"is_punctual": False}, "timing", "no real-time priority"),
        ({"has_filter": False}, "timing", "no nftables"),
    ],
)
def test_what_is_wrong_is_found_and_says_what_to_do(
    changes: dict[str, object], check: str, words: str
) -> None:
    """One finding for one fault, with the node and the next step."""
    vitals = replace(WELL, **changes)  # type: ignore[arg-type]

    (found,) = _findings(VitalsResponse(node=N2, vitals=vitals))

    assert found["check"] == check
    assert words in found["text"]
    assert found["next"]


def test_a_clock_counts_as_wrong_only_beyond_doubt() -> None:
    """An answer that took four seconds says little about the clock."""
    ahead = VitalsResponse(
        node=N2, vitals=WELL, clock_offset=2.5, clock_uncertainty=0.1
    )

    assert "2.5 s ahead of n1" in _findings(ahead)[0]["text"]
    assert _findings(replace(ahead, clock_uncertainty=2.0)) == []


def test_who_does_not_answer_is_an_error() -> None:
    """Its other checks are unknown, not well."""
    (found,) = _findings(VitalsResponse(node=N2, error="no answer in time"))

    assert (found["verdict"], found["check"]) == ("error", "links")


def test_a_resource_that_waits_for_fencing_wants_a_device() -> None:
    """Otherwise a person has to get up."""
    text = CONFIGURATION.replace("release: kernel", "release: fence")

    (found,) = _findings(VitalsResponse(node=N2, vitals=WELL), text)

    assert "vip may start elsewhere only when" in found["text"]


def test_a_machine_without_a_cluster_can_be_examined() -> None:
    """Preflight: before `cluster init`."""
    document = health_document(Replicated(), [VitalsResponse(node=N1, vitals=WELL)])

    assert {each["verdict"] for each in document["checks"]} == {"ok"}
