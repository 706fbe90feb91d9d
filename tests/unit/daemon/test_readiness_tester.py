"""A node's verdict on agents and systemd units."""

import asyncio

import pytest

from clusterd.daemon.paths import Paths
from clusterd.daemon.peers.readiness import ReadinessTester
from clusterd.host import unit_files
from clusterd.state.readiness import NOT_INSTALLED, Program, ProgramKind, ReadinessQuery


@pytest.mark.parametrize(
    ("kind", "name", "problem"),
    [
        (ProgramKind.AGENT, "systemd:good", ""),
        (ProgramKind.AGENT, "systemd:masked", "masked.service is masked"),
        (ProgramKind.AGENT, "systemd:absent", NOT_INSTALLED),
        (ProgramKind.USER, "root", ""),
        (ProgramKind.USER, "absent", "user absent does not exist"),
        (ProgramKind.INTERFACE, "lo", ""),
        (ProgramKind.INTERFACE, "absent", "interface absent does not exist"),
        (ProgramKind.SUBNET, "127.0.0.9", ""),
        (ProgramKind.SUBNET, "240.0.0.9", "is in none of the node's subnets"),
        (ProgramKind.SUBNET, "240.0.0.9/32", ""),
        (ProgramKind.UNIT, "absent", "absent is not installed"),
        (ProgramKind.AGENT, "ocf:acme:Windows", "has CRLF (Windows) line endings"),
    ],
)
def test_unusable_agent_or_unit_is_named(tmp_path, monkeypatch, kind, name, problem):
    monkeypatch.setattr(unit_files, "RUNTIME_UNIT_DIRECTORY", tmp_path)
    monkeypatch.setattr(unit_files, "UNIT_DIRECTORIES", (tmp_path,))
    (tmp_path / "good.service").write_text("[Service]\n")
    (tmp_path / "masked.service").symlink_to("/dev/null")
    (tmp_path / "acme").mkdir()
    (tmp_path / "acme/Windows").write_bytes(b"#!/bin/sh\r\n")
    (tmp_path / "acme/Windows").chmod(0o755)
    tester = ReadinessTester(Paths(data=tmp_path, agents=(tmp_path,)), None)
    query = ReadinessQuery(programs=(Program(kind, name),))

    (found,) = asyncio.run(tester.serve("n1", query)).problems

    assert found.endswith(problem)
    assert bool(found) == bool(problem)
