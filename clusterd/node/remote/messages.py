"""The messages between a remote member and the voters, other than heartbeats.

A remote member renews its lease with every voter. One of them, its relay, also sends
it its part of the cluster state and proposes its commands. Any message can be lost when
a connection breaks, so the remote member repeats what was not answered.
"""

from dataclasses import dataclass
from typing import TypeAlias

from clusterd.state.command import Command
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Reply


@dataclass(frozen=True, slots=True, kw_only=True)
class Subscribe:
    """Ask a voter to be the relay: to send a `View` now and whenever it changes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Unsubscribe:
    """Tell the previous relay to stop sending views."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Submit:
    """Ask the relay to propose a command. `request` is the same in every retry.

    `index` is that of the sender's view: a relay that is behind it cannot judge the
    command.
    """

    request: str
    command: Command
    index: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class View:
    """The part of the committed state that one remote member may know.

    `secrets` names the secrets that its resources use. The transport adds the values
    of those that have no revision in `state`; the member fetches the others.
    """

    state: Replicated
    secrets: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Submitted:
    """The result of a `Submit`: the command was applied, or the relay refused it."""

    request: str
    reply: Reply


ToVoter: TypeAlias = Subscribe | Unsubscribe | Submit
ToRemote: TypeAlias = View | Submitted
