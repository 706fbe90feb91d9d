"""Read a state, plan it, write the transition, until the daemon is gone.

The input of a transition is saved once it is answered: nobody waits for the disk.

The frames are those of `host.planner_frames`.
"""

import contextlib
import gc
import os
import socket
import sys
import traceback
from pathlib import Path

from clusterd.config.loader import Loaded, load
from clusterd.host.planner_frames import (
    LENGTH,
    LoadRequest,
    PlanAnswer,
    PlanRequest,
    Request,
)
from clusterd.host.transition_store import TransitionStore
from clusterd.model.transition import Transition
from clusterd.planner.compatibility import answer_frame, read_request
from clusterd.policy.live.incremental import Planned, plan_incrementally

NICENESS = 5
SUMMARY_MAX = 8
"""Lines kept beside a saved input, so that people find the one they look for."""


def serve(descriptor: int, directory: Path | None = None) -> None:
    """Answer requests on this socket until the other end closes it.

    `folder`: where the inputs of transitions are saved; None: nowhere.
    """
    # The daemon may run with real-time priority; planning must not.
    with contextlib.suppress(OSError):
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))
    with contextlib.suppress(OSError):
        os.nice(NICENESS)
    gc.freeze()
    store = TransitionStore(directory) if directory is not None else None
    planned: Planned | None = None
    with socket.socket(fileno=descriptor) as channel, channel.makefile("rb") as lines:
        while header := lines.read(LENGTH.size):
            (size,) = LENGTH.unpack(header)
            request, layout = read_request(lines.read(size))
            response, planned = _handle_request(request, planned)
            channel.sendall(answer_frame(request, response, layout))
            if store is not None and isinstance(response.result, Transition):
                _save(store, request, response.result)
            # A decision leaves much behind that refers to itself; nobody waits now.
            gc.collect()


def _handle_request(
    request: Request, before: Planned | None
) -> tuple[PlanAnswer, Planned | None]:
    """Plan, with the last plan at hand; after a fault the next is made from nothing."""
    try:
        if isinstance(request, LoadRequest):
            return PlanAnswer(number=request.number, result=_load(request)), before
        planned = plan_incrementally(request.state, before)
    except Exception:  # noqa: BLE001  # A bug in a rule must not end the planner.
        error = traceback.format_exc()
        return PlanAnswer(number=request.number, result=None, fault=error), None
    response = PlanAnswer(number=request.number, result=planned.transition)
    return response, planned


def _load(request: LoadRequest) -> Loaded:
    return load(
        request.text,
        file=request.file,
        metadata=request.metadata,
        installed=request.installed,
        unusable=request.unusable,
    )


def _save(store: TransitionStore, request: Request, transition: Transition) -> None:
    """Save what led to a transition that does something. A full disk is no reason."""
    assert isinstance(request, PlanRequest), "only plans yield a transition"
    if not request.transition or not transition.actions:
        return
    summary = tuple(
        f"{each.verb.value} {each.subject}" for each in transition.summary[:SUMMARY_MAX]
    )
    try:
        store.save(request.transition, request.state, transition, summary)
    except (OSError, ValueError) as error:
        name = request.transition
        sys.stderr.write(f"cannot save the input of transition {name}: {error}\n")
