"""What the cluster says about fencing in general. Times in seconds."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Settings:
    """Limits of the fencer.

    timeout: of one level, delays included (the property fencing-timeout). status:
    of a question (status, list) whose device sets none. shortest: below this no
    derived limit is worth trying. pause: between two tries. cache: how long a
    device's list is believed. backoff_first doubles with each further fencing of one
    node within backoff_window, up to backoff_longest.
    head_start: between two nodes that race (the property priority-fencing-delay).
    """

    enabled: bool = True
    timeout: float = 60.0
    status: float = 10.0
    shortest: float = 3.0
    pause: float = 1.0
    cache: float = 60.0
    answer_grace: float = 5.0
    priority_delay: float = 0.0
    backoff_first: float = 10.0
    backoff_longest: float = 600.0
    backoff_window: float = 3600.0
