"""Remember for each running resource the observed way to stop it during self-fencing.

This is its release class: `kernel`, `process`, `stop` or `fence`. The most cautious
class observed since the resource started is kept.
"""

from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote

from clusterd.host.process import file_name

KERNEL, PROCESS, STOP, FENCE = _BY_CAUTION = ("kernel", "process", "stop", "fence")

STOPPED_CODES = {"stop": (0,), "migrate_to": (0,), "monitor": (7,), "status": (1, 2, 3)}
"""Exit codes by action: OCF for `monitor`, LSB for `status`."""

_MAX_DETAIL = 200


@dataclass(frozen=True, slots=True)
class Evidence:
    """A release class, and the observation behind it in words for operators."""

    release: str
    detail: str


class EvidenceStore:
    """One file per running instance, in a directory that a reboot empties.

    A probe cannot see what a start changed on the host, so the most cautious class
    stays, also across restarts of the runner. A full disk loses only the latter.
    """

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._known: dict[str, Evidence] = {}
        for file in directory.glob("*"):
            with suppress(OSError, ValueError):
                release, _, detail = file.read_text(encoding="utf-8").partition(" ")
                if release in _BY_CAUTION and not file.suffix:
                    self._known[unquote(file.name)] = Evidence(release, detail)

    def __contains__(self, instance: str) -> bool:
        """Return whether the instance has been seen running since its last stop."""
        return instance in self._known

    def release_of(self, instance: str) -> str:
        """Return the stored class; empty if there is none."""
        return self._known[instance].release if instance in self._known else ""

    def merge(self, instance: str, new: Evidence) -> Evidence:
        """Store `new` unless the stored class is more cautious; return the result."""
        old = self._known.get(instance)
        if old is not None and (old == new or _caution(old) > _caution(new)):
            return old
        self._known[instance] = new
        file = self._directory / file_name(instance)
        with suppress(OSError):
            self._directory.mkdir(mode=0o700, exist_ok=True)
            draft = file.with_suffix(".new")
            draft.write_text(f"{new.release} {new.detail}", encoding="utf-8")
            draft.replace(file)
        return new

    def discard(self, instance: str, *outdated: Evidence) -> None:
        """Drop the evidence of an instance if it is one of `outdated`."""
        if self._known.get(instance) in outdated:
            self.forget(instance)

    def forget(self, instance: str) -> None:
        """Drop the evidence of a stopped instance."""
        if self._known.pop(instance, None) is not None:
            with suppress(OSError):
                (self._directory / file_name(instance)).unlink()


def printable(text: str) -> str:
    """Return text from the host, such as a command name, in a form fit for the log."""
    return "".join(c if c.isprintable() else "?" for c in text[:_MAX_DETAIL])


def _caution(evidence: Evidence) -> int:
    return _BY_CAUTION.index(evidence.release)
