"""Record the revisions of secrets (format 3). Their values never enter the log."""

from collections.abc import Mapping
from dataclasses import replace

from clusterd.model.activity import may_be_active
from clusterd.model.agent import RELOAD
from clusterd.model.format_changes import PRUNING_FORMAT
from clusterd.model.names import history_name
from clusterd.model.secrets import SecretRevision, secret_references
from clusterd.model.status import history_key
from clusterd.state.command import Audit, CleanUp, Command, Intend, SetSecret
from clusterd.state.destroy import audit
from clusterd.state.fail_counts import end_pauses
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Reply
from clusterd.state.resource_state import parts_of

DELETIONS_KEPT = 100
"""A node that misses more still deletes each secret of which it had a revision."""
_LOADING = ("start", RELOAD)


def set_secret(state: Replicated, command: SetSecret) -> tuple[Replicated, Reply]:
    """Make a staged value the current one, or record a deletion."""
    event = Audit(
        action=f"secret {'set' if command.stamp else 'delete'} {command.name}",
        node=command.node,
        author=command.author,
        wall=command.wall,
    )
    changed = with_revisions(state, {command.name: command.stamp})
    old = state.secrets.get(command.name)
    if command.repeats == (old.stamp if old else ""):
        changed = replace(changed, unloaded_secrets=state.unloaded_secrets)
    return audit(changed, event)


def with_revisions(state: Replicated, stamps: Mapping[str, str]) -> Replicated:
    """Return the state with a new revision of each of these secrets."""
    if not stamps:
        return state
    new = {k: SecretRevision(index=state.index, stamp=v) for k, v in stamps.items()}
    names = {name for name, stamp in stamps.items() if stamp}
    unloaded = {}
    for key, history in state.status.history.items():
        operations = [e for e in history.pending if e.operation in _LOADING]
        if history.started is not None and may_be_active(history):
            operations.append(history.started)
        used = {name for each in operations for name in secret_references(each.params)}
        if found := used & {*names, *state.unloaded_secrets.get(key, ())}:
            unloaded[key] = tuple(sorted(found))
    secrets = {**state.secrets, **new}
    deletions = sorted((e.index, name) for name, e in secrets.items() if not e.stamp)
    if state.format >= PRUNING_FORMAT:
        for _, name in deletions[:-DELETIONS_KEPT]:
            del secrets[name]
    return end_pauses(replace(state, secrets=secrets, unloaded_secrets=unloaded))


def update_unloaded(state: Replicated, command: Command) -> Replicated:
    """After a command, forget the resources that load their secrets or were cleaned up.

    A start or reload that is scheduled now gets the current values.
    """
    if not state.unloaded_secrets:
        return state
    match command:
        case Intend(operations=operations):
            done = {
                history_key(each.node, history_name(each.instance))
                for each in operations
                if each.operation in _LOADING and state.status.is_scheduled(each)
            }
        case CleanUp(resource=resource, node=node) if resource is not None:
            done = {
                history_key(each, name)
                for name in parts_of(resource, state)
                for each in ([node] if node else state.status.nodes_with(name))
            }
        case _:
            return state
    kept = {k: v for k, v in state.unloaded_secrets.items() if k not in done}
    return replace(state, unloaded_secrets=kept)
