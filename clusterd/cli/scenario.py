"""Load the input of `simulate` and `explain` from the daemon or a CIB file."""

from clusterd.analysis.scenario import CibScenario, LiveScenario, scenario_from
from clusterd.cli.cib_files import read_cib_file
from clusterd.cli.session import Session
from clusterd.config.cib.reader import read
from clusterd.policy.decide import execution_date


def read_cib_scenario(file: str, at: float | None, clock: float) -> CibScenario:
    """Read a CIB (- is stdin). `at` defaults to its execution date, then to `clock`.

    Raises CibError or OSError.
    """
    text = read_cib_file(file)
    parsed = read(text, file=file)
    if at is None:
        written = execution_date(parsed.cib)
        at = clock if written is None else written
    warnings = tuple(each.render() for each in parsed.warnings)
    return CibScenario(title=file, cib=parsed.cib, at=at, warnings=warnings)


def live_scenario(session: Session, at: float | None = None) -> LiveScenario:
    """Fetch the cluster's state; `at` overrides the time. Raises ApiError."""
    return scenario_from(session.status(), session.query("state"), at)
