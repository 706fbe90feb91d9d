"""The digest of an agent and its parameters, used to detect changed definitions."""

import hashlib
import json
from collections.abc import Mapping

DIGEST_CHARACTERS = 32
"""128 of the 256 bits, enough to rule out collisions within a cluster."""


def digest(agent: str, params: Mapping[str, str]) -> str:
    """Return the digest of an agent (`str(AgentName)`) with its parameters.

    Parameter order does not matter. The result is compared between
    nodes and versions, so this form is part of the stored format: never change it.
    """
    text = json.dumps([agent, sorted(params.items())], separators=(",", ":"))
    return hashlib.sha256(text.encode("ascii")).hexdigest()[:DIGEST_CHARACTERS]
