"""`clusterctl simulate`: run the scheduler on the live state or on files."""

import json
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from difflib import get_close_matches
from pathlib import Path
from typing import Unpack

import click

from clusterd.analysis.documents import ReplayDocument, SavedInputDocument
from clusterd.analysis.scenario import (
    LiveScenario,
    Scenario,
)
from clusterd.analysis.simulation import (
    Simulation,
    SimulationDocument,
    run_simulation,
    run_with_failures,
    simulation_document,
)
from clusterd.api.client import describe_os_error
from clusterd.api.protocol import Exit
from clusterd.cli.click_types import Command
from clusterd.cli.config_files import FileOptions, read_config_file
from clusterd.cli.errors import CommandLineError, file_errors
from clusterd.cli.layout import line
from clusterd.cli.options import DOCUMENT_FORMATS, saved_option, session_options
from clusterd.cli.preview import with_config_text
from clusterd.cli.private_files import protect_stdout, write_private_text
from clusterd.cli.render.simulation import render_simulation
from clusterd.cli.replay import (
    list_saved_inputs,
    render_replay_result,
    render_saved_inputs,
    replay,
)
from clusterd.cli.scenario import live_scenario, read_cib_scenario
from clusterd.cli.session import Session, inform, now_wall
from clusterd.cli.simulation_events import (
    EventOptions,
    event_options,
    parse_events,
    parse_result,
    parse_timestamp,
)
from clusterd.config.cib.errors import CibError
from clusterd.policy.decide import Decision
from clusterd.policy.events import Event, NodeEvent, OperationEvent, UnknownObjectError
from clusterd.policy.output.comparison import document
from clusterd.policy.output.dot import dot_lines


class SimulateOptions(EventOptions):
    """The arguments and options of `simulate`."""

    file_args: tuple[str, ...]
    files: tuple[str, ...]
    cib_dir: str | None
    config: str | None
    transition: str | None
    transitions: bool
    saved: str | None
    at: str | None
    output_format: str
    out: str | None


NAMES_MAX = 10
"""The most names to suggest for an unknown one."""

FORMATS = ("view", "corpus", "dot", "scores")


@click.command(cls=Command)
@click.argument("file_args", nargs=-1, metavar="[FILE]...")
@click.option(
    "--cib", "files", multiple=True, metavar="FILE",
    help="Use a CIB file (from `cibadmin --query`) instead of the live state; - is"
    " stdin. Further CIB files may be given as arguments.",
)  # fmt: skip
@click.option(
    "--config", metavar="FILE",
    help="Simulate the live cluster as if configuration FILE had been applied.",
)  # fmt: skip
@click.option(
    "--cib-dir", metavar="DIR", help="Simulate every CIB file (*.xml) in DIR."
)
@click.option(
    "--transition", metavar="ID",
    help="Rerun the scheduler on the saved input of a past transition, and report"
    " whether the result is the same. Inputs are saved on the coordinator (Raft"
    " leader).",
)  # fmt: skip
@click.option(
    "--transitions",
    is_flag=True,
    help="List the transitions whose scheduler input is saved.",
)
@saved_option
@click.option(
    "--at", metavar="TIME",
    help="Evaluate time-based rules at the given time, such as 2026-02-28T12:30Z."
    " [default: the CIB's execution-date if it has one, else now]",
)  # fmt: skip
@click.option(
    "--format", "output_format", type=click.Choice(FORMATS), default="view",
    help="Output format. view: the normal output (see -o); corpus: JSON for comparing"
    " schedulers; dot: the transition graph for Graphviz; scores: the placement"
    " scores.",
)  # fmt: skip
@click.option("--out", metavar="DIR", help="Write one output file per CIB into DIR.")
@event_options
@session_options(*DOCUMENT_FORMATS)
def simulate(session: Session, **options: Unpack[SimulateOptions]) -> int:
    """Show what the cluster would do now, or after simulated events.

    Nothing is changed, and no daemon is needed for CIB files or saved scheduler
    inputs. The output starts with the interruptions. `-o wide` adds every node,
    resource and step; steps with the same number would run in parallel. Exits with 10
    if there are actions, 0 if there are none, and 64 if a file cannot be read (the
    other files are still shown).

    Examples:
      clusterctl simulate --node-fail node2
      clusterctl simulate --node-down node2 --node-down node3 -o json
      clusterctl simulate --config site.yaml --node-fail node2
      clusterctl simulate --partition node1,node2/node3
      clusterctl simulate --op db_monitor_10000@node1=7
      clusterctl simulate --node-fail node1 --op-fail db_start_0@node2=1
      clusterctl simulate --cib cib.xml --node-fail node2
      clusterctl simulate --cib-dir cases --format corpus --out results
      clusterctl simulate --transitions
      clusterctl simulate --transition 7-12
    """
    if options["transitions"]:
        return _list_saved(session, options["saved"])
    failures = tuple(map(parse_result, options["op_fail"]))
    if failures and options["output_format"] != "view":
        raise CommandLineError(
            "--op-fail requires --format view, because the other formats cannot show"
            " two transitions"
        )
    run = _Simulator(
        events=parse_events(options),
        failures=failures,
        output_format=options["output_format"],
    )
    at = parse_timestamp(options["at"]) if options["at"] is not None else None
    named = (*options["files"], *options["file_args"])
    paths = list(_paths(named, options["cib_dir"]))
    replayed: ReplayDocument | None = None
    if options["transition"] is not None:
        result = replay(options["transition"], options["saved"])
        replayed = result.document
        found: list[list[Simulation] | None] = [run.run_scenario(result.scenario)]
    elif named or options["cib_dir"] is not None:
        clock = now_wall()
        found = [run.run_file(path, at, clock) for path in paths]
    else:
        live = _live_scenario(session, at, options["config"])
        found = [run.run_scenario(live.with_sample(run.named_nodes))]
    return _output_results(session, options, found, replayed)


