"""Which parameters of an agent are secrets, and how they stay so."""

from collections.abc import Mapping
from dataclasses import replace

from clusterd.api.client import ApiError
from clusterd.cli.agents_here import AgentHere, metadata_of
from clusterd.host.standalone_run import StandaloneResult

HIDDEN = "(hidden: --show-secrets)"
_SUSPICIOUS = ("passw", "secret", "token", "credential")
_SHORT = 4
"""Shorter values are not masked in free text: they would match too often."""


def secret_names(agent: AgentHere, params: Mapping[str, str]) -> frozenset[str]:
    """Return the parameters that are marked private or are named like a secret."""
    try:
        private = {e.name for e in metadata_of(agent).parameters if e.private}
    except ApiError:
        private = set()
    named = {e for e in params if any(word in e.lower() for word in _SUSPICIOUS)}
    return frozenset((private | named) & params.keys())


def veiled(
    done: StandaloneResult, params: Mapping[str, str], names: frozenset[str]
) -> StandaloneResult:
    """Return the run with the values of the parameters in `names` masked."""
    values = sorted((params[name] for name in names), key=len, reverse=True)
    maskable = [each for each in values if len(each) >= _SHORT]
    return replace(
        done,
        stdout=_struck(done.stdout, maskable),
        stderr=_struck(done.stderr, maskable),
        result=replace(done.result, reason=_struck(done.result.reason, maskable)),
        environment={
            name: HIDDEN if name.removeprefix("OCF_RESKEY_") in names else value
            for name, value in done.environment.items()
        },
    )


def _struck(text: str, values: list[str]) -> str:
    for each in values:
        text = text.replace(each, HIDDEN)
    return text
