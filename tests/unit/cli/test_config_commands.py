"""Commands that edit the configuration, run against a fake cluster."""

from pathlib import Path

import pytest

from clusterd.cli.config_export import export_commands
from clusterd.config.diff import diff
from clusterd.config.loader import load
from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import CONFIGURATION, FakeBackend
from tests.fakes.console import console

EXAMPLES = Path(__file__).parents[3] / "examples"


def _text(server: ApiServerThread) -> str:
    return server.backend.replicated.versions[-1].text


def test_resource_create_is_idempotent_and_delete_removes_references(
    server: ApiServerThread, tmp_path: Path
) -> None:
    create = "resource create db clusterd:Dummy state=/x --op monitor interval=5s"

    planned, made, again, other, near, deleted = console(
        server.path,
        tmp_path,
        f"{create} --dry-run",
        create,
        create,
        "resource create db clusterd:Dummy state=/y",
        "resource update dbb state=/y",
        "resource delete haproxy",
    )

    assert [planned.code, made.code, again.code] == [10, 0, 0]
    assert "1 to add, 0 to change, 0 to remove; " in planned.stdout
    assert "Configuration v2 is unchanged" in again.stdout
    assert (other.code, near.code) == (6, 5)
    assert "Did you mean db?" in near.stderr
    assert deleted.code == 0
    assert "haproxy" not in _text(server)
    assert "  db:\n    agent: clusterd:Dummy\n" in _text(server)


def test_safe_stop_is_rejected_when_dependents_are_interrupted(
    server: ApiServerThread, tmp_path: Path
) -> None:
    planned, refused, stopped, started = console(
        server.path,
        tmp_path,
        "resource update vip nic=eth1 --dry-run",
        "resource stop haproxy-clone --safe",
        "resource stop vip --safe",
        "resource start vip",
    )

    assert "vip is interrupted (at least 0.2 s)" in planned.stdout
    assert refused.code == 7
    assert "the stop would also interrupt vip" in refused.stderr
    assert (stopped.code, started.code) == (0, 0)
    assert _text(server) == CONFIGURATION


def test_concurrent_edits_merge_unless_they_conflict(
    server: ApiServerThread, tmp_path: Path
) -> None:
    file = tmp_path / "site.yaml"
    file.write_text(f"# Ours.\n{CONFIGURATION.replace('10s', '11s', 1)}")

    first, second, third = console(
        server.path,
        tmp_path,
        "resource create db clusterd:Dummy --if-version 1",
        f"config apply {file} --if-version 1",
        "resource update vip ip=10.0.0.99 --if-version 1",
    )

    assert (first.code, second.code, third.code) == (0, 0, 6)
    assert (
        "configuration v2 by alice, keeping its changes to resources.db"
        in second.stderr
    )
    assert _text(server).startswith("# Ours.\n")
    assert "interval: 11s" in _text(server)
    assert "db:" in _text(server)
    assert "both changed resources.vip" in third.stderr
    assert "monitor[11s]" in third.stderr


def test_draft_commit_merges_concurrent_changes(
    server: ApiServerThread, tmp_path: Path
) -> None:
    begun, created, difference, back, other, committed, none = console(
        server.path,
        tmp_path,
        "config draft new spring",
        "resource create db clusterd:Dummy",
        "config draft diff",
        "config draft use",
        "resource create cache clusterd:Dummy",
        "config draft commit spring -m CHG1",
        "config draft list",
    )

    assert begun.code == 0
    assert "staged in configuration draft spring" in created.stderr
    assert (difference.code, back.code, other.code) == (10, 0, 0)
    assert committed.code == 0, committed.stderr
    assert "v2 by alice, keeping its changes to resources.cache" in committed.stderr
    assert {"db:", "cache:"} <= set(_text(server).split())
    assert none.stdout == ""


def test_draft_drop_reports_what_commands_change_afterwards(
    server: ApiServerThread, tmp_path: Path
) -> None:
    *_, inactive, active = console(
        server.path,
        tmp_path,
        "config draft new spring",
        "config draft new autumn",
        "config draft drop spring",
        "config draft drop autumn",
    )

    assert "Commands still change draft autumn." in inactive.stderr
    assert "Commands now change the cluster." in active.stderr


def test_rollback_creates_new_version(server: ApiServerThread, tmp_path: Path) -> None:
    changed, undone = console(
        server.path, tmp_path, "resource update vip nic=eth1", "config rollback 1"
    )

    assert "To undo: clusterctl config rollback 1" in changed.stderr
    assert undone.code == 0
    assert _text(server) == CONFIGURATION
    assert server.backend.replicated.versions[-1].message == "rollback to v1"


