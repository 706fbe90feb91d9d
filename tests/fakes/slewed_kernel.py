"""The clocks of a kernel whose rate NTP can change."""

import time


class SlewedKernel:
    """`read` is its `clock_gettime`. The origins of the clocks are far apart."""

    def __init__(self, rate: float = 1.0) -> None:
        self.rate = rate
        self.delay_per_read = 0.0
        self._raw, self._monotonic, self._suspended = 9000.0, 500.0, 0.0

    def run(self, seconds: float) -> None:
        self._raw += seconds
        self._monotonic += seconds * self.rate

    def suspend(self, seconds: float) -> None:
        self._suspended += seconds

    def read(self, clock: int) -> float:
        self.run(self.delay_per_read)
        return {
            time.CLOCK_MONOTONIC_RAW: self._raw,
            time.CLOCK_MONOTONIC: self._monotonic,
            time.CLOCK_BOOTTIME: self._monotonic + self._suspended,
        }[clock]
