"""Every command that changes something takes the same flags."""

from dataclasses import replace

import click

from clusterd.cli.click_types import walk_commands
from clusterd.cli.main import clusterctl
from clusterd.cli.man_pages import man_pages
from clusterd.cli.reference import reference_page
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
    "alert test",
}
AGENT_TOOLS = {"agent lint", "agent new", "agent run", "agent trace", "agent validate"}
"""For the author of an agent; they do not use a cluster."""
COMMANDS = {
    " ".join(path): each
    for path, each in walk_commands(clusterctl)
    if not isinstance(each, click.Group)
}
HIDDEN = [
    (name, each)
    for name, command in COMMANDS.items()
    for each in command.params
    if isinstance(each, click.Option) and each.hidden
]


def test_every_changing_command_takes_the_common_flags():
    """Use `change_command` or `direct_change`, or list the command as read-only."""
    tree, exempt = COMMANDS, READ_ONLY | AGENT_TOOLS
    missing = {
        name: sorted(FLAGS - {flag for each in command.params for flag in each.opts})
        for name, command in tree.items()
        if name not in exempt and name.split()[-1] not in READING_VERBS
    }

    assert {name: flags for name, flags in missing.items() if flags} == {}
    assert exempt <= tree.keys()


def test_hidden_options_are_refused_and_shown_nowhere(tmp_path):
    """`test_dry_run` has the reverse: each flag in the help is accepted."""
    assert {("cluster join", "request_id"), ("cluster upgrade apply", "no_wait")} <= {
        (name, each.name) for name, each in HIDDEN
    }
    reference, pages = reference_page(), man_pages()
    for name, option in HIDDEN:
        (flag,) = option.opts
        given = flag if option.is_flag else f"{flag}=1"
        refused, shown = console(
            f"{tmp_path}/none", tmp_path, f"{name} {given}", f"{name} --help"
        )
        command, first = COMMANDS[name], name.split()[0]
        completions = command.shell_complete(click.Context(command), "--")
        entry = reference.partition(f"# clusterctl {name}\n")[2].partition("\n#")[0]
        page = pages[f"clusterctl-{first}.1"].replace("\\-", "-")
        section = page.rpartition(f'.SH "{name.upper()}"')[2].partition('.SH "')[0]

        assert (refused.code, f"{flag} is not supported" in refused.stderr) == (
            64,
            True,
        )
        for text in (shown.stdout, entry, section, [e.value for e in completions]):
            assert ("--dry-run" in text, flag in text) == (True, False), name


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
