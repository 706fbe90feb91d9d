"""Shared by the tests that run `clusterd try`."""

import shutil
import subprocess

FAILOVER = """
job_runs_on() {
    until n1 status | grep -E "^job .* started +$1"; do sleep 0.5; done
}
clusterctl move job n3 --yes --wait
job_runs_on n3
power n3 off
job_runs_on 'n[12]'
power n3 on
until n3 status | grep -E '^workers .* 3/3 +started'; do sleep 0.5; done
"""
"""A shell script for a trial cluster: fail over, then let the node return."""


def has_user_namespaces() -> bool:
    """Return whether this user can create the namespaces of a trial node."""
    probe = ["unshare", "--map-root-user", "--pid", "--mount-proc", "--fork", "true"]
    return bool(shutil.which("unshare")) and not subprocess.call(
        probe, stderr=subprocess.DEVNULL
    )
