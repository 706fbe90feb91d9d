"""What each agent standard can do, and which ones this version executes."""

from clusterd.model.agent import AgentName, Standard


def standard_of(agent: AgentName) -> Standard | None:
    """Return the standard of an agent, or None if there is no such standard."""
    try:
        return Standard(agent.standard)
    except ValueError:
        return None
