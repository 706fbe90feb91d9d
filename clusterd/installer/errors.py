"""The error that the installer's commands report without a traceback."""


class InstallerError(Exception):
    """A command cannot proceed; `hint` names the next step."""

    def __init__(self, text: str, hint: str = "") -> None:
        super().__init__(text)
        self.hint = hint
