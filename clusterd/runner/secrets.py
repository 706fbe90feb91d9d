"""Resolve `secret:NAME` parameters from this node's secret files.

A secret is read for each run, passed only to the agent, and redacted from its output.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from clusterd.host.helpers.runner_protocol import Exited, Run
from clusterd.host.storage.secret_files import (
    PREFIX,
    SecretUnavailableError,
    read_secret,
)
from clusterd.model.secrets import HIDDEN, SecretMasker, secret_with_parts

_NOT_INSTALLED = 5
"""OCF_ERR_INSTALLED, which makes the scheduler try another node."""
_RUN_WITHOUT_SECRET = frozenset({"stop", "monitor", "demote", "notify"})
"""A running resource must be found and stopped even without its secret."""


class SecretResolver:
    """Resolves the secrets of one run and redacts them from its result."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._known: set[str] = set()

    def resolve(self, request: Run) -> Run:
        """Return the request with secrets filled in. Raises SecretUnavailableError."""
        if PREFIX not in request.stdin and not any(
            value.startswith(PREFIX) for value in request.environment.values()
        ):
            return request
        is_lenient = not request.stdin and request.argv[-1] in _RUN_WITHOUT_SECRET
        environment = dict(self._values(request.environment, is_lenient=is_lenient))
        lines = (self._line(each) for each in request.stdin.splitlines(keepends=True))
        return replace(request, environment=environment, stdin="".join(lines))

    def redact(self, result: Exited) -> Exited:
        """Return the result with the resolved secrets replaced by `***`."""
        if not self._known:
            return result
        return replace(
            result, stdout=self._mask(result.stdout), stderr=self._mask(result.stderr)
        )

    def _mask(self, text: str) -> str:
        if not text:
            return text
        for each in sorted(self._known, key=len, reverse=True):
            text = text.replace(each, HIDDEN)  # Also one that is too short for a part.
        parts = (part for each in self._known for part in secret_with_parts(each))
        return SecretMasker(parts).mask(text)

    def _values(
        self, environment: Mapping[str, str], *, is_lenient: bool
    ) -> Iterator[tuple[str, str]]:
        for name, value in environment.items():
            try:
                yield name, self._value(value)
            except SecretUnavailableError:
                if not is_lenient:
                    raise

    def _line(self, line: str) -> str:
        name, mark, value = line.partition("=")
        return f"{name}{mark}{self._value(value.rstrip())}\n"

    def _value(self, text: str) -> str:
        if not text.startswith(PREFIX):
            return text
        value = read_secret(self._directory, text.removeprefix(PREFIX))
        self._known |= {value} - {""}
        return value


def missing_secret_result(
    request: Run, error: SecretUnavailableError, wall: float
) -> Exited:
    """Return the OCF result of a run that cannot start without a secret."""
    stderr = f"ocf-exit-reason:{error}\n"
    return Exited(run=request.run, status=_NOT_INSTALLED, stderr=stderr, wall=wall)
