"""The Erlang RPC client against a real Erlang node."""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from tests.agents.namespaces import Machine, machine

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.getuid() != 0, reason="network namespaces need root"),
    pytest.mark.skipif(shutil.which("erl") is None, reason="no Erlang is installed"),
]

ASK = """
import sys
from clusterd.builtin_agents.rabbitmq.erlang import ErlangNode
name, cookie, *words = sys.argv[1:]
with ErlangNode(name, cookie=cookie, seconds=60) as node:
    print(node.call(*words), node.call(*words))
"""
OVERLAP = """
from contextlib import ExitStack
from clusterd.builtin_agents.rabbitmq.erlang import ErlangNode
def connect():
    return ErlangNode("n@127.0.0.1", cookie="secret", seconds=60)
def atoms():
    with connect() as node:
        return node.call("erlang", "system_info", "atom_count")
with ExitStack() as stack:
    nodes = [stack.enter_context(connect()) for _ in range(17)]
    kept = [each.call("erlang", "node") for each in nodes[:15] + nodes[16:]]
print(len(kept), atoms())
"""


@contextmanager
def erlang() -> Iterator[Machine]:
    """Run a node `n@127.0.0.1` on a machine of its own."""
    with machine() as host:
        host.run("ip", "link", "set", "lo", "up")
        start = ("erl", "-noinput", "-name", "n@127.0.0.1", "-setcookie", "secret")
        said = ("-eval", 'io:format("up~n").')
        node = subprocess.Popen(
            [*host.inside, *start, *said],
            stdout=subprocess.PIPE,
            env=os.environ | {"HOME": "/nowhere"},
            text=True,
        )
        try:
            assert node.stdout is not None
            with node.stdout as pipe:
                assert pipe.readline() == "up\n"
                yield host
        finally:
            node.kill()
            node.wait()
            host.run("epmd", "-kill")


def ask(host: Machine, *words: str, program: str = ASK) -> str:
    """Return the result of the calls, or the last line of the error."""
    done = subprocess.run(
        [*host.inside, sys.executable, "-c", program, *words],
        check=False,
        capture_output=True,
        text=True,
    )
    return (done.stdout or done.stderr).splitlines()[-1]


def test_rpc_works_with_the_right_cookie() -> None:
    with erlang() as host:
        assert ask(host, "n@127.0.0.1", "secret", "erlang", "node") == (
            "n@127.0.0.1 n@127.0.0.1"
        )
        assert "undef" in ask(host, "n@127.0.0.1", "secret", "erlang", "nothing")
        assert "cookie does not match" in ask(
            host, "n@127.0.0.1", "guess", "erlang", "node"
        )
        assert "node m is not running" in ask(
            host, "m@127.0.0.1", "secret", "erlang", "node"
        )


def test_connections_may_overlap_and_leave_no_atoms() -> None:
    with erlang() as host:
        ask(host, program=OVERLAP)  # The node loads its modules.
        results = [ask(host, program=OVERLAP) for _ in range(2)]

    assert results[0].startswith("16 ")
    assert results[0] == results[1]
