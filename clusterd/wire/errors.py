"""Errors raised when decoding stored or received data."""


class WireError(Exception):
    """Base class: the data cannot be decoded."""


class DecodingError(WireError):
    """The data is malformed or does not match the expected type.

    `path` locates the bad value, as in `resources[2].meta.priority`.
    """

    def __init__(self, cause: str, path: tuple[str | int, ...] = ()) -> None:
        super().__init__(cause, path)
        self.cause = cause
        self.path = path

    def within(self, step: str | int) -> "DecodingError":
        """Return this error with `step` prepended to its path."""
        return DecodingError(self.cause, (step, *self.path))

    @property
    def location(self) -> str:
        """The path in dotted notation; `the root` if it is empty."""
        if not self.path:
            return "the root"
        text = "".join(f"[{s}]" if isinstance(s, int) else f".{s}" for s in self.path)
        return text.removeprefix(".")

    def __str__(self) -> str:
        """Return the location and the cause."""
        return f"{self.location}: {self.cause}"


class UnsupportedVersionError(WireError):
    """The data has a format version that this program cannot read."""

    def __init__(self, subject: str, found: str, supported: str) -> None:
        super().__init__(subject, found, supported)
        self.subject = subject
        self.found = found
        self.supported = supported

    def __str__(self) -> str:
        """Return the found and supported versions, with a hint."""
        return (
            f"{self.subject} has format {self.found}, but this clusterd version reads"
            f" {self.supported}; hint: run the newer clusterd version on this node"
        )