def test_edits_and_their_reversal_restore_original_text(
    server: ApiServerThread, tmp_path: Path
) -> None:
    results = console(
        server.path,
        tmp_path,
        "resource create db clusterd:Dummy",
        "resource create api clusterd:Dummy --group office",
        "group add office db --before api",
        "group remove office db",
        "clone create db max=2 --name copies",
        "clone update copies max=",
        "tag add web vip haproxy",
        "property set no-quorum-policy=freeze",
        "node label n1 rack=a4",
        "constraint location vip prefers n1 strongly -m router",
        "constraint order copies then office optional",
        "constraint why location-vip-n1",
    )

    assert [each.code for each in results] == [0] * len(results), [
        e.stderr for e in results
    ]
    assert 'added in v11 by alice: "router"' in results[-1].stdout
    text = _text(server)
    assert text.startswith(CONFIGURATION.partition("resources:")[0].rstrip())
    for line in (
        "    no-quorum-policy: freeze",
        "  copies:\n    resource: db\n",
        "    members:\n      - api\n",
        "  web:\n    - vip\n    - haproxy\n",
        "      rack: a4\n",
        "    - {resource: vip, prefers: n1, score: strongly}\n",
        "    - {first: copies, then: office, kind: optional}\n",
    ):
        assert line in text

    undone = console(
        server.path,
        tmp_path,
        "constraint delete order-copies-office",
        "constraint delete location-vip-n1",
        "resource delete copies office",
        "tag delete web",
        "property unset no-quorum-policy",
        "config unset nodes",
    )

    assert [each.code for each in undone] == [0] * 6, [e.stderr for e in undone]
    assert _text(server) == CONFIGURATION


@pytest.mark.parametrize("example", sorted(EXAMPLES.glob("*.yaml")), ids=str)
def test_exported_commands_recreate_configuration(
    example: Path, tmp_path: Path
) -> None:
    wanted = load(example.read_text(), file=str(example), metadata=None).configuration
    assert wanted is not None
    backend = FakeBackend.with_nodes("node1", "node2", "node3", text="")
    lines = [
        each.removeprefix("clusterctl ")
        for each in export_commands(example.read_text())
    ]

    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as serving:
        results = console(serving.path, tmp_path, *lines)

    assert [each.stderr for each in results if each.code] == []
    made = backend.replicated.configuration
    assert diff(made, wanted) == ()


def test_relations_are_listed_from_both_sides(
    server: ApiServerThread, tmp_path: Path
) -> None:
    vip, haproxy = console(
        server.path, tmp_path, "resource relations vip", "resource relations haproxy"
    )

    assert "runs with  haproxy-clone" in vip.stdout
    assert "is followed by  vip" in haproxy.stdout


def test_apply_expands_includes_and_variables(
    server: ApiServerThread, tmp_path: Path
) -> None:
    (tmp_path / "common.yaml").write_text(
        CONFIGURATION.replace("203.0.113.10", "${vip}")
        .replace("{ip: $", '{ip: "$', 1)
        .replace("p}}", 'p}"}', 1)
    )
    site = tmp_path / "site.yaml"
    site.write_text("include: common.yaml\ncluster: {name: test}\n")

    missing, applied, again = console(
        server.path,
        tmp_path,
        f"config apply {site}",
        f"config apply {site} --var vip=192.0.2.9",
        f"config diff {site} --var vip=192.0.2.9",
    )

    assert "`${vip}` is not defined" in missing.stderr
    assert (applied.code, again.code) == (0, 0)
    assert '"192.0.2.9"' in _text(server)
    assert "name: test" in _text(server)


def test_config_log_records_command_without_values(
    server: ApiServerThread, tmp_path: Path
) -> None:
    log = console(
        server.path,
        tmp_path,
        "resource update vip password=geheim",
        "resource stop 'hap*' -m 'new certificate'",
        "config log",
    )[-1].stdout

    assert "resource update vip password\n" in log
    assert "new certificate" in log
    assert "geheim" not in log


def test_patterns_match_only_top_level_resources(
    server: ApiServerThread, tmp_path: Path
) -> None:
    stopped, restarted, nothing = console(
        server.path,
        tmp_path,
        "resource stop 'hap*' --dry-run",
        "resource restart 'hap*' vip",
        "resource stop 'x*'",
    )

    assert "~ clone haproxy-clone  meta.target-role" in stopped.stdout
    assert "~ resource haproxy" not in stopped.stdout
    assert "restart haproxy-clone on n1, n2, n3" in restarted.stdout
    assert "restart vip on" in restarted.stdout
    assert nothing.code == 5


