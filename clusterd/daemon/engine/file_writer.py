"""Keep this node's managed files in step with the cluster state.

The disk is accessed in a thread. After each attempt the node machine is told, and
releases the operations that `node.file_gate` has held back.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Mapping
from typing import TypeAlias, TypeVar

from clusterd.daemon.engine.runtime import Runtime
from clusterd.daemon.paths import Paths
from clusterd.host.clock import steady_time
from clusterd.host.storage.file_store import FileStore
from clusterd.model.managed_file import ManagedFile, stamps_of
from clusterd.model.note import Level, Note
from clusterd.node.inputs import FilesWritten
from clusterd.state.files import describe
from clusterd.state.local.file_reports import (
    FileQuery,
    FileReport,
    FileState,
    NodeFiles,
)
from clusterd.state.replicated import Replicated

WRITE_TIMEOUT = 10.0
"""Seconds after which the unwritten files count as failed, so that probes can run."""
RETRY_INTERVAL = 5.0
CATCH_UP_TIMEOUT = 10.0
"""Seconds with a leader after which a state older than the files is taken as final."""
_POLL_INTERVAL = 0.05

T = TypeVar("T")
ContentSource: TypeAlias = Callable[[ManagedFile], Awaitable[bytes]]


async def stored_content(file: ManagedFile) -> bytes:
    """Return the content that a full member has in its state."""
    return file.current.content


class FileWriter:
    """Writes the managed files of one member, and reports on them."""

    def __init__(
        self,
        paths: Paths,
        runtime: Runtime,
        content_of: ContentSource,
        log: Callable[[Note], None],
        timeout: float = WRITE_TIMEOUT,
    ) -> None:
        """`content_of` may take long, and raises OSError if it gives up."""
        protected = (paths.data, paths.run, paths.secrets)
        self._store = FileStore(paths.file_index, paths.agents, protected)
        self._index = paths.file_index
        self._is_member = True
        self._runtime = runtime
        self._content_of = content_of
        self._log = log
        self._timeout = timeout
        self._written = FilesWritten(stamps={}, errors={})
        self._reported = asyncio.Event()
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        """Start following the state; a witness has no files."""
        if not self._runtime.machine.settings.is_witness:
            self._task = asyncio.create_task(self._run())

    def stop(self) -> None:
        """Stop following the state; the files stay."""
        if self._task is not None:
            self._task.cancel()

    def end_membership(self) -> None:
        """Have `close` leave the files as local ones, which no cluster removes."""
        self._is_member = False

    async def close(self) -> None:
        """Finish after `stop`."""
        if self._is_member:
            return
        with contextlib.suppress(OSError):  # `_catch_up` copes with an old index.
            async with asyncio.timeout(self._timeout):
                await asyncio.to_thread(self._store.forget)

    async def inspect(self, query: FileQuery) -> NodeFiles:
        """Wait as the query asks, and report on the files that it names."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(query.seconds):
                while not all(self._has_tried(*e) for e in query.stamps.items()):
                    await self._reported.wait()
        files = {each.name: each for each in self._state.files}

        def read() -> NodeFiles:
            return NodeFiles(
                node=self._runtime.machine.settings.name,
                managed={
                    name: self._report_on(name, stamp, files.get(name))
                    for name, stamp in query.stamps.items()
                },
                digests=self._store.digests(query.compared),
                local={each: self._store.describe(each) for each in query.described},
            )

        return await asyncio.to_thread(read)

    @property
    def _state(self) -> Replicated:
        return self._runtime.machine.state

    def _has_tried(self, name: str, stamp: str) -> bool:
        return self._written.stamps.get(name, "") == stamp

    def _report_on(self, name: str, stamp: str, file: ManagedFile | None) -> FileReport:
        if not self._has_tried(name, stamp):
            return FileReport(state=FileState.PENDING)
        if error := self._written.errors.get(name):
            return FileReport(state=FileState.FAILED, detail=error)
        if file is None:
            return FileReport(state=FileState.REMOVED, detail=self._store.note(name))
        return self._store.inspect(file)

    async def _run(self) -> None:
        if not self._index.exists():  # A cluster without files needs no thread.
            while not self._state.files:
                await self._runtime.next_change()
        loading = asyncio.to_thread(self._store.load)
        await self._catch_up(await self._report_while_late(loading))
        node = self._runtime.machine.settings.name
        while True:
            # The view of a removed member is empty, but its resources have yet to stop.
            while (state := self._state).member(node) is None:
                await self._runtime.next_change()
            self._report(state.files, await self._report_while_late(self._write(state)))
            with contextlib.suppress(TimeoutError):
                retry = RETRY_INTERVAL if self._written.errors else None
                async with asyncio.timeout(retry):
                    while self._state.files == state.files:
                        await self._runtime.next_change()

    async def _catch_up(self, index: int) -> None:
        """Wait until the replayed state is not older than the files on disk."""
        waited = 0.0
        while self._state.index < index and waited < CATCH_UP_TIMEOUT:
            await asyncio.sleep(_POLL_INTERVAL)
            if self._runtime.machine.facts(steady_time()).leader is not None:
                waited += _POLL_INTERVAL

    async def _report_while_late(self, access: Awaitable[T]) -> T:
        """Await a disk access; after each timeout, the unwritten files have failed."""
        task = asyncio.ensure_future(access)
        try:
            while not (await asyncio.wait([task], timeout=self._timeout))[0]:
                files = self._state.files
                late = (e for e in files if not self._store.is_written(e.name, e.stamp))
                error = f"timed out after {self._timeout:g} s"
                self._report(files, {each.name: error for each in late})
            return task.result()
        finally:
            task.cancel()

    async def _write(self, state: Replicated) -> dict[str, str]:
        """Write the files of `state`, and return the errors by name."""
        store, files = self._store, state.files
        contents: dict[str, bytes] = {}
        errors: dict[str, str] = {}
        try:
            for each in await asyncio.to_thread(store.outdated, files):
                try:
                    contents[each.name] = await self._content_of(each)
                except OSError as error:
                    errors[each.name] = str(error)
            errors |= await asyncio.to_thread(store.write, files, contents, state.index)
        except Exception as error:  # noqa: BLE001  # The operations must not wait for ever.
            return {each.name: f"internal error: {error!r}" for each in files}
        for name in contents.keys() - errors.keys():
            text = "; ".join(
                filter(None, (f"wrote {describe(name)}", store.note(name)))
            )
            self._log(Note(name="audit", level=Level.NOTICE, text=text))
        return errors

    def _report(
        self, files: tuple[ManagedFile, ...], errors: Mapping[str, str]
    ) -> None:
        for name, error in errors.items() - self._written.errors.items():
            text = f"cannot update {describe(name)}: {error}; retrying"
            self._log(Note(name="file-not-written", level=Level.ERROR, text=text))
        written = FilesWritten(stamps=stamps_of(files), errors=errors)
        if written != self._written:
            self._written = written
            self._runtime.feed(written)
            self._reported.set()
            self._reported = asyncio.Event()
