"""`clusterctl simulate`: what would happen, in the live cluster or in files."""

import json
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from difflib import get_close_matches
from pathlib import Path
from typing import Unpack

import click

from clusterd.api.protocol import Exit
from clusterd.cli.config_files import FileOptions, text_of_file
from clusterd.cli.foreseeing import reconfigured
from clusterd.cli.options import UsageFault, session_options
from clusterd.cli.picture import line
from clusterd.cli.render.simulation import simulation_picture
from clusterd.cli.replay import (
    ReplayDocument,
    SavedInputDocument,
    replay,
    replay_line,
    saved_documents,
    saved_picture,
)
from clusterd.cli.scene import Scene, live_scene, scene_of_text
from clusterd.cli.session import Session, now_wall, say
from clusterd.cli.simulated_events import (
    EventOptions,
    event_options,
    events_of,
    instant_of,
    result_of,
)
from clusterd.cli.simulation import (
    Simulation,
    SimulationDocument,
    simulate_failing,
    simulation_document,
)
from clusterd.cli.simulation import simulate as simulated
from clusterd.cli.verb import Verb
from clusterd.config.cib.errors import CibError
from clusterd.policy.events import Event, OperationEvent, UnknownObjectError
from clusterd.policy.output.comparison import document
from clusterd.policy.output.dot import dot_lines


class SimulateOptions(EventOptions):
    """What the command line says."""

    more: tuple[str, ...]
    files: tuple[str, ...]
    cib_dir: str | None
    config: str | None
    transition: str | None
    transitions: bool
    saved: str | None
    at: str | None
    form: str
    out: str | None


NAMES_MAX = 10
"""So many names are listed when one is unknown."""

FORMATS = ("view", "corpus", "dot", "scores")


