"""Why a program cannot be executed, compared with what the kernel does."""

import subprocess

import pytest

from clusterd.host.inspection.programs import program_problem
from clusterd.host.tool_directory import repair_tool_directory, write_tool_directory


def script(directory, content, mode=0o755):
    file = directory / "check"
    file.write_bytes(content)
    file.chmod(mode)
    return str(file)


def runs(path):
    try:
        return subprocess.run([path], capture_output=True, check=False).returncode == 0
    except OSError:
        return False


@pytest.mark.parametrize(
    ("content", "mode", "problem"),
    [
        (b"#!/bin/sh\n", 0o755, ""),
        (b"#! /bin/sh -e", 0o755, ""),
        (b"#!/usr/bin/env sh\n", 0o755, ""),
        (b"#!/usr/bin/env -S A=b sh -e\n", 0o755, ""),
        (b"#!/bin/sh\n", 0o644, "no execute permission"),
        (b"", 0o755, "does not begin with a `#!` line"),
        (b"\n#!/bin/sh\n", 0o755, "does not begin with a `#!` line"),
        (b"\xef\xbb\xbf#!/bin/sh\n", 0o755, "byte order mark"),
        (b"#!/bin/sh\r\n", 0o755, "CRLF"),
        (b"#!bin/bash\n", 0o755, "no absolute path"),
        (b"#!\n", 0o755, "no absolute path"),
        (b"#!/no/python\n", 0o755, "/no/python does not exist"),
        (b"#!/usr/bin/env no-python\n", 0o755, "no-python is not in the search path"),
    ],
)
def test_verdict_is_that_of_the_kernel(tmp_path, content, mode, problem):
    path = script(tmp_path, content, mode)

    found = program_problem(path)

    assert problem in found
    assert runs(path) == (not found) == (not problem)


def test_program_is_looked_up_and_never_run(tmp_path):
    script(tmp_path, f"#!/bin/sh\ntouch {tmp_path}/ran\n".encode())

    assert program_problem("check", str(tmp_path)) == ""
    assert "not in the search path" in program_problem("check")
    assert "not a regular file" in program_problem(str(tmp_path))
    assert not (tmp_path / "ran").exists()


def test_program_on_a_resources_file_system_passes(tmp_path):
    (tmp_path / "link").symlink_to("/srv/shared/bin/app")

    for path in ("/srv/shared/bin/app", f"{tmp_path}/link"):
        assert program_problem(path, mounts=["/srv/shared/"]) == ""
        assert "does not exist" in program_problem(path, mounts=["/srv/share"])


def test_unusable_tool_directory_is_repaired_or_reported(tmp_path):
    tools, socket = tmp_path / "tools", tmp_path / "api.sock"
    write_tool_directory(tools, socket)
    (tools / "clusterd-tool").chmod(0o644)

    assert repair_tool_directory(tools, socket) == ""
    assert "cannot write" in repair_tool_directory(tools / "crm_mon/x", socket)


@pytest.mark.parametrize("value", ["swordfish", "sword/fish"])
def test_variable_assignment_is_named_without_its_value(value):
    found = program_problem(f"PGPASSWORD={value}")

    assert "starts with a variable assignment" in found
    assert "sword" not in found
