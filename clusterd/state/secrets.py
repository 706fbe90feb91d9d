"""Record the revisions of secrets (format 3). Their values never enter the log."""

from collections.abc import Mapping
from dataclasses import replace

from clusterd.model.secrets import SecretRevision
from clusterd.state.command import Audit, SetSecret
from clusterd.state.destroy import audit
from clusterd.state.fail_counts import end_pauses
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Reply


def set_secret(state: Replicated, command: SetSecret) -> tuple[Replicated, Reply]:
    """Make a staged value the current one, or record a deletion."""
    event = Audit(
        action=f"secret {'set' if command.stamp else 'delete'} {command.name}",
        node=command.node,
        author=command.author,
        wall=command.wall,
    )
    return audit(with_revisions(state, {command.name: command.stamp}), event)


def with_revisions(state: Replicated, stamps: Mapping[str, str]) -> Replicated:
    """Return the state with a new revision of each of these secrets."""
    if not stamps:
        return state
    new = {k: SecretRevision(index=state.index, stamp=v) for k, v in stamps.items()}
    return end_pauses(replace(state, secrets={**state.secrets, **new}))
