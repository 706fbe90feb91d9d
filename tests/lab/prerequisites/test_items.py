"""The table of prerequisites agrees with the manual."""

import pytest

from tests.lab.howto.page import section
from tests.lab.prerequisites.items import SITES

ITEMS = [item for items in SITES.values() for item in items]


def words(text):
    return " ".join(text.split())


@pytest.mark.parametrize("item", ITEMS, ids=lambda each: each.name)
def test_item_quotes_its_how_to(item):
    assert item.quote in words(section(item.page))


def test_checklist_has_a_drill_for_exactly_the_faults_that_only_a_start_shows():
    lines = section("production-checklist.md", "A last test").splitlines()
    rows = [each.split("|") for each in lines if each.startswith("| ")][2:]

    assert {fault.strip() for _, fault, _, _ in rows} == {
        each.unseen for each in ITEMS if each.unseen
    }
    assert all("`clusterctl " in drill for _, _, drill, _ in rows)
    assert all(each.unseen_outage in words(" ".join(lines)) for each in ITEMS)


@pytest.mark.parametrize("items", SITES.values(), ids=SITES)
def test_no_name_of_a_service_contains_another(items):
    names = {each.name for item in items for each in item.services}

    assert [(a, b) for a in names for b in names - {a} if a in b] == []
