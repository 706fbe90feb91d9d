"""Importing this loads all code of a runner, for the daemon that then forks one."""

import clusterd.runner.service  # noqa: F401
from clusterd.runner.warm import SDK, preload

preload(SDK)
