"""Every command that changes something takes the same flags."""

import json
from dataclasses import replace

import click
import pytest

from clusterd.cli.click_types import subcommands
from clusterd.cli.main import clusterctl
from tests.fakes.console import console

FLAGS = {
    *("--dry-run", "--yes", "-y", "--request-id", "--wait", "--no-wait"),
    *("--output", "--timeout", "--socket", "--no-color"),
}
READING_VERBS = {"list", "show", "status", "diff", "log", "explain", "history"}
"""A command whose last word is one of these changes nothing."""
READ_ONLY = {
    *("simulate", "wait", "events", "report", "metrics", "version", "help"),
    *("completion", "config export", "config import", "config validate"),
    *("cluster health", "cluster info", "constraint why", "lb render"),
    *("resource check", "resource failcount", "resource relations"),
    *("fencing test", "file get", "user whoami", "cluster backup", "lb export"),
}
AGENT_TOOLS = {"agent lint", "agent new", "agent run", "agent trace", "agent validate"}
"""For the author of an agent; they do not use a cluster."""


def commands(group=clusterctl, prefix=""):
    for name, each in subcommands(group):
        if isinstance(each, click.Group):
            yield from commands(each, f"{prefix}{name} ")
        else:
            yield f"{prefix}{name}", each


def test_every_changing_command_takes_the_common_flags():
    """Use `change_command` or `direct_change`, or list the command as read-only."""
    tree, exempt = dict(commands()), READ_ONLY | AGENT_TOOLS
    missing = {
        name: sorted(FLAGS - {flag for each in command.params for flag in each.opts})
        for name, command in tree.items()
        if name not in exempt and name.split()[-1] not in READING_VERBS
    }

    assert {name: flags for name, flags in missing.items() if flags} == {}
    assert exempt <= tree.keys()


@pytest.mark.parametrize(
    ("command", "effect"),
    [
        ("cluster destroy", "delete the cluster on all nodes"),
        ("node convert n2 n3", "convert n2, n3 to remote members and rotate the CA"),
        ("secret delete db", "delete secret db from all nodes"),
    ],
)
def test_dry_run_of_a_direct_change_sends_no_request(tmp_path, command, effect):
    (done,) = console(f"{tmp_path}/none", tmp_path, f"{command} --dry-run -o json")

    assert (done.code, json.loads(done.stdout)["summary"]) == (10, [effect])


def test_request_id_is_refused_where_a_retry_is_not_recognized(server, tmp_path):
    before = server.backend.replicated

    (done,) = console(server.path, tmp_path, "user create eve --request-id 1")

    assert (done.code, server.backend.replicated) == (64, before)
    assert "--request-id is not supported" in done.stderr


def test_direct_change_accepts_yes_and_wait(server, tmp_path):
    done, listed = console(
        server.path, tmp_path, "user create eve -y --wait", "user list"
    )

    assert done.code == 0
    assert "eve" in listed.stdout


def test_finalize_has_a_checked_dry_run_and_takes_the_other_flags(server, tmp_path):
    backend = server.backend
    backend.replicated = replace(backend.replicated, format=1)
    backend.unfit = {"n3": None}
    (refused,) = console(server.path, tmp_path, "cluster upgrade finalize --dry-run")
    backend.unfit = {}

    results = console(
        server.path,
        tmp_path,
        "cluster upgrade finalize --dry-run",
        "cluster upgrade",
        "cluster upgrade finalize -y --wait --request-id 1",
        "cluster upgrade finalize --dry-run",
    )

    assert [each.code for each in (refused, *results)] == [7, 10, 10, 0, 0]
