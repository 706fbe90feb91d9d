"""Constructors for API errors, each with a code, message, hint and exit status."""

from collections.abc import Collection, Iterable
from typing import assert_never

from clusterd.api.close_match import closest_match
from clusterd.api.protocol import Exit, Fault
from clusterd.model.names import NodeName
from clusterd.state.local_view import REMOVED_HINT, LocalView, removed_text
from clusterd.state.reply import Refusal, Refused


class RequestRefusedError(Exception):
    """A handler refuses a request; `fault` is the error sent to the client."""

    def __init__(self, fault: Fault) -> None:
        super().__init__(f"{fault.code}: {fault.text}")
        self.fault = fault


def usage_error(text: str, hint: str = "") -> RequestRefusedError:
    """Return the error for a missing or invalid argument."""
    return RequestRefusedError(
        Fault(code="E-USAGE", text=text, hint=hint, exit=Exit.USAGE)
    )


def forbidden(text: str, hint: str = "") -> RequestRefusedError:
    """Return the error for a caller who lacks permission."""
    return RequestRefusedError(
        Fault(code="E-FORBIDDEN", text=text, hint=hint, exit=Exit.FORBIDDEN)
    )


def not_safe(text: str, hint: str = "") -> RequestRefusedError:
    """Return the error for a request that could endanger resources or the log."""
    return RequestRefusedError(
        Fault(code="E-NOT-SAFE", text=text, hint=hint, exit=Exit.NOT_SAFE)
    )


def unknown_method(verb: str, known: Collection[str]) -> RequestRefusedError:
    """Return the error for an unknown API method."""
    suggestion = closest_match(verb, known)
    hint = (
        f"did you mean {suggestion}?"
        if suggestion
        else "the daemon may be older than the client"
    )
    return RequestRefusedError(
        Fault(
            code="E-VERB",
            text=f'unknown API method "{verb}"',
            hint=hint,
            exit=Exit.USAGE,
        )
    )


def unknown_resource(name: str, known: Iterable[str]) -> RequestRefusedError:
    """Return the error for an unknown resource name."""
    return _unknown("E-UNKNOWN-RES", "resource", name, known)


def unknown_node(name: str, known: Iterable[str]) -> RequestRefusedError:
    """Return the error for an unknown node name."""
    return _unknown("E-UNKNOWN-NODE", "node", name, known)


def swapped_arguments(code: str, text: str) -> RequestRefusedError:
    """Return the error for a node given as a resource, or the reverse."""
    hint = "the resource comes first, then the node"
    return RequestRefusedError(
        Fault(code=code, text=text, hint=hint, exit=Exit.NOT_FOUND)
    )


def _unknown(
    code: str, noun: str, name: str, known: Iterable[str]
) -> RequestRefusedError:
    names = list(known)
    suggestion = closest_match(name, names)
    text = f'no {noun} "{name}".'
    if suggestion:
        text = f"{text} Did you mean {suggestion}?"
    hint = "" if suggestion or not names else f"known: {', '.join(names[:12])}"
    return RequestRefusedError(
        Fault(code=code, text=text, hint=hint, exit=Exit.NOT_FOUND)
    )


def no_cluster() -> RequestRefusedError:
    """Return the error for a node that does not belong to a cluster."""
    return RequestRefusedError(
        Fault(
            code="E-NO-CLUSTER",
            text="this node belongs to no cluster",
            hint="clusterctl cluster init, or clusterctl cluster join TOKEN",
        )
    )


def already_member(cluster: str) -> RequestRefusedError:
    """Return the error for a bootstrap or join on an existing member."""
    return RequestRefusedError(
        Fault(
            code="E-IN-CLUSTER",
            text=f'this node is already a member of cluster "{cluster}"',
            hint="clusterctl cluster leave",
            exit=Exit.CONFLICT,
        )
    )


def no_quorum(live: LocalView, *, is_unknown: bool = False) -> RequestRefusedError:
    """Return the error for a change without quorum; see `Fault.is_unknown`."""
    if live.removal:
        return RequestRefusedError(
            Fault(
                code="E-NO-QUORUM",
                text=f"{removed_text(live.node)} and cannot change it",
                hint=REMOVED_HINT,
                exit=Exit.NOT_SAFE,
                is_unknown=is_unknown,
            )
        )
    reachable = live.reachable_voters()
    unreachable = sorted(set(live.voters) - set(reachable))
    detail = (
        f" {', '.join(unreachable)} unreachable{_silence_duration(live, unreachable)}."
        if unreachable
        else ""
    )
    outcome = "the change may still be applied" if is_unknown else "nothing was changed"
    age = "" if live.freshness is None else f" (data is {live.freshness:.0f} s old)"
    return RequestRefusedError(
        Fault(
            code="E-NO-QUORUM",
            text=f"no quorum; {outcome}."
            f" This node sees {len(reachable)} of {len(live.voters)} votes"
            f" ({', '.join(reachable)}).{detail}",
            hint=f"reads still work{age}. List the nodes: clusterctl node list",
            exit=Exit.NOT_SAFE,
            is_unknown=is_unknown,
        )
    )


def _silence_duration(live: LocalView, unreachable: list[NodeName]) -> str:
    ages = [
        live.heartbeat_ages[each] for each in unreachable if each in live.heartbeat_ages
    ]
    return f" for {min(ages):.0f} s" if len(ages) == len(unreachable) else ""


def not_confirmed(seconds: float) -> RequestRefusedError:
    """Return the error for a proposal whose commit was not confirmed in time."""
    return RequestRefusedError(
        Fault(
            code="E-TIMEOUT",
            text=f"the change was not confirmed within {seconds:g} s;"
            " it may still be applied",
            hint="clusterctl history",
            exit=Exit.TIMEOUT,
            is_unknown=True,
        )
    )


def timed_out(what: str, seconds: float) -> RequestRefusedError:
    """Return the error for a request that exceeded its timeout."""
    return RequestRefusedError(
        Fault(
            code="E-TIMEOUT",
            text=f"{what} within {seconds:g} s (the cluster keeps working)",
            hint="clusterctl status",
            exit=Exit.TIMEOUT,
        )
    )


def from_refusal(reply: Refused) -> RequestRefusedError:
    """Convert a refusal by the replicated state machine into an API error."""
    return RequestRefusedError(
        Fault(
            code=reply.why.value,
            text=reply.text,
            hint=reply.hint,
            exit=_exit_code(reply.why),
        )
    )


def _exit_code(why: Refusal) -> Exit:
    match why:
        case Refusal.CONFLICT | Refusal.NAME_TAKEN:
            return Exit.CONFLICT
        case (
            Refusal.UNKNOWN_NODE
            | Refusal.UNKNOWN_RESOURCE
            | Refusal.UNKNOWN_HOLD
            | Refusal.UNKNOWN_USER
        ):
            return Exit.NOT_FOUND
        case Refusal.NOT_SAFE | Refusal.NO_QUORUM:
            return Exit.NOT_SAFE
        case Refusal.BAD_TOKEN | Refusal.BUSY | Refusal.STOPPING | Refusal.DEFECT:
            return Exit.REFUSED
        case _:
            assert_never(why)
