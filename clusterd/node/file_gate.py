"""Hold operations back until this node has written its managed files.

A failed write does not keep the gate closed: an unanswered probe would block the
resource on every node. Only the starts that need the file fail.
"""

from clusterd.model.managed_file import ManagedFile, stamps_of
from clusterd.model.status import Operation
from clusterd.node.inputs import FilesWritten
from clusterd.state.files import describe, operation_needs
from clusterd.state.replicated import Replicated


class FileGate:
    """Compares the managed files in the state with the daemon's last report."""

    def __init__(self) -> None:
        self._written = FilesWritten(stamps={}, errors={})
        self._matched: tuple[ManagedFile, ...] | None = None

    def record(self, written: FilesWritten) -> None:
        """Replace the last report."""
        self._written, self._matched = written, None

    def is_open(self, state: Replicated) -> bool:
        """Tell whether the daemon has tried to write exactly the files of `state`."""
        files = state.files
        if files is not self._matched and stamps_of(files) == self._written.stamps:
            self._matched = files
        return files is self._matched

    def failure_reason(self, state: Replicated, operation: Operation) -> str:
        """Return why a start must fail for a file that could not be written, or ""."""
        errors = self._written.errors
        if not errors or operation.operation not in ("start", "migrate_from"):
            return ""
        needs = operation_needs(state.configuration, operation)
        for file in state.files:
            if file.name in errors and needs.includes(file):
                return f"cannot write {describe(file.name)}: {errors[file.name]}"
        return ""
