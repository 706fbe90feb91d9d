"""Errors in controlling systemd units; importable without the D-Bus library."""


class BusUnavailableError(Exception):
    """systemd is temporarily unreachable: it or D-Bus is restarting."""


class SystemdError(Exception):
    """systemd rejected a call; `name` is the D-Bus error name."""

    def __init__(self, name: str, text: str) -> None:
        super().__init__(text)
        self.name = name


class EnforcementError(Exception):
    """The unit cannot be put under the cluster's control."""
