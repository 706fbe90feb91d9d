"""A released daemon can use a current planner, and the reverse."""

import json
import pickle
import socket
import subprocess
import sys
from dataclasses import dataclass, field
from enum import Enum

import pytest

from clusterd.host.planner_frames import (
    LAYOUT_MARKER,
    LENGTH,
    PlanAnswer,
    PlanRequest,
    class_path,
    frame,
)
from clusterd.host.storage.transition_store import TransitionStore
from clusterd.planner.compatibility import (
    LAYOUT_TRAILER,
    parse_layout,
    read_request,
    response_frame,
)
from tests.compat import interfaces, schema
from tests.compat.release import LATEST, ROOT, released_tree

PLAN = PlanRequest(number=1, state=None)
READ_ANSWER = """
import pickle, sys
from clusterd.wire.codec import encode
answer = pickle.load(sys.stdin.buffer)
assert answer.result is not None, answer.fault
sys.stdout.buffer.write(encode(answer.result, type(answer.result)))
"""


def _names(dump):
    return {path: [*next(iter(each.values()))] for path, each in dump["types"].items()}


def _ask_planner(tree, request):
    """Send one frame to the planner of a source tree; return the answer's pickle."""
    ours, theirs = socket.socketpair()
    command = [sys.executable, "-m", "clusterd.planner", str(theirs.fileno())]
    with theirs:
        planner = subprocess.Popen(command, pass_fds=[theirs.fileno()], cwd=tree)
    with planner, ours, ours.makefile("rb") as answers:
        ours.settimeout(60)
        ours.sendall(request)
        return answers.read(*LENGTH.unpack(answers.read(LENGTH.size)))


def _result_in_released_daemon(name):
    request = (LATEST.fixtures / f"planner-{name}.frame").read_bytes()
    answer = _ask_planner(ROOT, request)
    command = [sys.executable, "-c", READ_ANSWER]
    return json.loads(
        subprocess.check_output(command, input=answer, cwd=released_tree(LATEST))
    )


def _steps(summary):
    return [(each["verb"], each["subject"], each.get("target")) for each in summary]


def test_pickled_classes_keep_their_paths_and_field_order():
    released = LATEST.fixture("planner-schema")
    current = schema.dump(interfaces.resolve_all(interfaces.PICKLE_ROOTS))
    now = _names(current)

    for path, names in _names(released).items():
        if "members" in released["types"][path]:
            assert set(names) <= set(now[path]), path
        else:
            assert now[path][: len(names)] == names, path
            added = [*current["types"][path]["fields"].values()][len(names) :]
            assert all("default" in each for each in added), path
    assert parse_layout(LAYOUT_TRAILER.removeprefix(LAYOUT_MARKER).decode()) == now


def test_released_request_loads_with_defaults_for_new_fields():
    data = (LATEST.fixtures / "planner-failover.frame").read_bytes()

    request, _ = read_request(data[LENGTH.size :])

    assert request.state == TransitionStore(LATEST.fixtures).load("1-2").state


@pytest.mark.variation_except("failover")
@pytest.mark.parametrize("name", LATEST.fixture("planner-plans"))
def test_released_daemon_gets_the_same_plan_from_the_current_planner(name):
    result = _result_in_released_daemon(name)

    assert _steps(result["summary"]) == _steps(LATEST.fixture("planner-plans")[name])


def test_released_planner_answers_a_current_daemon():
    """After going back, a current daemon may restart its planner from old files."""
    state = TransitionStore(LATEST.fixtures).load("1-2").state
    request = frame(PlanRequest(number=1, state=state), LAYOUT_TRAILER)

    data = _ask_planner(released_tree(LATEST), request)

    answer = pickle.loads(data)  # noqa: S301

    steps = [(e.verb.value, e.subject, e.target) for e in answer.result.summary]
    assert steps == _steps(LATEST.fixture("planner-plans")["failover"])


def test_request_of_the_same_version_needs_no_conversion():
    assert read_request(frame(PLAN, LAYOUT_TRAILER)[LENGTH.size :]) == (PLAN, None)


class Colour(Enum):
    """The older layout lacks BLUE."""

    RED = "red"
    BLUE = "blue"


@dataclass(frozen=True, slots=True)
class Added:
    """The older layout lacks this class."""


@dataclass(frozen=True, slots=True)
class Grown:
    """The older layout has only `colour`."""

    colour: Colour = Colour.RED
    setting: Added | None = None
    derived: tuple = field(default_factory=tuple, compare=False)


@dataclass(frozen=True)
class GrownWithoutSlots:
    """The older layout has only `colour`."""

    colour: Colour = Colour.RED
    derived: tuple = field(default_factory=tuple)


OLDER_LAYOUT = f"""{LAYOUT_TRAILER.removeprefix(LAYOUT_MARKER).decode()}
{class_path(Colour)} RED
{class_path(Grown)} colour
{class_path(GrownWithoutSlots)} colour"""


def _downgraded(result):
    """Return the result or error that reaches an older daemon, loaded by us again."""
    answer = PlanAnswer(number=1, result=result)
    data = response_frame(PLAN, answer, parse_layout(OLDER_LAYOUT))[LENGTH.size :]
    assert b"\x8c\x05Added" not in data  # The class name as a pickled string.
    loaded, _ = read_request(data + LAYOUT_MARKER + OLDER_LAYOUT.encode())
    return loaded.result or loaded.fault


def test_new_fields_get_defaults_before_objects_are_hashed():
    values = frozenset({Grown(), GrownWithoutSlots()})

    assert _downgraded(values) == values


def test_new_fields_are_omitted_from_a_plan():
    assert _downgraded(Grown(setting=Added())) == Grown()


@pytest.mark.parametrize("result", [Grown(Colour.BLUE), Added()])
def test_plan_that_the_daemon_cannot_load_becomes_an_error(result):
    assert "the running daemon is older" in _downgraded(result)
