"""`cluster upgrade`, and the features that are withheld until it is finalized."""

from dataclasses import replace
from pathlib import Path

from clusterd.config.findings import ALL_FINDINGS
from clusterd.config.live_bundles import expand_bundles
from clusterd.config.loader import load
from clusterd.model.agent import AgentMetadata, AgentName, Parameter
from clusterd.model.resource import Clone
from clusterd.state.command import Configure
from clusterd.state.formats import FORMAT, readable
from clusterd.wire.codec import encode
from tests.fakes.api_server import ApiServerThread
from tests.fakes.console import console

VIP = AgentMetadata(
    name=AgentName("ocf", "test", "VIP"),
    parameters=(Parameter(name="ip", unique_group="address"),),
)
TEXT = """\
resources:
  a: {agent: test:VIP, params: {ip: "::1"}}
  b: {agent: test:VIP, params: {ip: "::2"}}
  c: {agent: test:VIP, params: {ip: "::3"}}
groups: {g: {members: [b]}}
clones: {cc: {resource: c}}
"""

BUNDLE = """\
bundles: {web: {image: http, replicas: 2, network: {ip-range-start: 192.0.2.9}}}
"""


def test_new_fields_are_omitted_before_finalize() -> None:
    loaded = load(TEXT, file="c.yaml", metadata={str(VIP.name): VIP}).configuration
    assert loaded is not None

    old, new = (readable(loaded, each) for each in (0, FORMAT))

    assert encode(new, type(new)).count(b'"unique"') == 3
    assert b'"unique"' not in encode(old, type(old))


def test_named_replicas_run_only_after_finalize() -> None:
    """Older nodes would start them without their addresses."""
    loaded = load(BUNDLE, file="c.yaml", metadata=None).configuration
    assert loaded is not None
    found = expand_bundles(loaded)

    old, new = (readable(found, each) for each in (0, FORMAT))

    assert [len(list(each.primitives())) for each in (old, new)] == [1, 2]
    assert b'"copies"' not in encode(old, type(old))
    assert isinstance(clone := old.resources[0], Clone)
    assert clone.maximum == 0


def test_finalize_requires_all_nodes_and_is_idempotent(
    server: ApiServerThread, tmp_path: Path
) -> None:
    backend = server.backend
    backend.replicated = replace(backend.replicated, format=0)
    backend.unfit = {"n3": None}
    pending, refused = console(
        server.path, tmp_path, "cluster upgrade", "cluster upgrade finalize"
    )
    backend.unfit = {}
    health, due, done, again, after = console(
        server.path,
        tmp_path,
        "cluster health",
        "cluster upgrade",
        "cluster upgrade finalize",
        "cluster upgrade finalize",
        "cluster upgrade status",
    )

    assert (pending.code, refused.code) == (10, 7)
    assert "n3 does not respond" in refused.stderr
    assert "the clusterd upgrade is not finalized" in health.stdout
    assert "clusterctl cluster upgrade finalize" in due.stdout
    assert (due.code, done.code, again.code, after.code) == (10, 0, 0, 0)
    assert "already finalized" in again.stdout
    assert backend.replicated.format == FORMAT


def test_finalize_restores_failure_retry_from_the_stored_text(server, tmp_path):
    backend = server.backend
    backend.replicated = replace(backend.replicated, format=1)
    text = "cluster: {properties: {failure-retry: false}}"
    stored = readable(load(text, file="f", metadata=None).configuration, 1)
    backend.commit(Configure(text=text, configuration=stored))

    console(server.path, tmp_path, "cluster upgrade finalize")

    assert backend.replicated.configuration.properties.failure_retry is False


def test_finalize_reads_the_agents_declarations_again(server, tmp_path):
    """Format 1 cannot store them, and the unchanged text would never be applied."""
    backend = server.backend
    load_without_metadata = backend.load_configuration

    async def load_with_declaration(text, file, accepted):
        loaded = await load_without_metadata(text, file, accepted)
        first, *others = loaded.configuration.resources
        resources = (replace(first, declared_release="fence"), *others)
        declared = replace(loaded.configuration, resources=resources)
        return replace(loaded, configuration=declared)

    backend.load_configuration = load_with_declaration
    backend.replicated = replace(backend.replicated, format=1)

    console(server.path, tmp_path, "cluster upgrade finalize")

    assert backend.replicated.configuration.resources[0].declared_release == "fence"


def test_unit_name_with_several_colons_is_refused_before_finalize(server, tmp_path):
    file = tmp_path / "c.yaml"
    file.write_text("resources: {a: {agent: 'systemd:x@a:b:c'}}")
    backend = server.backend
    backend.replicated = replace(backend.replicated, format=1)

    refused, _, accepted = console(
        server.path,
        tmp_path,
        f"config apply {file}",
        "cluster upgrade finalize",
        f"config validate {file}",
    )

    assert "until the rolling upgrade is finalized" in refused.stderr
    assert (refused.code, accepted.code) == (64, 0)


def test_invalid_values_stored_by_an_earlier_version_still_load(server, tmp_path):
    text = """\
cluster: {properties: {placement-strategy: balanced}}
resources:
  a:
    agent: test:VIP
    utilization: {cpu: 0.5}
    meta:
      extra: {failure-timeout: never}
"""
    stored = load(text, file="f", metadata=None, accepted=ALL_FINDINGS).configuration
    server.backend.commit(Configure(text=text, configuration=stored))
    version = server.backend.replicated.version
    file = tmp_path / "c.yaml"
    file.write_text(text.replace("0.5", "0.7"))

    results = console(
        server.path,
        tmp_path,
        "resource stop a",
        f"config rollback {version}",
        "constraint list",
        f"config apply {file}",
    )

    assert [each.code for each in results] == [0, 0, 0, 64]
    assert "`never` is not a duration" in results[1].stderr
