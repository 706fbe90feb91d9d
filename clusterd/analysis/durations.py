"""Format durations for people."""

MINUTE = 60.0
HOUR = 3600.0
DAY = 86_400.0


def format_span(seconds: float) -> str:
    """Format as `41s`, `12min`, `3h 05min` or `3d 04h`: at most two units."""
    whole = max(0, int(seconds))
    if whole < MINUTE:
        return f"{whole}s"
    if whole < HOUR:
        return f"{whole // 60}min"
    if whole < DAY:
        return f"{whole // 3600}h {whole % 3600 // 60:02d}min"
    return f"{whole // 86400}d {whole % 86400 // 3600:02d}h"


def format_seconds(seconds: float) -> str:
    """Format as `0.2 s` or `12 s`; from one minute on, like `format_span`."""
    if seconds < 10:
        return f"{seconds:.1f} s"
    return f"{seconds:.0f} s" if seconds < MINUTE else format_span(seconds)
