"""Run `crm_simulate` on a CIB and parse its scores, summary and graph."""

import re
import subprocess
from pathlib import Path

from tests.bench.differential.random_history import OracleError
from tests.bench.differential.verdict import Verdict

SUMMARY = re.compile(
    r"(?:\* )?(?P<verb>Start|Stop|Restart|Recover|Move|Migrate|Promote|Demote|"
    r"Re-promote|Reload|Fence \(\w+\)|Shutdown)\s+(?P<rest>.*)"
)


def ask(cib: Path, directory: Path) -> Verdict:
    """Let the installed `crm_simulate` decide."""
    dot = directory / "oracle.dot"
    dot.unlink(missing_ok=True)
    done = subprocess.run(
        ["crm_simulate", "-R", "-s", "-x", cib, "-D", dot],
        capture_output=True,
        timeout=120,
        check=False,
    )
    if done.returncode != 0 or not dot.exists():
        raise OracleError(done.stderr.decode(errors="replace")[-300:])
    output = done.stdout.decode(errors="replace")
    actions, edges = dot_lines(dot.read_text().splitlines())
    return Verdict(
        frozenset(score_lines(output.splitlines())),
        frozenset(summary_lines(output.splitlines())),
        actions,
        edges,
    )


def score_lines(lines: list[str]) -> list[str]:
    """Return the score lines without the name of the function that printed them.

    Promotion scores of instances without a node are left out: 2.1.5 prints what a
    clone's table said, 3.x what the instance has (-INFINITY); nothing follows from it.
    """
    found = []
    for line in lines:
        text = line.split(": ", 1)[-1] if line.startswith("pcmk__") else line
        promotion = " promotion score on " in text and " on none: " not in text
        if promotion or " allocation score on " in text:
            found.append(text.strip())
    return found


def summary_lines(lines: list[str]) -> list[str]:
    """Return verb, resource and details of each summary line, reasons left out."""
    found = []
    for line in lines:
        match = SUMMARY.fullmatch(line.strip())
        if match:
            rest = re.split(r"\)\s*(?:due to|blocked)|'", match["rest"])[0]
            found.append(" ".join(f"{match['verb']} {rest}".replace(")", "").split()))
    return found


def dot_lines(lines: list[str]) -> tuple[frozenset[str], frozenset[str]]:
    """Return the actions and the edges of a graph with their styles."""
    plain = [" ".join(each.split()) for each in lines if '"' in each and "[" in each]
    return (
        frozenset(each for each in plain if '" -> "' not in each),
        frozenset(each for each in plain if '" -> "' in each),
    )
