"""Main loop of the planner process, which runs the scheduler for the daemon.

It also forks the request workers, and parses configurations for older daemons.

Requests are framed as in `host.planner_frames`. A transition's input is saved after the
response is sent, so that the disk does not delay it.
"""

import contextlib
import gc
import os
import signal
import socket
import traceback
from dataclasses import replace
from functools import partial
from pathlib import Path

from clusterd.config.diagnostic import Severity
from clusterd.config.findings import NO_FINDINGS, AcceptedFindings
from clusterd.config.loader import Loaded, load
from clusterd.host.build import LOADED_BUILD
from clusterd.host.planner_frames import (
    FORK_CHANNEL,
    LENGTH,
    ForkRequest,
    LoadRequest,
    PlanAnswer,
    PlanRequest,
    Request,
)
from clusterd.model.transition import ActionKind, Transition
from clusterd.planner.compatibility import read_request, response_frame
from clusterd.planner.input_writer import InputWriter
from clusterd.planner.worker import fork_worker
from clusterd.policy.live.incremental import Planned, plan_incrementally
from clusterd.policy.plan import plan

NICENESS = 5


def serve(descriptor: int, directory: Path | None = None) -> None:
    """Serve requests on a socket until the daemon closes it.

    Transition inputs are saved in `directory`, unless it is None.
    """
    # The daemon may run with real-time priority; planning must not.
    with contextlib.suppress(OSError):
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))
    with contextlib.suppress(OSError):
        os.nice(NICENESS)
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # The kernel reaps the workers.
    writer = InputWriter(directory) if directory is not None else None
    planned: Planned | None = None
    with socket.socket(fileno=descriptor) as channel, channel.makefile("rb") as stream:
        while header := stream.read(LENGTH.size):
            (size,) = LENGTH.unpack(header)
            request, layout = read_request(stream.read(size))
            response, planned = _handle_request(request, planned)
            channel.sendall(response_frame(request, response, layout))
            if writer is not None and isinstance(response.result, Transition):
                _save(writer, request, response.result)
            # Scheduling leaves reference cycles; collect them while idle.
            gc.collect()


def _handle_request(
    request: Request, before: Planned | None
) -> tuple[PlanAnswer, Planned | None]:
    """Handle a request, reusing the previous plan; an error discards that plan."""
    try:
        if isinstance(request, ForkRequest):
            return _fork(request, before), before
        if isinstance(request, LoadRequest):
            return PlanAnswer(number=request.number, result=_load(request)), before
        if _is_batch(request):  # Unlike any other input, so it is not worth caching.
            return PlanAnswer(number=request.number, result=plan(request.state)), before
        planned = plan_incrementally(request.state, before)
    except Exception:  # noqa: BLE001  # A scheduler bug must not kill the planner.
        error = traceback.format_exc()
        return PlanAnswer(number=request.number, result=None, fault=error), None
    return PlanAnswer(number=request.number, result=planned.transition), planned


def _fork(request: ForkRequest, planned: Planned | None) -> PlanAnswer:
    with socket.socket(fileno=os.dup(FORK_CHANNEL)) as forks:
        fault, descriptors = "", socket.recv_fds(forks, 1, 2)[1]
    try:
        if request.build != LOADED_BUILD:
            fault = (
                "the installed clusterd differs from the running daemon; run"
                " `systemctl reload clusterd` on this node"
            )
        else:
            channel, lifeline = descriptors
            fork_worker(channel, lifeline, request.niceness, planned)
    except OSError as error:
        fault = str(error)
    finally:
        for each in descriptors:
            os.close(each)
    return PlanAnswer(
        number=request.number, result=None if fault else True, fault=fault
    )


def _is_batch(request: PlanRequest) -> bool:
    return request.state.scope is not None and request.state.scope.is_batch


def _load(request: LoadRequest) -> Loaded:
    """Load for a daemon before 0.3.0, which knows stored lines instead of findings."""
    read = partial(
        load,
        request.text,
        file=request.file,
        metadata=request.metadata,
        installed=request.installed,
        unusable=request.unusable,
    )
    loaded = read()
    errors = (each for each in loaded.diagnostics if each.severity is Severity.ERROR)
    lines = {each.excerpt.strip() for each in errors}
    if lines and lines <= set(request.stored.split("\n")):
        allowed = frozenset(each for each in loaded.findings if each.was_allowed)
        loaded = read(accepted=AcceptedFindings(allowed))
    return replace(loaded, findings=frozenset(), accepted=NO_FINDINGS)


def _save(writer: InputWriter, request: Request, transition: Transition) -> None:
    """Save the input of a transition that has actions."""
    assert isinstance(request, PlanRequest), "only plans yield a transition"
    if not request.transition or not transition.actions:
        return
    # Otherwise the start of many remote members would displace all other inputs.
    disruptive = (ActionKind.STOP, ActionKind.FENCE)
    if _is_batch(request) and all(e.kind not in disruptive for e in transition.actions):
        return
    writer.save(request.transition, request.state, transition)