@click.command(cls=Verb)
@click.argument("more", nargs=-1, metavar="[FILE]...")
@click.option(
    "--cib", "files", multiple=True, metavar="FILE",
    help="A CIB as `cibadmin --query` prints it, instead of the live state; - is"
    " stdin. More may follow.",
)  # fmt: skip
@click.option(
    "--config", metavar="FILE",
    help="The live cluster with the configuration in FILE, as `config apply` takes it.",
)  # fmt: skip
@click.option("--cib-dir", metavar="DIR", help="Every *.xml in DIR.")
@click.option(
    "--transition", metavar="ID",
    help="The input of a transition of history, as the coordinator (this node) saved"
    " it; says whether the decision is still the same.",
)  # fmt: skip
@click.option("--transitions", is_flag=True, help="List the saved inputs.")
@click.option("--saved", metavar="DIR", help="Where saved inputs are, if elsewhere.")
@click.option(
    "--at", metavar="TIME",
    help="When it is, such as 2026-02-28T12:30Z. Default: now; of a file its"
    " execution-date, if it has one.",
)  # fmt: skip
@click.option(
    "--format", "form", type=click.Choice(FORMATS), default="view",
    help="view: for people (or -o); corpus: JSON to compare schedulers by; dot: the"
    " graph for Graphviz; scores: why what is where.",
)  # fmt: skip
@click.option("--out", metavar="DIR", help="Write one file for each CIB there.")
@event_options
@session_options()
def simulate(session: Session, **options: Unpack[SimulateOptions]) -> int:
    """Show what the cluster would do now, and what if.

    Nothing is changed. With files, or with a saved input, it works without a daemon.
    Steps with the same number run side by side. Exit code 10: something would be
    done, 0: nothing; 64: a file cannot be read (the others are shown all the same).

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
        return _list(session, options["saved"])
    failures = tuple(map(result_of, options["op_fail"]))
    if failures and options["form"] != "view":
        raise UsageFault("--op-fail needs the view: there are two transitions to show")
    run = Run(events=events_of(options), failures=failures, form=options["form"])
    at = instant_of(options["at"]) if options["at"] is not None else None
    named = (*options["files"], *options["more"])
    paths = list(_paths(named, options["cib_dir"]))
    replayed: ReplayDocument | None = None
    if options["transition"] is not None:
        again = replay(options["transition"], options["saved"])
        replayed = again.document
        found: list[list[Simulation] | None] = [run.imagine(again.scene)]
    elif named or options["cib_dir"] is not None:
        clock = now_wall()
        found = [run.simulate(path, at, clock) for path in paths]
    else:
        found = [run.imagine(_live(session, at, options["config"]))]
    return _tell(session, options, found, replayed)


def _live(session: Session, at: float | None, file: str | None) -> Scene:
    scene = live_scene(session, at)
    if file is None:
        return scene
    written: FileOptions = {"file": file, "named": None, "variables": ()}
    return reconfigured(session, scene, *text_of_file(written))


@dataclass(frozen=True, slots=True, kw_only=True)
class Run:
    """What is the same for everything looked at."""

    events: tuple[Event, ...]
    failures: tuple[OperationEvent, ...]
    form: str

    def imagine(self, scene: Scene) -> list[Simulation]:
        """Decide about one scene. Raises UsageFault."""
        try:
            return self._simulated(scene)
        except UnknownObjectError as error:
            raise UsageFault(f"{scene.title}: {_said(error)}") from None

    def _simulated(self, scene: Scene) -> list[Simulation]:
        if self.failures:
            return [*simulate_failing(scene, self.events, self.failures)]
        return [simulated(scene, self.events, scores=self.form == "scores")]

    def simulate(
        self, path: str, at: float | None, clock: float
    ) -> list[Simulation] | None:
        """Decide about one file, or say what is wrong with it."""
        try:
            scene = scene_of_text(_bytes(path), path, at, clock)
            return self._simulated(scene)
        except CibError as error:
            say(str(error))
        except UnknownObjectError as error:
            say(f"{path}: {_said(error)}")
        except OSError as error:
            say(f"{path}: {(error.strerror or str(error)).lower()}")
        return None


def _said(error: UnknownObjectError) -> str:
    """Return the fault with the names that may have been meant, not with hundreds."""
    if len(error.known) > NAMES_MAX:
        near = get_close_matches(error.name, error.known, n=NAMES_MAX, cutoff=0)
        return f"{error}\n  hint: the nearest are {', '.join(near)}"
    hint = f"\n  hint: known: {', '.join(error.known)}" if error.known else ""
    return f"{error}{hint}"


def _list(session: Session, folder: str | None) -> int:
    """Show which inputs are saved."""
    saved, faults = saved_documents(folder)
    if session.is_data:
        session.items(SavedInputDocument, saved)
    else:
        session.draw(saved_picture(saved, time.localtime))
    for each in faults:
        session.say(each)
    return int(Exit.REFUSED if faults else Exit.DONE)


def _tell(
    session: Session,
    options: SimulateOptions,
    simulations: Sequence[list[Simulation] | None],
    replayed: ReplayDocument | None,
) -> int:
    """Show or write what was found and return the exit code."""
    form = options["form"]
    found = [each for of_one in simulations for each in of_one or ()]
    if form == "view":
        _show(session, found, replayed)
    else:
        _write(session, found, form, options["out"])
    if None in simulations:
        return int(Exit.USAGE)
    differs = form == "view" and any(map(_acts, found))
    return int(Exit.DIFFERS if differs else Exit.DONE)


def _paths(named: Sequence[str], folder: str | None) -> Iterator[str]:
    yield from named
    if folder is None:
        return
    if not Path(folder).is_dir():
        raise UsageFault(f"{folder}: no such folder")
    yield from (str(each) for each in sorted(Path(folder).glob("*.xml")))


def _bytes(path: str) -> bytes:
    return sys.stdin.buffer.read() if path == "-" else Path(path).read_bytes()


def _acts(simulation: Simulation) -> bool:
    words = simulation.view.imagined.describer
    return any(
        not each.action.pseudo and words.is_carried_out(each.action)
        for each in simulation.decision.graph.synapses
    )


def _show(
    session: Session, simulations: list[Simulation], replayed: ReplayDocument | None
) -> None:
    documents = [simulation_document(each) for each in simulations]
    if replayed is not None:
        documents[0]["replay"] = replayed
    if session.is_data:
        session.items(SimulationDocument, documents)
        return
    for number, found in enumerate(documents):
        if number:
            session.write("")
        session.draw(simulation_picture(found, session.table_width))
        for warning in found["warnings"]:
            session.say(warning)
    if replayed is not None:
        session.draw((line(replay_line(replayed)),))


def _corpus(simulation: Simulation) -> str:
    return json.dumps(document(simulation.decision), indent=1)


def _dot(simulation: Simulation) -> str:
    return "\n".join(dot_lines(simulation.decision.world))


def _scores(simulation: Simulation) -> str:
    return "\n".join(sorted(simulation.decision.world.score_lines or ()))


_FORMS: dict[str, tuple[str, Callable[[Simulation], str]]] = {
    "corpus": ("json", _corpus),
    "dot": ("dot", _dot),
    "scores": ("scores", _scores),
}


def _write(
    session: Session, simulations: list[Simulation], form: str, out: str | None
) -> None:
    suffix, text = _FORMS[form]
    if out is None:
        for each in simulations:
            session.write(text(each))
        return
    folder = Path(out)
    try:
        folder.mkdir(parents=True, exist_ok=True)
        for each in simulations:
            file = each.scene.title
            name = "stdin" if file == "-" else Path(file).stem
            (folder / f"{name}.{suffix}").write_text(text(each) + "\n")
    except OSError as error:
        raise UsageFault(f"{out}: {(error.strerror or str(error)).lower()}") from None
