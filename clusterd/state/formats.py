"""What the log may hold while nodes of an older version may still take part (D18).

An older version stops at a field it does not know. So a new one gets the next number
here and keeps its default until a person has said that nobody goes back.
"""

from dataclasses import replace

from clusterd.model.configuration import Configuration
from clusterd.model.resource import Clone, Group, Primitive, Resource
from clusterd.state.chronicle import entry, remember
from clusterd.state.command import Finalize
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Reply

FORMAT_1 = 1
"""Adds `Primitive.unique`, `HoldKind.WAIT`, `Proposal.since`, `SetVote`,
`AttributeKind.NEED` and `Clone.copies`."""
FORMAT_2 = 2
"""Adds everything that the format 1 schema fixture does not list."""
FORMAT = FORMAT_2
"""The newest format that this version reads and writes."""


def finalize(state: Replicated, command: Finalize) -> tuple[Replicated, Reply]:
    """Let the log hold what versions before this one do not read."""
    changed = replace(state, format=max(state.format, command.format))
    text = f"upgrade to {command.version} finalized"
    told = entry("finalized", text, command.wall, author=command.author)
    return remember(changed, told), Accepted(index=state.index)


def readable(configuration: Configuration, number: int) -> Configuration:
    """Return the configuration without what came after format `number`."""
    if number >= FORMAT_1:
        return configuration
    resources = tuple(_without_unique(_waiting(e)) for e in configuration.resources)
    return replace(configuration, resources=resources)


def _waiting(resource: Resource) -> Resource:
    """Let copies with names run only when every node knows that they have some."""
    if isinstance(resource, Clone) and resource.copies:
        return replace(resource, copies=(), maximum=0)
    return resource


def _without_unique(resource: Resource) -> Resource:
    match resource:
        case Primitive():
            return replace(resource, unique=())
        case Group(members=members):
            plain = (replace(each, unique=()) for each in members)
            return replace(resource, members=tuple(plain))
        case Clone(child=child):
            inner = _without_unique(child)
            assert isinstance(inner, Primitive | Group), "it stays what it is"
            return replace(resource, child=inner)
        case _:
            return resource