def _live_scenario(
    session: Session, at: float | None, file: str | None
) -> LiveScenario:
    scenario = live_scenario(session, at)
    if file is None:
        return scenario
    written: FileOptions = {"file": file, "file_option": None, "variables": ()}
    return with_config_text(session, scenario, read_config_file(written))


@dataclass(frozen=True, slots=True, kw_only=True)
class _Simulator:
    """Runs each scenario with the same events, failures and output format."""

    events: tuple[Event, ...]
    failures: tuple[OperationEvent, ...]
    output_format: str

    @property
    def named_nodes(self) -> list[str]:
        """The nodes that the events and failures concern."""
        events = (*self.events, *self.failures)
        return [e.node for e in events if isinstance(e, NodeEvent | OperationEvent)]

    def run_scenario(self, scenario: Scenario) -> list[Simulation]:
        """Simulate one scenario. Raises CommandLineError."""
        try:
            return self._run(scenario)
        except UnknownObjectError as error:
            raise CommandLineError(
                f"{scenario.title}: {_format_unknown_name(error)}"
            ) from None

    def _run(self, scenario: Scenario) -> list[Simulation]:
        if self.failures:
            return [*run_with_failures(scenario, self.events, self.failures)]
        return [
            run_simulation(scenario, self.events, scores=self.output_format == "scores")
        ]

    def run_file(
        self, path: str, at: float | None, clock: float
    ) -> list[Simulation] | None:
        """Simulate one CIB file; on error, print the error and return None."""
        try:
            return self._run(read_cib_scenario(path, at, clock))
        except CibError as error:
            inform(str(error))
        except UnknownObjectError as error:
            inform(f"{path}: {_format_unknown_name(error)}")
        except OSError as error:
            inform(f"{path}: {describe_os_error(error)}")
        return None


def _format_unknown_name(error: UnknownObjectError) -> str:
    """Format the error with the known names, or the closest ones if there are many."""
    if len(error.known) > NAMES_MAX:
        near = get_close_matches(error.name, error.known, n=NAMES_MAX, cutoff=0)
        return f"{error}\n  hint: closest matches: {', '.join(near)}"
    hint = f"\n  hint: available: {', '.join(error.known)}" if error.known else ""
    return f"{error}{hint}"


def _list_saved(session: Session, directory: str | None) -> int:
    saved, errors = list_saved_inputs(directory)
    if session.is_data_output:
        session.print_list(SavedInputDocument, saved)
    else:
        session.print_lines(render_saved_inputs(saved, time.localtime))
    for each in errors:
        session.inform(each)
    return Exit.REFUSED if errors else Exit.DONE


def _output_results(
    session: Session,
    options: SimulateOptions,
    simulations: Sequence[list[Simulation] | None],
    replayed: ReplayDocument | None,
) -> int:
    """Print or write the results and return the exit code."""
    output_format = options["output_format"]
    found = [each for of_one in simulations for each in of_one or ()]
    if output_format == "view":
        _show(session, found, replayed)
    else:
        _write(session, found, output_format, options["out"])
    if None in simulations:
        return Exit.USAGE
    differs = output_format == "view" and any(map(_has_actions, found))
    return Exit.DIFFERS if differs else Exit.DONE


def _paths(named: Sequence[str], directory: str | None) -> Iterator[str]:
    yield from named
    if directory is None:
        return
    if not Path(directory).is_dir():
        raise CommandLineError(f"{directory}: no such directory")
    yield from (str(each) for each in sorted(Path(directory).glob("*.xml")))


def _has_actions(simulation: Simulation) -> bool:
    describer = simulation.result.hypothetical.describer
    return any(
        not each.action.pseudo and describer.is_carried_out(each.action)
        for each in simulation.decision.graph.synapses
    )


def _show(
    session: Session, simulations: list[Simulation], replayed: ReplayDocument | None
) -> None:
    documents = [simulation_document(each) for each in simulations]
    if replayed is not None:
        documents[0]["replay"] = replayed
    if session.is_data_output:
        session.print_list(SimulationDocument, documents)
        return
    for number, found in enumerate(documents):
        if number:
            session.write("")
        lines = render_simulation(
            found,
            session.table_width,
            is_wide=session.output == "wide",
            is_one_of_several=len(documents) > 1,
        )
        session.print_lines(lines)
        for warning in found["warnings"]:
            session.inform(warning)
    if replayed is not None:
        session.print_lines((line(render_replay_result(replayed)),))


_FILE_FORMATS: dict[str, tuple[str, Callable[[Decision], str]]] = {
    "corpus": ("json", lambda decision: json.dumps(document(decision), indent=1)),
    "dot": ("dot", lambda decision: "\n".join(dot_lines(decision.world))),
    "scores": ("scores", lambda d: "\n".join(sorted(d.world.score_lines or ()))),
}
"""The file suffix and the formatter of each `--format` other than `view`."""


def _write(
    session: Session, simulations: list[Simulation], output_format: str, out: str | None
) -> None:
    suffix, text = _FILE_FORMATS[output_format]
    if out is None:
        protect_stdout()
        for each in simulations:
            session.write(text(each.decision))
        return
    directory = Path(out)
    with file_errors(out):
        directory.mkdir(parents=True, exist_ok=True)
        for each in simulations:
            file = each.scenario.title
            name = "stdin" if file == "-" else Path(file).stem
            write_private_text(
                directory / f"{name}.{suffix}", text(each.decision) + "\n"
            )
