"""Any release's tie-breaker is read, and the latest release reads the current one."""

from dataclasses import replace

import pytest

from clusterd.model.format_changes import PAIR_FORMAT
from tests.agents.tiebreakers import NEEDS_SANLOCK, blank, pair
from tests.compat.release import LATEST, each_release, released_tree

pytestmark = [pytest.mark.process, pytest.mark.parallel]

WON, NO_ROUND, LOST = 0, 7, 8


each_storage = pytest.mark.parametrize(
    "storage", ["directory", pytest.param("disk", marks=NEEDS_SANLOCK)]
)


def new_and_old(release, storage, directory):
    """Return two nodes, of which the second has the agent of a release."""
    location = blank(directory / "disk") if storage == "disk" else directory
    new, old = pair(location, directory)
    tree = released_tree(release)
    agent = tree / "resource_agents/Tiebreaker"
    return new, replace(old, agent=agent, extra={"PYTHONPATH": str(tree)})


@each_storage
@each_release(first_format=PAIR_FORMAT, earlier=pytest.mark.variation)
def test_claim_that_a_release_has_stored_still_decides(release, storage, tmp_path):
    nodes = new_and_old(release, storage, tmp_path)
    loser, winner = (each.having(round="1-a") for each in nodes)
    assert [winner.run(each).code for each in ("prepare", "claim")] == [0, WON]

    upgraded = replace(loser, parameters=winner.parameters)

    assert (loser.run("claim").code, upgraded.run("claim").code) == (LOST, WON)


@each_storage
def test_rounds_and_claims_of_one_version_bind_the_other(storage, tmp_path):
    new, old = new_and_old(LATEST, storage, tmp_path)

    for token, nodes in (("1-a", (old, new)), ("2-b", (new, old))):
        loser, winner = (each.having(round=token) for each in nodes)
        restarted = replace(
            loser, parameters=winner.parameters
        )  # On the other version.
        assert loser.run("prepare").code == 0

        assert winner.run("claim").code == WON

        assert loser.run("prepare").code == 0
        assert (loser.run("monitor").code, loser.run("claim").code) == (LOST, LOST)
        assert restarted.run("claim").code == WON
    assert old.having(round="1-a").run("claim").code == NO_ROUND
