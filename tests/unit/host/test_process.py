"""What can be said of processes without an agent."""

import os
import subprocess
import sys
from pathlib import Path
from urllib.parse import unquote

import pytest

from clusterd.host.process import (
    Child,
    file_name,
    fork,
    is_python_script_using,
    kill_group,
    launch,
    process_start_time,
    read_startup_error,
    reap,
)


@pytest.mark.parametrize(
    ("program", "is_ours"),
    [
        (b"#!/usr/bin/env python3\nimport clusterd.ocf\n", True),
        (b"#!/usr/bin/python3\nfrom clusterd.ocf.agent import Agent\n", True),
        (b"#! /usr/bin/python3 \nimport clusterd.ocf\n", True),
        (b"#!/usr/bin/python3 -I\nimport clusterd.ocf\n", False),
        (b"#!/usr/bin/python3\nimport os\n", False),
        (b"#!/bin/sh\n# clusterd.ocf\n", False),
        (b"import clusterd.ocf\n", False),
        (b"#!\nclusterd.ocf", False),
        (b"", False),
    ],
)
def test_only_plain_python_on_the_kit_is_ours(program: bytes, *, is_ours: bool) -> None:
    """Options of the interpreter are its author's wish: then it is executed."""
    assert is_python_script_using("clusterd.ocf", program) is is_ours


@pytest.mark.parametrize("instance", ["vip", "haproxy:1", "../x", "a.b", "ü%2E"])
def test_any_instance_has_a_file_name_that_leads_back(instance: str) -> None:
    """Runner and guard find what an earlier runner left by it."""
    name = file_name(instance)

    assert unquote(name) == instance
    assert "/" not in name
    assert "." not in name


def test_a_process_is_named_by_pid_and_start() -> None:
    """Nobody has a pid that cannot exist."""
    assert process_start_time(os.getpid()) == process_start_time(os.getpid())
    assert process_start_time(1 << 22) is None


def test_an_exec_that_fails_is_told_apart_from_an_agent_that_fails() -> None:
    """Shells exit with 127 for both."""
    child = launch(["/bin/sh", "-c", "exit 127"], {})

    assert reap(child).status == 127
    close(child)
    with pytest.raises(FileNotFoundError) as caught:
        launch(["/nowhere/sh"], {})
    assert caught.value.filename == "/nowhere/sh"


def test_a_fork_that_cannot_begin_says_why() -> None:
    """Its record could not be written, for example."""

    def fail() -> None:
        raise OSError(28, "No space left on device")

    child = fork(lambda: os._exit(0), fail)

    assert reap(child).status == 127
    error = read_startup_error(child)
    assert error is not None
    assert error.errno == 28
    close(child)


def test_a_group_can_be_killed_at_once_after_its_start() -> None:
    """Whoever of parent and child is first makes the group."""
    child = launch(["/bin/sleep", "60"], {})

    kill_group(child)

    assert reap(child).signal == 9
    close(child)


@pytest.mark.parametrize("left", range(8))
def test_without_descriptors_nothing_is_left_behind(left: int) -> None:
    """Seven are needed; each may be the one too many."""
    program = Path(__file__).with_name("starved.py")

    done = subprocess.run(
        [sys.executable, str(program), str(left)],
        capture_output=True,
        text=True,
        check=False,
    )

    assert (done.returncode, done.stderr) == (0, "")


def close(child: Child) -> None:
    """Close what belongs to it."""
    for each in (child.pidfd, child.stdout, child.stderr, child.error_pipe):
        if each is not None:
            os.close(each)
