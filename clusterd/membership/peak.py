"""Remember the largest recent value of a measurement, in constant space."""

DAYS = 7
_DAY = 86_400.0


class Peak:
    """The maximum of today and the `DAYS` days before it, on a steady clock."""

    def __init__(self) -> None:
        self._by_day: dict[float, float] = {}

    def add(self, value: float, now: float) -> None:
        """Record a measurement."""
        day = now // _DAY
        if value > self._by_day.get(day, 0.0):
            self._by_day = {**self._recent(now), day: value}

    def value(self, now: float) -> float:
        """Return the maximum; 0 without measurements."""
        return max(self._recent(now).values(), default=0.0)

    def _recent(self, now: float) -> dict[float, float]:
        return {d: v for d, v in self._by_day.items() if d >= now // _DAY - DAYS}
