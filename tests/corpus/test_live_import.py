"""Imported CIBs converge, and their agents get what the original CIB specifies.

    pytest tests/corpus/test_live_import.py --corpus DIR [--long -s]

With `--long`, every CIB without remote or guest nodes runs, and the share that comes
through whole is printed with the causes for the others.
"""

import sys
import tarfile

import pytest

from tests.cibs import read_cib
from tests.corpus.live_import import Verdict, check, has_remote_nodes

SAMPLE = ("bug-5059", "novell-239087", "promoted-10")
"""Promotion scores, operation defaults, and a globally unique clone."""

INTENDED = {
    # Pacemaker assigns the second instance to a node without a partner, and drops it.
    # A running cluster starts it beside the free partner.
    "bug-5059": (
        "outcome: p_stateful1: 1 x monitor 10000, not 0",
        "outcome: p_stateful1: 2 x start 0, not 1",
        "outcome: p_stateful2: 1 x monitor 10000, not 0",
        "outcome: p_stateful2: 2 x start 0, not 1",
    ),
    # Pacemaker starts it although the clone that it must be colocated with cannot run.
    "unrunnable-2": (
        "outcome: openstack-aodh-listener: 0 x monitor 60000, not 3",
        "outcome: openstack-aodh-listener: 0 x start 0, not 3",
    ),
}
"""The differences that follow from the rule for interleaved clones (TRP-20)."""

WHOLE_MIN = 0.97


@pytest.fixture(scope="module")
def texts(request: pytest.FixtureRequest) -> dict[str, bytes]:
    """Return the corpus's CIBs by name."""
    directory = request.config.getoption("--corpus")
    if directory is None:
        pytest.skip("no --corpus given")
    with tarfile.open(directory / "cases.tar.xz") as packed:
        return {
            each.name.rpartition("/")[2].removesuffix(".xml"): file.read()
            for each in packed
            if each.name.endswith(".xml") and (file := packed.extractfile(each))
        }


def test_sample_runs_like_the_original(texts: dict[str, bytes]) -> None:
    faults = {name: check(texts[name]).faults for name in SAMPLE}

    assert faults == {name: INTENDED.get(name, ()) for name in SAMPLE}


@pytest.mark.long
def test_every_cib_converges_and_differs_only_as_reported(
    texts: dict[str, bytes],
) -> None:
    verdicts: dict[str, Verdict] = {}
    for name, text in sorted(texts.items()):
        if not has_remote_nodes(read_cib(text)):
            found = verdicts[name] = check(text)
            for cause in (*found.losses[:3], *found.faults[:3]):
                sys.stdout.write(f"{name}: {cause}\n")
    whole = sum(
        not each.losses and each.faults == INTENDED.get(name, ())
        for name, each in verdicts.items()
    )
    sys.stdout.write(f"{whole} of {len(verdicts)} CIBs come through whole\n")
    refused = sum(bool(each.refusals) for each in verdicts.values())
    sys.stdout.write(f"{refused} have a fence device that must be replaced\n")

    unreported = {n: e.unreported for n, e in verdicts.items() if e.unreported}
    assert unreported == INTENDED
    assert whole >= WHOLE_MIN * len(verdicts)
