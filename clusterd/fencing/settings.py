"""Cluster-wide fencing settings: timeouts, retry pause and backoff."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Settings:
    """The fencer's settings, in seconds.

    `timeout` (`fencing-timeout`) limits one level's delays and `off`. `status` is the
    default timeout of the `status` or `list` that finds a device's targets, and
    `shortest` the minimum derived timeout.
    `pause` separates two tries. `cache` is the lifetime of a `list` result.
    `answer_grace` is the extra wait for the result of a call that timed out.
    `priority_delay` is `priority-fencing-delay`. The backoff starts at `backoff_first`
    and doubles with each fencing of a node within `backoff_window`, up to
    `backoff_longest`.
    """

    enabled: bool = True
    timeout: float = 60.0
    status: float = 10.0
    shortest: float = 3.0
    pause: float = 1.0
    cache: float = 60.0
    answer_grace: float = 5.0
    is_pair: bool = False
    priority_delay: float = 0.0
    default_delay: float = 0.0
    """Protects a node of a pair without any delay; it is outside `timeout`."""
    backoff_first: float = 10.0
    backoff_longest: float = 600.0
    backoff_window: float = 3600.0
