"""clusterd, a high-availability cluster resource manager."""

__version__ = "0.2.0"
