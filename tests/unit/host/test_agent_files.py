"""Agent lookup, command lines and `meta-data` calls."""

from pathlib import Path

import pytest

from clusterd.host.agent_files import (
    AgentUnreadableError,
    agent_argv,
    command_line,
    find_agent,
    list_agents,
    not_found_message,
    read_metadata,
)
from clusterd.model.agent import AgentName

NAME = AgentName("ocf", "test", "Agent")


def an_agent(directory: Path, text: str, mode: int = 0o755) -> Path:
    """Write `test/Agent` in a directory of the search path."""
    file = directory / "test" / "Agent"
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    file.chmod(mode)
    return file


def test_first_directory_in_search_path_wins(tmp_path: Path) -> None:
    directories = [tmp_path / "a", tmp_path / "b", tmp_path / "c"]
    second = an_agent(directories[1], "")
    an_agent(directories[2], "")

    assert find_agent(NAME, directories) == second
    assert find_agent(NAME, directories[:1]) is None


@pytest.mark.parametrize(
    "name",
    [
        AgentName("ocf", "..", "passwd"),
        AgentName("ocf", "test", "../../etc/passwd"),
        AgentName("ocf", ".hidden", "Agent"),
        AgentName("systemd", "", "sshd"),
    ],
)
def test_ocf_name_cannot_escape_the_search_path(name: AgentName) -> None:
    assert find_agent(name, [Path("/etc")]) is None


def test_list_has_only_visible_executables_once_each(tmp_path: Path) -> None:
    an_agent(tmp_path / "a", "")
    an_agent(tmp_path / "b", "")
    (tmp_path / "a" / "test" / ".hidden").write_text("")
    (tmp_path / "a" / "test" / "notes").write_text("")
    (tmp_path / "a" / "test" / "folder").mkdir()

    assert list_agents([tmp_path / "b", tmp_path / "a"]) == (NAME,)


def test_sdk_agent_runs_with_the_current_interpreter(tmp_path: Path) -> None:
    plain = an_agent(tmp_path / "a", "#!/usr/bin/env python3\nimport os\n")
    ours = an_agent(tmp_path / "b", "#!/usr/bin/env python3\nimport clusterd.ocf\n")

    assert command_line(plain, "start") == (str(plain), "start")
    assert command_line(ours, "start")[1:] == (str(ours), "start")


def test_metadata_call_returns_stdout_and_has_a_clean_environment(
    tmp_path: Path,
) -> None:
    text = "#!/bin/sh\necho \"<x $1='$OCF_RESOURCE_TYPE' home='$HOME'/>\""
    an_agent(tmp_path, text)

    assert read_metadata(NAME, [tmp_path]) == "<x meta-data='Agent' home=''/>\n"


@pytest.mark.parametrize(
    ("text", "mode", "why"),
    [
        pytest.param("#!/bin/sh\nexit 0", 0o644, "not executable", id="mode"),
        pytest.param("#!/bin/sh\necho oh >&2; exit 3", 0o755, "code 3: oh", id="fails"),
        pytest.param("#!/nowhere/sh\n", 0o755, "No such file", id="no interpreter"),
        pytest.param("#!/bin/sh\nsleep 60 & wait", 0o755, "after 0.2 s", id="hangs"),
    ],
)
def test_failed_metadata_call_reports_the_cause(
    tmp_path: Path, text: str, mode: int, why: str
) -> None:
    an_agent(tmp_path, text, mode)

    with pytest.raises(AgentUnreadableError, match=why):
        read_metadata(NAME, [tmp_path], timeout=0.2)


def test_missing_agent_error_names_the_search_path(tmp_path: Path) -> None:
    with pytest.raises(AgentUnreadableError, match=f"not found in {tmp_path}"):
        read_metadata(NAME, [tmp_path])


def test_missing_fence_agent_message_names_the_directories() -> None:
    name = AgentName("fence", "", "fence_nowhere")

    assert agent_argv(name, (), "off") is None
    assert not_found_message(name, ()) == "not found in /usr/sbin, /sbin"


def test_fence_agent_gets_no_arguments(tmp_path: Path) -> None:
    """With an argument it would not read its parameters from stdin."""
    own = tmp_path / "fence" / "fence_own"
    own.parent.mkdir()
    own.touch()

    found = agent_argv(AgentName("fence", "", "fence_own"), (tmp_path,), "off")

    assert found == (str(own),)


def test_fence_agent_name_requires_the_fence_prefix() -> None:
    assert find_agent(AgentName("fence", "", "nologin"), ()) is None


@pytest.mark.skipif(not Path("/etc/init.d").is_dir(), reason="no init scripts here")
def test_lsb_monitor_maps_to_status() -> None:
    script = next(e for e in Path("/etc/init.d").iterdir() if "." not in e.name)
    name = AgentName("lsb", "", script.name)

    assert agent_argv(name, (), "monitor") == (str(script), "status")
    assert agent_argv(name, (), "stop") == (str(script), "stop")


@pytest.mark.parametrize("standard", ["lsb", "service", "fence", "systemd"])
def test_name_cannot_escape_the_directory_of_any_standard(standard: str) -> None:
    assert find_agent(AgentName(standard, "", "../passwd"), ()) is None


def test_ocf_agent_gets_only_the_action_as_argument(tmp_path: Path) -> None:
    file = an_agent(tmp_path, "exit 0")

    assert agent_argv(NAME, (tmp_path,), "monitor") == (str(file), "monitor")


@pytest.mark.parametrize("interpreter", ["/bin/sh", "/usr/bin/env sh"])
def test_crlf_line_endings_are_named(interpreter: str, tmp_path: Path) -> None:
    an_agent(tmp_path, f"#!{interpreter}\r\nexit 0\r\n")

    with pytest.raises(AgentUnreadableError, match="CRLF"):
        read_metadata(NAME, [tmp_path])
