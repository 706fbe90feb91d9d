"""Hold an operation back until this node has the current revision of its secrets.

As with `node.file_gate`, a failure opens the gate for probes and monitors, and fails
the operations that would load the old value.
"""

from clusterd.model.agent import RELOAD
from clusterd.model.names import history_name
from clusterd.model.secrets import secret_references
from clusterd.model.status import Operation
from clusterd.node.inputs import SecretsInstalled
from clusterd.state.replicated import Replicated


class SecretGate:
    """Compares the revisions in the state with the daemon's last report."""

    def __init__(self) -> None:
        self.report = SecretsInstalled(revisions={}, errors={})

    def must_wait(self, state: Replicated, operation: Operation) -> bool:
        """Tell whether the daemon is still getting a secret; a stop never waits."""
        tried = self.report.revisions
        if operation.operation == "stop" or tried == state.secrets:
            return False
        return any(
            tried.get(e) != state.secrets.get(e) for e in _needs(state, operation)
        )

    def failure_reason(self, state: Replicated, operation: Operation) -> str:
        """Return why a start or reload must fail for an outdated secret, or ""."""
        errors = self.report.errors
        if errors and operation.operation in ("start", "migrate_from", RELOAD):
            for name in sorted(_needs(state, operation) & errors.keys()):
                return f"cannot update secret {name}: {errors[name]}"
        return ""


def _needs(state: Replicated, operation: Operation) -> set[str]:
    names = set(secret_references(operation.params))
    resource = history_name(operation.instance)
    balancers = state.configuration.load_balancers
    return names.union(*(each.secrets for each in balancers if each.proxy == resource))
