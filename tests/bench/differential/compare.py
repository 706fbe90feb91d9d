"""Run both schedulers on one seed's CIB and classify the differences."""

import tempfile
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path

from tests.bench.differential.known_differences import Ask, explanation
from tests.bench.differential.legacy_cib import to_legacy_cib
from tests.bench.differential.oracle import ask
from tests.bench.differential.ours import decided
from tests.bench.differential.random_history import OracleError, random_cib
from tests.bench.differential.variants import variant
from tests.bench.differential.verdict import Verdict, differing_lines, differing_parts

BASE_FILE_DIFFERS = "the unedited file already differs"


@dataclass(frozen=True, slots=True, kw_only=True)
class Outcome:
    """The result for one seed."""

    seed: int
    cib: bytes = b""
    differing: frozenset[str] = frozenset()
    """Names of the parts that differ; `crash` if ours died."""
    lines: tuple[str, ...] = ()
    known: tuple[str, ...] = ()
    """The known differences that explain all of it."""
    error: str = ""
    """Why `crm_simulate` gave no result."""
    edits: tuple[str, ...] = ()
    """For a variant: the name of its base file, then the edits."""

    @property
    def unexplained(self) -> bool:
        """Whether there is a difference that no known cause explains."""
        return bool(self.differing) and not self.known


def compare(seed: int, *, rare: bool = False, files: tuple[Path, ...] = ()) -> Outcome:
    """Decide the input of a seed twice: a random cluster, or a variant of a file."""
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        if files:
            cib, edits = variant(files, seed)
            outcome = replace(compare_cib(seed, cib, oracle_in(directory)), edits=edits)
            file = next(each for each in files if each.stem == edits[0])
            if outcome.unexplained and _differs_itself(file):
                return replace(outcome, known=(BASE_FILE_DIFFERS,))
            return outcome
        try:
            cib = random_cib(seed, directory, rare=rare)
        except OracleError as error:
            return Outcome(seed=seed, error=str(error))
        return compare_cib(seed, cib, oracle_in(directory))


@cache
def _differs_itself(file: Path) -> bool:
    """Return whether the schedulers already disagree on the unedited file."""
    with tempfile.TemporaryDirectory() as name:
        outcome = compare_cib(
            0, to_legacy_cib(file.read_bytes()), oracle_in(Path(name))
        )
    return bool(outcome.differing)


def oracle_in(directory: Path) -> Ask:
    """Return a function that runs `crm_simulate` in `directory`."""
    source = directory / "input.xml"

    def asked(cib: bytes) -> Verdict:
        source.write_bytes(cib)
        return ask(source, directory)

    return asked


def compare_cib(seed: int, cib: bytes, oracle: Ask) -> Outcome:
    """Run both schedulers on `cib` and classify the differences."""
    try:
        theirs = oracle(cib)
        ours = decided(cib)
        apart = differing_parts(ours, theirs)
        known = explanation(cib, theirs, oracle) if apart else ()
    except OracleError as error:
        return Outcome(seed=seed, cib=cib, error=str(error))
    except Exception as error:  # noqa: BLE001  # Any escape is a finding.
        line = f"{type(error).__name__}: {error}"
        return Outcome(
            seed=seed, cib=cib, differing=frozenset({"crash"}), lines=(line,)
        )
    return Outcome(
        seed=seed,
        cib=cib,
        differing=apart,
        lines=tuple(differing_lines(ours, theirs)),
        known=known,
    )
