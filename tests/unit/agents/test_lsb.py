"""Init scripts: words, exit codes, the comment block."""

import pytest

from clusterd.agents.lsb import argument, metadata, to_ocf_code
from clusterd.model.agent import AgentName
from clusterd.model.result import ExitCode

WEB = AgentName("lsb", "", "web")


@pytest.mark.parametrize(
    ("status", "code"), [(0, 0), (1, 7), (2, 7), (3, 7), (4, 1), (150, 5), (151, 4)]
)
def test_status_has_exit_codes_of_its_own(status: int, code: int) -> None:
    """LSB 5.0: dead is 1 to 3 there, and 4 means that nobody knows."""
    assert to_ocf_code("monitor", status) == code


@pytest.mark.parametrize(("status", "code"), [(0, 0), (5, 5), (7, 7), (8, 1), (150, 1)])
def test_other_actions_answer_as_ocf_agents_do(status: int, code: int) -> None:
    """Up to 7 the two standards agree; so a stop that says 7 has failed."""
    assert to_ocf_code("stop", status) == code


def test_a_script_has_no_monitor() -> None:
    """It calls that status; all else goes by the same name."""
    assert (argument("monitor"), argument("start")) == ("status", "start")


def test_metadata_stands_in_the_comment_block() -> None:
    """A line that is indented goes on with the one before."""
    script = """#!/bin/sh
### BEGIN INIT INFO
# Provides:          web
# Short-Description: serves pages
# Description:       first line
#                    second line
### END INIT INFO
echo "# Description: not this"
"""

    found = metadata(WEB, script)

    assert found.summary == "serves pages"
    assert found.description == "first line second line"
    assert found.supports("monitor")


def test_a_script_without_the_block_is_named_after_itself() -> None:
    """Old scripts work, too."""
    assert metadata(WEB, "#!/bin/sh\n").summary == "web"


def test_codes_are_ocf_codes() -> None:
    """Rooms above compare them with expectations."""
    assert to_ocf_code("start", 0) is ExitCode.SUCCESS
