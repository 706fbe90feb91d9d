"""Finding agents and asking them what they are."""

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
    """Write `test/Agent` below a folder of the path list."""
    file = directory / "test" / "Agent"
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    file.chmod(mode)
    return file


def test_the_first_folder_that_has_it_wins(tmp_path: Path) -> None:
    """OCF RA API 1.1, path list."""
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
def test_a_name_never_leads_out_of_the_folder(name: AgentName) -> None:
    """It comes from the configuration; the file is run as root."""
    assert find_agent(name, [Path("/etc")]) is None


def test_only_executable_files_are_listed(tmp_path: Path) -> None:
    """Each name once, sorted, hidden ones left out."""
    an_agent(tmp_path / "a", "")
    an_agent(tmp_path / "b", "")
    (tmp_path / "a" / "test" / ".hidden").write_text("")
    (tmp_path / "a" / "test" / "notes").write_text("")
    (tmp_path / "a" / "test" / "folder").mkdir()

    assert list_agents([tmp_path / "b", tmp_path / "a"]) == (NAME,)


def test_an_agent_on_the_kit_gets_the_interpreter_that_has_it(tmp_path: Path) -> None:
    """`python3` of the system may not have our package."""
    plain = an_agent(tmp_path / "a", "#!/usr/bin/env python3\nimport os\n")
    ours = an_agent(tmp_path / "b", "#!/usr/bin/env python3\nimport clusterd.ocf\n")

    assert command_line(plain, "start") == (str(plain), "start")
    assert command_line(ours, "start")[1:] == (str(ours), "start")


def test_metadata_is_what_the_agent_prints(tmp_path: Path) -> None:
    """Without anything of our environment."""
    text = "#!/bin/sh\necho \"<x $1='$OCF_RESOURCE_TYPE' home='$HOME'/>\""
    an_agent(tmp_path, text)

    assert read_metadata(NAME, [tmp_path]) == "<x meta-data='Agent' home=''/>\n"


@pytest.mark.parametrize(
    ("text", "mode", "why"),
    [
        pytest.param("#!/bin/sh\nexit 0", 0o644, "not executable", id="mode"),
        pytest.param("#!/bin/sh\necho oh >&2; exit 3", 0o755, "with 3: oh", id="fails"),
        pytest.param("#!/nowhere/sh\n", 0o755, "No such file", id="no interpreter"),
        pytest.param("#!/bin/sh\nsleep 60 & wait", 0o755, "than 0.2 s", id="hangs"),
    ],
)
def test_an_agent_that_does_not_answer_says_why(
    tmp_path: Path, text: str, mode: int, why: str
) -> None:
    """A hanging one is killed with its children."""
    an_agent(tmp_path, text, mode)

    with pytest.raises(AgentUnreadableError, match=why):
        read_metadata(NAME, [tmp_path], timeout=0.2)


def test_a_missing_agent_says_where_it_was_looked_for(tmp_path: Path) -> None:
    """The likely mistake is a wrong folder."""
    with pytest.raises(AgentUnreadableError, match=f"not found in {tmp_path}"):
        read_metadata(NAME, [tmp_path])


def test_what_is_missing_was_looked_for_somewhere() -> None:
    """The place helps more than the fact."""
    name = AgentName("fence", "", "fence_nowhere")

    assert agent_argv(name, (), "off") is None
    assert not_found_message(name, ()) == "not found in /usr/sbin, /sbin"


def test_a_fence_agent_gets_no_argument(tmp_path: Path) -> None:
    """With one it would read no parameters from its standard input."""
    own = tmp_path / "fence" / "fence_own"
    own.parent.mkdir()
    own.touch()

    found = agent_argv(AgentName("fence", "", "fence_own"), (tmp_path,), "off")

    assert found == (str(own),)


def test_no_other_program_passes_for_a_fence_agent() -> None:
    """They lie in one folder with `reboot`."""
    assert find_agent(AgentName("fence", "", "nologin"), ()) is None


@pytest.mark.skipif(not Path("/etc/init.d").is_dir(), reason="no init scripts here")
def test_an_init_script_is_asked_for_its_status() -> None:
    """It has no monitor."""
    script = next(e for e in Path("/etc/init.d").iterdir() if "." not in e.name)
    name = AgentName("lsb", "", script.name)

    assert agent_argv(name, (), "monitor") == (str(script), "status")
    assert agent_argv(name, (), "stop") == (str(script), "stop")


@pytest.mark.parametrize("standard", ["lsb", "service", "fence", "systemd"])
def test_no_name_leads_out_of_its_folder(standard: str) -> None:
    """Names come from configurations."""
    assert find_agent(AgentName(standard, "", "../passwd"), ()) is None


def test_an_ocf_agent_is_called_with_one_word(tmp_path: Path) -> None:
    """Several agents reject more."""
    file = an_agent(tmp_path, "exit 0")

    assert agent_argv(NAME, (tmp_path,), "monitor") == (str(file), "monitor")
