"""Decide for which of its resources a lost node is fenced."""

from clusterd.model.activity import has_never_run
from clusterd.model.drain import is_service_stopped
from clusterd.model.membership import DAEMON_STOPPED, Member
from clusterd.model.names import ResourceName
from clusterd.model.resource import Release
from clusterd.state.held_resources import (
    held_resources,
    is_blocked,
    release_bound,
    resets_itself,
)
from clusterd.state.protection import is_in_maintenance
from clusterd.state.replicated import Replicated


def fencing_reasons(
    state: Replicated, member: Member, *, is_exiting: bool
) -> list[ResourceName]:
    """Return the resources that may still run on a lost member, and justify a fencing.

    `is_exiting`: its last heartbeat announced the exit of its daemon.
    """
    has_exited = is_exiting or member.reason == DAEMON_STOPPED
    return [
        name
        for name, release in held_resources(state, member.name).items()
        if release not in member.cleared
        and not _is_out_of_lease(state, member, name, has_exited=has_exited)
        and not (has_exited and _is_safe_after_exit(state, member, release))
    ]


def _is_out_of_lease(
    state: Replicated, member: Member, name: ResourceName, *, has_exited: bool
) -> bool:
    """Tell whether it is in maintenance, or blocked and only to be waited for."""
    history = state.status.of(member.name, name)
    if history is None or history.protection is None:
        return False
    if is_in_maintenance(state, name):
        return True  # It would not be recovered elsewhere.
    return is_blocked(history) and (has_exited or has_never_run(history))


def _is_safe_after_exit(state: Replicated, member: Member, release: Release) -> bool:
    """Tell whether this class needs no fencing once the daemon has exited cleanly.

    An operator who has stopped the service expects the host to stay up. It is fenced
    only if the successor could otherwise start beside a failed stop.
    """
    is_timed = release_bound(state, member, release) is not None
    if release in (Release.KERNEL, Release.PROCESS):
        return is_timed
    is_enforced = bool(member.watchdog) or resets_itself(state, member)
    is_safe = release is Release.FENCE or is_enforced or not is_timed
    return is_safe and is_service_stopped(state.status, member.name)
