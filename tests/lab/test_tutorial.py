"""Execute the tutorial and compare its output with the page."""

import pytest

from scripts.lab.cluster import ROOT, Cluster
from scripts.lab.topology import VIP, Lab, lab
from tests.lab.tutorial import (
    Block,
    blocks,
    missing_lines,
    run_in_terminal,
    split_prompt,
)

pytestmark = pytest.mark.lab

PAGE = ROOT / "docs/tutorial/three-machines.md"
TIMEOUT = 60.0


class Reader:
    """Follows the page on three hosts and an HTTP client."""

    def __init__(self, built: Lab, cluster: Cluster) -> None:
        self.lab = built
        self.cluster = cluster
        self.commands: list[str] = []
        self.tokens: list[str] = []

    def do(self, block: Block) -> None:
        """Carry out one block of the page."""
        match block.kind:
            case "file":
                self._write(block)
            case "console":
                self._type(block)
            case "fault":
                self._cut_power()
            case kind:
                pytest.fail(f"unknown block kind `{kind}`")

    def _write(self, block: Block) -> None:
        for node in self.lab.nodes:
            (node.disk / "srv" / block.title).write_text("\n".join(block.lines) + "\n")

    def _type(self, block: Block) -> None:
        first, *page = block.lines
        name, command = split_prompt(first)
        self.commands.append(command)
        for number, token in enumerate(self.tokens, start=1):
            command = command.replace(f"TOKEN-{number}", token)
        typed = f"{self.cluster.programs}/{command}"
        output = run_in_terminal(self.lab.node(name), typed, tuple(page), TIMEOUT)
        if "cluster token" in command:
            self.tokens = [
                each for each in output if len(each) > 40 and " " not in each
            ]
            assert len(self.tokens) == len(page), output
        else:
            assert missing_lines(tuple(page), output) == [], "\n".join(output)

    def _cut_power(self) -> None:
        assert self.servers() == ["n1", "n1", "n2", "n2", "n3", "n3"]
        self.lab.node("n1").power_off()
        remaining = ["n2", "n2", "n2", "n3", "n3", "n3"]
        self.cluster.wait("the page", lambda: self.servers() == remaining, TIMEOUT)

    def servers(self) -> list[str]:
        """Send six requests; return the sorted names of the nodes that served them."""
        fetch = (
            "import urllib.request as r\n"
            "for _ in range(6):"
            f" print(r.urlopen('http://{VIP}/', timeout=1).read().decode())"
        )
        assert self.lab.client is not None
        pages = self.lab.client.run(["python3", "-c", fetch], check=False).stdout
        return sorted(pages.replace("served by", "").split())


def test_tutorial_commands_produce_the_documented_output() -> None:
    with lab(nodes=3) as built:
        cluster = Cluster(built)
        cluster.start_all()
        reader = Reader(built, cluster)

        for block in blocks(PAGE):
            reader.do(block)

    until_it_runs = reader.commands[: reader.commands.index("clusterctl status") + 1]
    assert len(until_it_runs) <= 6
