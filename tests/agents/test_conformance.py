"""The SDK's conformance tests, run on correct and on broken agents."""

import os
from pathlib import Path

import pytest

from clusterd.cli.agent_templates import agent_template
from clusterd.ocf.testing.subject import Subject
from tests.agents.runner import AGENTS, judged

pytestmark = [
    pytest.mark.process,
    pytest.mark.light,
    pytest.mark.variation_except_first,
]

SERVER = "python3 -m http.server PORT --bind 127.0.0.1"
URL = "url=http://127.0.0.1:PORT"
LONG = pytest.mark.long
NEEDS_ROOT = pytest.mark.skipif(os.getuid() != 0, reason="raw sockets need root")


def written(folder: Path, text: str, name: str = "Shop") -> Path:
    """Write an agent."""
    file = folder / name
    file.write_text(text)
    file.chmod(0o755)
    return file


@pytest.mark.parametrize(
    "language", [pytest.param("python", marks=pytest.mark.long), "shell"]
)
def test_example_agents_pass(language: str, tmp_path: Path) -> None:
    code, told = judged(written(tmp_path, agent_template(language, "Shop")))

    assert code == 0, told


@pytest.mark.parametrize(
    ("agent", "words"),
    [
        ("Stateful", ()),
        pytest.param("ApiService", (f"command={SERVER}", URL), marks=LONG),
        pytest.param("Process", ("command=sleep 600",), marks=LONG),
        pytest.param("Check", ("command=true",), marks=LONG),
        pytest.param("Script", ("start_command=true",), marks=LONG),
        pytest.param("Dummy", (), marks=LONG),
        pytest.param("Ping", ("hosts=127.0.0.1 ::1",), marks=[LONG, NEEDS_ROOT]),
    ],
)
def test_shipped_agents_without_dependencies_pass(
    agent: str, words: tuple[str, ...], port: int
) -> None:
    given = [f"--agent-param={word.replace('PORT', str(port))}" for word in words]

    code, told = judged(AGENTS / agent, *given)

    assert code == 0, told


@pytest.mark.long
@pytest.mark.lab
@pytest.mark.parametrize(
    ("agent", "words"),
    [
        ("VIP", ("ip=192.0.2.9", "nic=lo")),
        ("Route", ("routes=198.51.100.0/24 dev lo",)),
        ("HAProxy", ("config=FOLDER/haproxy.cfg",)),
        ("Filesystem", ("device=x", "fstype=tmpfs", "directory=FOLDER")),
    ],
)
def test_agents_that_change_the_host_pass_in_namespaces(
    agent: str, words: tuple[str, ...], tmp_path: Path
) -> None:
    (tmp_path / "haproxy.cfg").write_text(
        "defaults\n    timeout client 5s\nfrontend web\n    bind 127.0.0.1:80\n"
    )
    up = ["sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    inside = ["unshare", "--net", "--mount", *up]
    given = [f"--agent-param={each.replace('FOLDER', str(tmp_path))}" for each in words]

    code, told = judged(AGENTS / agent, *given, inside=inside)

    assert code == 0, told


def test_missing_promotion_score_is_detected(tmp_path: Path) -> None:
    text = (AGENTS / "Stateful").read_text()
    silent = text.replace("        set_promotion_score(", "        str(")
    assert silent != text

    code, told = judged(written(tmp_path, silent, "Stateful"), "-k", "two_roles")

    assert (code, "set no promotion score" in told) == (1, True)


@pytest.mark.parametrize(
    ("old", "new", "test"),
    [
        (
            "is_running && report_process && return 0\n    mkdir",
            "mkdir",
            "a_stop_leaves_nothing",
        ),
        ("is_running || return 7", "return 0", "a_life"),
        ("</dev/null >/dev/null 2>&1 &", "&", "keeps_none_of_its_pipes"),
        ("exit 3 ;;", "exit 0 ;;", "nobody_knows"),
        ('rm -f "$pidfile"\n}', "return 1\n}", "never_ran_can_be_stopped"),
    ],
)
def test_each_defect_is_detected_by_a_test(
    old: str, new: str, test: str, tmp_path: Path
) -> None:
    broken = agent_template("shell", "Shop").replace(old, new)
    assert broken != agent_template("shell", "Shop")

    code, told = judged(written(tmp_path, broken), "-k", test)

    assert code == 1, told


def test_agent_with_megabytes_of_output_does_not_block(tmp_path: Path) -> None:
    much = "head -c 3000000 /dev/zero"
    text = f"#!/bin/sh\n{much}; {much} >&2; echo ocf-exit-reason:full >&2\nexit 7\n"
    subject = Subject(agent=written(tmp_path, text), folder=tmp_path)

    answer = subject.run("monitor", timeout=20)

    assert (answer.code, answer.reason) == (7, "full")


def test_hanging_agent_is_killed_at_its_advised_timeout(tmp_path: Path) -> None:
    text = agent_template("shell", "Shop")
    hanging = text.replace(
        "is_running && report_process && return 0", "trap '' TERM; sleep 60", 1
    )
    limit = 'name="start" timeout="'
    before, found, after = hanging.partition(limit)
    assert found
    shorter = f"{before}{limit}1s{after[after.index(chr(34)) :]}"
    subject = Subject(agent=written(tmp_path, shorter), folder=tmp_path)

    answer = subject.run("start")

    assert answer.code is None
    assert answer.seconds >= 1
