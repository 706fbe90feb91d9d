"""The JSON document of an agent's metadata."""

from typing import TypedDict

from clusterd.model.agent import AgentMetadata


class AgentParameterDocument(TypedDict):
    """One parameter of an agent."""

    name: str
    kind: str
    default: str | None
    required: bool
    private: bool
    reloadable: bool
    summary: str


class AgentOperationDocument(TypedDict):
    """An agent's recommended timeout and interval for one operation, in seconds."""

    name: str
    timeout: float
    interval: float
    role: str | None


class AgentDocument(TypedDict):
    """One agent's metadata. `release`: the class that it declares, or empty."""

    name: str
    version: str
    summary: str
    description: str
    parameters: list[AgentParameterDocument]
    operations: list[AgentOperationDocument]
    release: str


def agent_document(metadata: AgentMetadata) -> AgentDocument:
    """Return the document, including the defaults of private parameters."""
    return {
        "name": str(metadata.name),
        "version": metadata.version,
        "summary": metadata.summary,
        "description": metadata.description,
        "parameters": [
            {
                "name": each.name,
                "kind": each.kind,
                "default": each.default,
                "required": each.required,
                "private": each.private,
                "reloadable": each.reloadable,
                "summary": each.summary,
            }
            for each in metadata.parameters
        ],
        "operations": [
            {
                "name": each.name,
                "timeout": each.timeout,
                "interval": each.interval,
                "role": each.role,
            }
            for each in metadata.operations
        ],
        "release": metadata.release,
    }
