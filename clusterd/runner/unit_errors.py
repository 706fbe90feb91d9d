"""TODO."""


class BusUnavailableError(Exception):
    """systemd cannot be asked at the moment: it or the bus starts anew."""


class SystemdError(Exception):
    """systemd said no; `name` is the D-Bus error."""

    def __init__(self, name: str, text: str) -> None:
        super().__init__(text)
        self.name = name


class EnforcementError(Exception):
    """The unit cannot be put under the cluster's control."""
