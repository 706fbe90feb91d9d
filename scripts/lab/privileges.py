"""Obtain the privileges to create namespaces, as root or in a user namespace."""

import os
import subprocess
import sys
from typing import NoReturn

MARK = "CLUSTERD_DEMO_IN_USER_NAMESPACE"
_LAB_NEEDS = ("unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--fork")
_OWN_ROOT = ("unshare", "--user", "--map-root-user")


def ensure(program: str, words: list[str]) -> None:
    """Re-execute `program` in a user namespace if this process lacks privileges.

    Exits with status 1 and a hint if the kernel permits neither.
    """
    if os.geteuid() == 0 and _works(*_LAB_NEEDS):
        return
    if MARK not in os.environ and _works(*_OWN_ROOT, *_LAB_NEEDS):
        command = [*_OWN_ROOT, sys.executable, "-m", program, *words]
        os.execvpe(command[0], command, {**os.environ, MARK: "1"})  # noqa: S606
    _exit_with_hint()


def in_user_namespace() -> bool:
    """Tell whether this process is root only in a user namespace."""
    return MARK in os.environ


def _works(*words: str) -> bool:
    done = subprocess.run([*words, "true"], capture_output=True, check=False)
    return done.returncode == 0


def _exit_with_hint() -> NoReturn:
    sys.exit(
        "cannot create the lab: this user may not create namespaces\n"
        "hint: run it as root (in a container: with CAP_SYS_ADMIN and CAP_NET_ADMIN), "
        "or permit user namespaces:\n"
        "      sysctl kernel.unprivileged_userns_clone=1 "
        "kernel.apparmor_restrict_unprivileged_userns=0"
    )
