"""Hold operations back until this node has written its managed files.

A failed write does not keep the gate closed: an unanswered probe would block the
resource on every node. Only the starts that need the file fail.
"""

from dataclasses import replace

from clusterd.executor.inputs import Begin
from clusterd.executor.results import result_without_agent
from clusterd.model.managed_file import ManagedFile, stamps_of
from clusterd.model.result import ExitCode, OperationResult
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

    def failed_start(self, state: Replicated, begin: Begin) -> OperationResult | None:
        """Return the result of a start that needs a file that could not be written."""
        operation, errors = begin.operation, self._written.errors
        if not errors or operation.operation not in ("start", "migrate_from"):
            return None
        needs = operation_needs(state.configuration, operation)
        for file in state.files:
            if file.name in errors and needs.includes(file):
                code = ExitCode.GENERIC_ERROR
                result = result_without_agent(operation, operation.node, code, 0.0)
                reason = f"cannot write {describe(file.name)}: {errors[file.name]}"
                return replace(result, reason=reason)
        return None
