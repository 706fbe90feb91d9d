"""The checkers catch a sample of mutants that fail quickly.

`python -m clusterd.sim --mutants` runs all of them.
"""

import pytest

from clusterd.sim.mutants.catalog import MUTANTS
from clusterd.sim.run import RunResult, run_scenario
from clusterd.sim.seeds import scenario_of

SEEDS_MAX = 2000
"""As for `--mutants`. Most seeds are skipped, and the first catch ends the search."""
FIRST_SEEDS = {
    "renews-despite-tiebreaker": 7,
    "guard-never-resets": 28,
    "resets-without-limit": 47,
    "thaws-too-late": 27,
    "promotes-former-primary": 112,
    "promotes-best-running-replica": 27,
    "writes-alone-unrecorded": 90,
    "records-lagging-replica": 44,
    "accepts-any-revision": 262,
}
"""Where the search begins. If it is slow, `--mutants --mutant NAME` finds the seed."""


def _first_violation(name: str, invariants: set[str]) -> RunResult | None:
    """Return the first run that violates one of `invariants`.

    A mutant may violate other invariants too.
    """
    product = MUTANTS[name]
    for seed in range(FIRST_SEEDS.get(name, 0), SEEDS_MAX):
        scenario = scenario_of(3, product, seed)
        if product.needs is not None and not product.needs(scenario):
            continue
        result = run_scenario(scenario, product)
        if result.violation is not None and result.violation.invariant in invariants:
            return result
    return None


@pytest.mark.variation_except(
    "commits-alone-committed-stays",
    "guard-leaves-addresses-at-most-one",
    "trusts-sigkill-at-most-one",
    "forgets-record-keeps-commits",
)
@pytest.mark.parametrize(
    ("mutant", "invariants"),
    [
        pytest.param("tells-no-guard", {"at-most-one"}, marks=pytest.mark.long),
        ("commits-alone", {"committed-stays", "same-state", "no-exception"}),
        ("answers-too-soon", {"acknowledged", "linearizable"}),
        ("guard-leaves-addresses", {"at-most-one"}),
        pytest.param("overlooks-deaths", {"status-is-true"}, marks=pytest.mark.long),
        ("guard-forgets-starving", {"at-most-one"}),
        ("guard-never-resets", {"at-most-one"}),
        ("resets-for-blocked-resource", {"reset-needs-evidence"}),
        ("kills-prerequisites-first", {"stops-in-order"}),
        ("resets-without-limit", {"resets-end"}),
        ("sends-all-resources", {"view-is-private"}),
        pytest.param("admits-without-log", {"no-log-no-lease"}, marks=pytest.mark.long),
        ("probes-with-new-parameters", {"keeps-its-parameters"}),
        ("renumbers-in-probe", {"keeps-its-number"}),
        ("plans-beside-failed-stop", {"refusal-ends"}),
        ("discards-outdated-plans", {"recovery-begins"}),
        ("skips-power-status", {"fenced-is-off"}),
        ("accepts-degraded-stop", {"at-most-one"}),
        ("trusts-sigkill", {"at-most-one"}),
        ("keeps-class-process", {"at-most-one"}),
        *(
            pytest.param(mutant, {invariant}, marks=pytest.mark.long)
            for mutant, invariant in (
                ("starts-before-proof", "at-most-one"),
                ("remembers-its-leader", "admits-no-quorum"),
                ("confirms-timing-at-once", "at-most-one"),
                ("overlooks-stalls", "no-log-no-lease"),
                ("forgets-restart-in-probe", "restart-happens"),
                ("plans-for-every-attribute", "unread-causes-no-plan"),
                ("drains-for-ever", "held-stop-ends"),
                ("syncs-only-the-holder", "proxies-converge"),
                ("trusts-stop-action", "at-most-one"),
                ("resumes-evicted-session", "at-most-one"),
                ("lists-no-waits", "waits-are-listed"),
                ("needs-its-partner", "survivor-keeps-lease"),
                ("waits-from-last-ack", "at-most-one"),
                ("hides-its-isolation", "one-holder-on-contact"),
                ("claims-to-have-stopped", "one-holder-on-contact"),
            )
        ),
        ("renews-despite-tiebreaker", {"at-most-one"}),
        ("thaws-too-late", {"at-most-one"}),
        ("promotes-former-primary", {"outdated-stays-replica"}),
        ("promotes-best-running-replica", {"keeps-commits"}),
        ("writes-alone-unrecorded", {"keeps-commits"}),
        ("forgets-record", {"keeps-commits"}),
        *(
            pytest.param(each, {"keeps-commits"}, marks=pytest.mark.long)
            for each in (
                "counts-unrecorded-replica",
                "records-lagging-replica",
                "assumes-its-setting",
                "assumes-complete-replicas",
                "skips-catch-up",
                "ignores-record",
                "accepts-any-revision",
            )
        ),
        ("drains-old-writer", {"one-writer"}),
        *(
            pytest.param(each, {"comes-to-rest"}, marks=pytest.mark.long)
            for each in (
                "ignores-failed-plan",
                "waits-for-hung-planner",
                "waits-for-hung-runner",
                "waits-for-hung-guard",
            )
        ),
    ],
    ids=lambda each: each if isinstance(each, str) else min(each),
)
def test_mutant_violates_the_expected_invariant(
    mutant: str, invariants: set[str]
) -> None:
    result = _first_violation(mutant, invariants)

    assert result is not None
    assert result.violation is not None
    assert result.lines[-1].endswith(result.violation.text)
