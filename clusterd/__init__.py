"""clusterd, a high-availability cluster resource manager."""

import os

__version__ = "0.7.0"

# setup.py runs this file for the version, when the package cannot be imported.
if __package__ and not (hasattr(os, "pidfd_open") and hasattr(os, "memfd_create")):
    from clusterd.missing_syscalls import add_missing

    add_missing()
