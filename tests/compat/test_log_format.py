"""Until an upgrade is finalized, the log and the state are those of the latest release.

Afterwards, the release cannot read them.
"""

import asyncio
import os
import re
import subprocess
import sys
from dataclasses import replace
from itertools import islice
from pathlib import Path

import pytest

from clusterd.config.live_bundles import expand_bundles
from clusterd.config.loader import load
from clusterd.host.agent_metadata import load_agent_metadata
from clusterd.model.agent import AgentMetadata, AgentName, OperationAdvice, Parameter
from clusterd.node.machine import NodeMachine
from clusterd.sim.run import Product, run_scenario
from clusterd.sim.scenario import Theme, draw
from clusterd.state.command import Configure, Finalize, Found, Proposal
from clusterd.state.formats import FORMAT, readable, with_format
from clusterd.wire import command as wire
from tests.compat import replay
from tests.compat.log_format import entry_violations, snapshot_violations
from tests.compat.release import (
    LATEST,
    ROOT,
    differences,
    each_release,
    released_tree,
)
from tests.compat.stored_log import stored_entries, stored_snapshot
from tests.fakes.backend import FakeBackend
from tests.fakes.lbaas import Lbaas

pytestmark = pytest.mark.untimed

AGENTS = ROOT / "resource_agents"
CONFIGURATIONS = [
    Path(__file__).with_name("site.yaml"),
    *sorted((ROOT / "examples").rglob("*.yaml")),
]

DECODE = """
import sys
from clusterd.wire import command
from clusterd.wire.errors import DecodingError
for decode, data in zip(
    (command.command_from_bytes, command.state_from_bytes), sys.stdin.buffer
):
    try:
        decode(data.rstrip())
        print("accepted")
    except DecodingError as error:
        print(error)
"""


class CheckingCodec:
    """Validates all that nodes encode, and keeps the cluster at the released format."""

    def __init__(self):
        self.entries = {}
        self.violations = set()
        self.commands = set()
        self.snapshots = 0

    proposal_from_bytes = staticmethod(wire.command_from_bytes)
    state_from_bytes = staticmethod(wire.state_from_bytes)
    state_from_bytes_in_steps = staticmethod(wire.state_from_bytes_in_steps)

    def proposal_to_bytes(self, proposal):
        """Encode and validate a log entry."""
        if isinstance(proposal.command, Found | Finalize):
            command = replace(proposal.command, format=LATEST.format)
            proposal = replace(proposal, command=command)
        data = wire.command_to_bytes(proposal)
        self.commands.add(type(proposal.command).__name__)
        self.violations.update(entry_violations(data))
        self.entries[data] = None
        return data

    def state_to_bytes(self, state):
        """Encode and validate a snapshot."""
        data = wire.state_to_bytes(state)
        self.snapshots += 1
        self.violations.update(snapshot_violations(data))
        return data

    def state_to_bytes_in_steps(self, state):
        """Encode and validate a snapshot, after one pause."""
        yield
        return self.state_to_bytes(state)


def replay_differences(release, entries, step=1):
    """Apply entries with both versions; describe the first states that differ."""
    command = [sys.executable, "-c", Path(replay.__file__).read_text(), str(step)]
    released = subprocess.check_output(
        command, input=b"\n".join(entries), cwd=released_tree(release)
    )
    current = replay.snapshots(entries, step)
    steps = zip(entries[step - 1 :: step], released.splitlines(), current, strict=True)
    for entry, *states in steps:
        if states[0] != states[1]:
            old, new = map(replay.without_prose, states)
            if old != new:
                return [entry, *differences(old, new), *differences(new, old, "new")]
    return []


@each_release(earlier=pytest.mark.variation)
def test_each_recorded_entry_gives_the_state_of_a_released_replica(release, tmp_path):
    assert replay_differences(release, stored_entries(release, tmp_path)) == []


class FinalizingCluster(FakeBackend):
    """Keeps the encoded entry of the last `Finalize`."""

    def commit(self, command, request=""):
        """Apply a command."""
        if isinstance(command, Finalize):
            self.entry = wire.command_to_bytes(Proposal(request="r", command=command))
        return super().commit(command, request)


