"""The helper process that runs resource agents for the daemon, like pacemaker-execd.

It keeps results until the daemon collects them, and watches resources for failures
between monitors.
"""
