"""Execute the commands of a how-to page on lab hosts.

A `console` block has commands with a host prompt, each followed by lines that its
output must contain; `(exit N)` among them is its exit status. An `sh HOST...` block is
a script for those hosts, and a `file PATH` block a file for all. At a comment
`<!-- test: NAME -->` the test does what the page leaves to the reader, or checks it.
"""

import re
import shlex
import subprocess

from scripts.lab.cluster import BIN, ROOT
from tests.lab.tutorial import missing_lines, run_in_terminal

TIMEOUT = 180.0
_STEP = re.compile(
    r"^```(?P<kind>\w+) ?(?P<title>.*?)\n(?P<body>.*?)^```$"
    r"|^<!-- test: (?P<hook>\S+) -->$",
    re.MULTILINE | re.DOTALL,
)
_PROMPT = re.compile(r"^(\w+)# (.*)\n", re.MULTILINE)
_PATH = f"PATH={BIN}:/usr/sbin:/usr/bin:/sbin:/bin"


def section(page, title=""):
    """Return the text of a how-to, or of one of its sections."""
    text = (ROOT / "docs/howto" / page).read_text()
    return text.split(f"\n## {title}\n")[1].split("\n## ")[0] if title else text


def scripts(text):
    """Return the hosts and the script of each `sh` block."""
    steps = (each for each in _STEP.finditer(text) if each["kind"] == "sh")
    return [(each["title"].split(), each["body"]) for each in steps]


def shell(host, script, timeout=TIMEOUT):
    """Run a script in /srv of a host, without a terminal; return its output."""
    done = subprocess.run(
        [*host.nsenter_command(), "env", _PATH, "sh", "-ec", f"cd /srv\n{script}"],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=timeout,
        check=False,
    )
    assert not done.returncode, f"{script}\n{done.stdout}{done.stderr}"
    return done.stdout


def follow(text, hosts, hooks):
    """Carry out `text` on `hosts`, by name. Every one of `hooks` must be used."""
    tokens, unused = [], set(hooks)
    for step in _STEP.finditer(text):
        match step["kind"]:
            case None:
                hooks[step["hook"]]()
                unused.discard(step["hook"])
            case "sh":
                for name in step["title"].split():
                    shell(hosts[name], step["body"])
            case "file":
                for host in hosts.values():
                    shell(
                        host, f"printf %s {shlex.quote(step['body'])} >{step['title']}"
                    )
            case "console":
                _, *parts = _PROMPT.split(step["body"])
                for name, command, output in zip(*[iter(parts)] * 3, strict=True):
                    _type(hosts[name], command, tuple(output.splitlines()), tokens)
            case kind:
                raise AssertionError(f"unknown block kind `{kind}`")
    assert not unused, f"the page has no step {unused}"


def _type(host, command, page, tokens):
    for number, token in enumerate(tokens, start=1):
        command = command.replace(f"TOKEN-{number}", token)
    status = re.search(r"\(exit (\d+)\)", "".join(page))
    script = f"{command}\ntest $? = {status[1]}" if status else command
    typed = shlex.join(["env", _PATH, "sh", "-c", script])
    output = run_in_terminal(host, typed, page, TIMEOUT)
    print(f"{host.name}# {command}", *output, sep="\n")  # noqa: T201  # Shown on failure.
    if "cluster token" in command:
        tokens[:] = [each for each in output if len(each) > 40 and " " not in each]
    else:
        assert missing_lines(page, [" ".join(output)]) == [], command
