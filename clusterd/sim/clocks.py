"""Simulated boot-time and wall clocks, with drift and offset."""

WALL_EPOCH = 1_700_000_000.0
"""Wall time at the beginning of every run (seconds since 1970)."""


class Clock:
    """The clocks of one machine since its last boot.

    `rate` is their speed (1 is exact). The boot-time clocks of different machines are
    unrelated. `wall_error` is the wall clock's offset in seconds.
    """

    def __init__(self, booted: float, rate: float, wall_error: float) -> None:
        self._booted = booted
        self.rate = rate
        self.wall_error = wall_error

    def boot_time(self, real: float) -> float:
        """Return what the boot-time clock shows at this real instant."""
        return (real - self._booted) * self.rate

    def real(self, boot_time: float) -> float:
        """Return the real instant at which the boot-time clock shows this."""
        return self._booted + boot_time / self.rate

    def wall(self, real: float) -> float:
        """Return what the wall clock shows at this real instant."""
        return WALL_EPOCH + real + self.wall_error
