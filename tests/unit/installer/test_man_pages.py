"""The man pages of `clusterd` and `clusterd-web` cover what `--help` shows."""

import re
import subprocess
import sys

import pytest

from clusterd.cli.man_pages import man_pages
from clusterd.daemon.options import SUBCOMMANDS
from scripts.daemon_man_pages import daemon_man_pages


def options_in_help(module: str, *words: str) -> set[str]:
    program = f"from {module} import main; main()"
    command = [sys.executable, "-c", program, *words, "--help"]
    text = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    return set(re.findall(r"(?m)^  (--[\w-]+)", text))


def options_in_section(page: str, heading: str) -> set[str]:
    text = daemon_man_pages()[page].replace("\\-", "-")
    section = re.split(r"(?m)^\.S[HS] ", text.split(f"\n{heading}\n")[1])[0]
    return set(re.findall(r"(?m)^\.B (--[\w-]+)", section))


@pytest.mark.parametrize(
    ("page", "module"),
    [("clusterd.1", "clusterd.daemon.main"), ("clusterd-web.1", "clusterd.web.main")],
)
def test_page_lists_the_options_of_its_program(page: str, module: str) -> None:
    listed = options_in_section(page, ".SH OPTIONS")

    assert "--version" in listed
    assert listed == options_in_help(module)


@pytest.mark.variation_except_first
@pytest.mark.parametrize("name", SUBCOMMANDS)
def test_each_subcommand_has_a_section_with_its_options(name: str) -> None:
    listed = options_in_section("clusterd.1", f'.SS "{name}"')

    assert listed == options_in_help("clusterd.daemon.main", name)


def test_page_of_clusterctl_refers_to_the_pages_of_the_daemons() -> None:
    see_also = man_pages()["clusterctl.1"].split(".SH SEE ALSO\n")[1]

    names = re.findall(r"(?m)^\.BR (\S+) \(1\)", see_also.replace("\\-", "-"))
    assert {f"{name}.1" for name in names} == daemon_man_pages().keys()
