"""Run a server whose `fsync` is slow or hangs."""

import shutil
import subprocess

import pytest

_SOURCE = """
#include <sys/syscall.h>
#include <unistd.h>
static long sync_late(long call, int file) {
    while (!access(HOME "/hang", F_OK)) usleep(100000);
    if (!access(HOME "/slow", F_OK)) sleep(2);
    return syscall(call, file);
}
int fsync(int file) { return sync_late(SYS_fsync, file); }
int fdatasync(int file) { return sync_late(SYS_fdatasync, file); }
"""


def wrap_program(program, home):
    """Return a wrapper for the program in the directory `home`.

    Syncs take 2 s while the file `slow` exists there, and hang while `hang` does.
    """
    if shutil.which("cc") is None:
        pytest.skip("needs the package gcc")
    library, wrapper = home / "syncs.so", home / program.name
    command = ["cc", "-shared", "-fPIC", f'-DHOME="{home}"', "-o", library]
    subprocess.run([*command, "-xc", "-"], input=_SOURCE, text=True, check=True)
    wrapper.write_text(f'#!/bin/sh\nLD_PRELOAD={library} exec {program} "$@"\n')
    wrapper.chmod(0o755)
    return wrapper