def test_resource_utilization_is_set_and_removed(
    server: ApiServerThread, tmp_path: Path
) -> None:
    console(server.path, tmp_path, "resource utilization vip cpu=4 memory=16")
    assert "utilization:" in _text(server)

    console(server.path, tmp_path, "resource utilization vip cpu= memory=")
    assert _text(server) == CONFIGURATION


def test_location_where_selects_nodes_by_label(
    server: ApiServerThread, tmp_path: Path
) -> None:
    _, moved, banned, again = console(
        server.path,
        tmp_path,
        "node label n3 disk=fast rack=a4",
        "constraint location vip where disk=fast score=500",
        "constraint location vip where rack!=b1 score=-inf",
        "constraint location vip where disk=fast score=500",
    )

    assert "move vip n1 -> n3" in moved.stdout
    assert "constraint location-vip-rack" in banned.stdout
    assert "is unchanged" in again.stdout


def test_set_constraint_is_idempotent_and_rejects_empty_set(
    server: ApiServerThread, tmp_path: Path
) -> None:
    made, again, listed, invalid = console(
        server.path,
        tmp_path,
        "constraint set order kind=optional haproxy-clone sequential=false / vip",
        "constraint set order kind=optional haproxy-clone sequential=false / vip",
        "constraint list --for vip",
        "constraint set order haproxy-clone /",
    )

    assert (made.code, again.code, invalid.code) == (0, 0, 64), made.stderr
    assert "is unchanged" in again.stdout
    assert "sets:" in _text(server)
    assert "kind: optional" in _text(server)
    assert "order" in listed.stdout


def test_bundle_without_inner_resource_runs_under_its_name(
    server: ApiServerThread, tmp_path: Path
) -> None:
    site = tmp_path / "site.yaml"
    site.write_text("bundles:\n  web: {image: localhost/httpd, replicas: 2}\n")

    applied, status, same = console(
        server.path,
        tmp_path,
        f"config apply {site} --yes --wait",
        "status web",
        f"config diff {site}",
    )

    assert applied.code == 0, applied.stderr
    assert "clone 2/2" in status.stdout
    assert same.code == 0, same.stdout


def test_fencing_levels_are_numbered_in_order(
    server: ApiServerThread, tmp_path: Path
) -> None:
    for name in ("ipmi", "pdu-a", "pdu-b"):
        (made,) = console(server.path, tmp_path, f"resource create {name} fence:apc")
        assert made.code == 0, made.stderr

    *added, again, listed, gone, rest = console(
        server.path,
        tmp_path,
        "fencing level add n1 ipmi",
        "fencing level add n1 pdu-a pdu-b",
        "fencing level add n1 pdu-b --level 2",
        "fencing level list",
        "fencing level delete n1 1",
        "fencing level list",
    )

    assert [each.code for each in added] == [0, 0], added[1].stderr
    assert (again.code, gone.code) == (64, 0)
    assert listed.stdout.split("\n")[1:3] == [
        "n1    1      ipmi",
        "n1    2      pdu-a, pdu-b",
    ]
    assert "ipmi" not in rest.stdout


def test_unsupported_features_warn_and_do_not_affect_placement(
    server: ApiServerThread, tmp_path: Path
) -> None:
    home = [each for each in server.backend.running if each[1] == "vip"]

    remote, bundle, many = console(
        server.path,
        tmp_path,
        "resource create r ocf:pacemaker:remote server=192.0.2.9",
        "bundle create b image 'network={ip-range-start: 10.0.0}'",
        "clone update haproxy-clone max-per-node=2 globally-unique=false",
    )

    assert [each.code for each in (remote, bundle, many)] == [0, 0, 0]
    assert "`r`: Pacemaker Remote connections are only simulated" in remote.stderr
    assert "`b` can be simulated, but not run yet" in bundle.stderr
    assert "`max-per-node` is ignored" in many.stderr
    assert [each for each in server.backend.running if each[1] == "vip"] == home
    assert not [each for each in server.backend.running if each[0] == "r"]


def test_keywords_are_optional_and_unknown_nodes_are_rejected(
    server: ApiServerThread, tmp_path: Path
) -> None:
    _, near, order, alone, label, node = console(
        server.path,
        tmp_path,
        "resource create db clusterd:Dummy",
        "constraint colocate db vip 50",
        "constraint order haproxy-clone vip optional",
        "constraint order vip then",
        "node label n9 disk=fast",
        "explain n1",
    )

    assert (near.code, order.code, alone.code) == (0, 0, 64)
    assert "{resource: db, with: vip, score: 50}" in _text(server)
    assert "{first: haproxy-clone, then: vip, kind: optional}" in _text(server)
    assert (label.code, node.code) == (5, 5)
    assert "available: n1, n2, n3" in label.stderr
    assert "clusterctl node show n1" in node.stderr
