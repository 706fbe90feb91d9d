"""The helper processes of a daemon, as heartbeats and status name them."""

from enum import Enum


class Helper(Enum):
    """A process that the daemon starts and supervises."""

    PLANNER = "planner"
    RUNNER = "runner"
    GUARD = "guard"