def _decoded_by(entry, snapshot):
    """Return what the release says to a log entry and to a snapshot."""
    return subprocess.check_output(
        [sys.executable, "-c", DECODE],
        input=b"\n".join((entry, snapshot)),
        cwd=released_tree(LATEST),
    ).splitlines()


def test_release_stops_at_finalize_and_at_later_snapshots(tmp_path):
    """A daemon does not compare formats, and would compute another state."""
    cluster = FinalizingCluster.with_nodes("n1", text="")
    founded = wire.state_to_bytes(cluster.replicated)
    cluster.replicated = with_format(
        replace(cluster.replicated, format=0), LATEST.format
    )

    asyncio.run(Lbaas(cluster).send("upgrade-finalize"))

    assert cluster.replicated.format == FORMAT > LATEST.format
    own = stored_entries(LATEST, tmp_path)[0], stored_snapshot(LATEST, tmp_path)
    assert _decoded_by(*own) == [b"accepted"] * 2
    for snapshot in (founded, wire.state_to_bytes(cluster.replicated)):
        answers = _decoded_by(cluster.entry, snapshot)
        assert [b"excludes_format_" in each for each in answers] == [True] * 2, answers


SUBJECTS = {
    "promotion": (Theme.SERVICES, lambda each: each.has_database),
    "fencing": (Theme.LEASES, lambda each: each.has_switch and each.watchdog),
    "membership": (Theme.LOG, lambda each: each.initial_members == 1),
}


@pytest.mark.sim
@pytest.mark.variation_except("promotion")
@pytest.mark.parametrize("subject", SUBJECTS)
def test_simulated_cluster_keeps_to_the_released_format(subject):
    theme, is_wanted = SUBJECTS[subject]
    drawn = (draw(seed, 3, theme) for seed in range(5000))
    capped = (replace(e, format=min(e.format, LATEST.format)) for e in drawn)
    wanted = (e for e in capped if e.format == LATEST.format and is_wanted(e))
    for scenario in islice(wanted, 5):  # Not every run loses a node.
        codec = CheckingCodec()

        def build(settings, _, *rest, codec=codec, **named):
            return NodeMachine(settings, codec, *rest, **named)

        product = Product(build=build)
        verdict = run_scenario(replace(scenario, snapshot_every=20), product)
        if codec.violations or "Evict" in codec.commands:
            break

    assert codec.violations == set()
    assert codec.snapshots > 0, verdict.violation
    assert codec.commands >= {"Admit", "Configure", "Evict"}, verdict.violation
    assert replay_differences(LATEST, [*codec.entries], step=10) == []


@pytest.fixture(scope="module")
def shipped_metadata(tmp_path_factory):
    folder = tmp_path_factory.mktemp("agents")
    (folder / "clusterd").symlink_to(AGENTS)
    files = [f for f in AGENTS.iterdir() if f.is_file() and os.access(f, os.X_OK)]
    names = [AgentName("ocf", "clusterd", each.name) for each in files]
    return {str(name): load_agent_metadata(name, [folder]) for name in names}


@pytest.mark.parametrize(
    "file", CONFIGURATIONS, ids=lambda e: f"{e.parent.name}-{e.name}"
)
def test_configuration_fits_the_released_format(file, shipped_metadata):
    text = file.read_text()
    named = load(text, file=file.name, metadata=None).agents
    words = tuple(Parameter(name=each) for each in {*re.findall(r"(\w+):", text)})
    roles = tuple(
        OperationAdvice(name=e, timeout=20.0)
        for e in ("promote", "demote", "notify", "monitor")
    )
    foreign = {
        str(name): AgentMetadata(name=name, parameters=words, operations=roles)
        for name in named
    }
    loaded = load(text, file=file.name, metadata=foreign | shipped_metadata)
    assert loaded.configuration is not None, loaded.diagnostics

    configuration = readable(expand_bundles(loaded.configuration), LATEST.format)

    command = Configure(text=text, configuration=configuration)
    data = wire.command_to_bytes(Proposal(request="r", command=command))
    assert entry_violations(data) == []
