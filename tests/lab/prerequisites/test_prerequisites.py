"""With a prerequisite broken, the status is true and the alerts are few."""

import pytest

from tests.lab.debian import can_install_packages, clusterd_package
from tests.lab.prerequisites.campaign import STEADY_AFTER, start_campaign
from tests.lab.prerequisites.items import SITES
from tests.lab.prerequisites.model import cases_of
from tests.lab.prerequisites.site import running_site

pytestmark = [
    pytest.mark.lab,
    pytest.mark.variation,
    pytest.mark.skipif(
        not can_install_packages(), reason="needs root, systemd and APT"
    ),
]

RESULTS = ".test-results/prerequisites.jsonl"
SAMPLE = (
    "shop-user-standbys",
    "front-check-command-holder",
    "weblb-listener-port-holder",
)


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    return clusterd_package(tmp_path_factory.mktemp("package"))


@pytest.fixture(scope="class")
def results(request, package, tmp_path_factory):
    """Start the selected cases of the class on one site; yield their futures."""
    tests = [each for each in request.session.items if each.cls is request.cls]
    cases = [each.callspec.params["case"] for each in tests]
    services = {each.name: each for case in cases for each in case.item.services}
    file = request.config.rootpath / RESULTS
    file.parent.mkdir(exist_ok=True)
    directory = tmp_path_factory.mktemp("site")
    with running_site(directory, package, [*services.values()]) as site:
        yield start_campaign(site, cases, file, request.cls.steady_after)


def each_of(cases):
    return pytest.mark.parametrize("case", cases, ids=lambda each: each.id)


def check(results, case):
    result = results[case.id].result()
    assert result.violations == [], result


class TestSample:
    """Repairs each fault as soon as its first message has arrived."""

    steady_after = 0.0

    @each_of([each for each in cases_of(SITES["web"]) if each.id in SAMPLE])
    def test_rules_hold(self, results, case):
        check(results, case)
        assert results[case.id].result().outcome == "reported"


@pytest.mark.long
class TestWeb:
    steady_after = STEADY_AFTER

    @each_of(cases_of(SITES["web"]))
    def test_rules_hold(self, results, case):
        check(results, case)


@pytest.mark.long
class TestDatabases:
    steady_after = STEADY_AFTER

    @each_of(cases_of(SITES["databases"]))
    def test_rules_hold(self, results, case):
        check(results, case)


@pytest.mark.long
class TestMachines:
    steady_after = STEADY_AFTER

    @each_of(cases_of(SITES["machines"]))
    def test_rules_hold(self, results, case):
        check(results, case)
