"""Commands that write the configuration, against a fake cluster behind a socket."""

from pathlib import Path

import pytest

from clusterd.cli.recreating import commands
from clusterd.config.diff import diff
from clusterd.config.loader import load
from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import CONFIGURATION, FakeBackend
from tests.fakes.console import console

EXAMPLES = Path(__file__).parents[3] / "examples"


def _text(server: ApiServerThread) -> str:
    return server.backend.replicated.versions[-1].text


def test_a_resource_is_created_once_and_deleted_with_all_about_it(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """Automation may repeat itself; what is there otherwise is a conflict."""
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
    assert "Configuration v2 stays as it is" in again.stdout
    assert (other.code, near.code) == (6, 5)
    assert "Did you mean db?" in near.stderr
    assert deleted.code == 0
    assert "haproxy" not in _text(server)
    assert "  db:\n    agent: clusterd:Dummy\n" in _text(server)


def test_a_plan_says_who_is_interrupted_and_safe_refuses_it(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """The address is only where HAProxy runs; nothing depends on the address."""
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
    assert "this would interrupt vip, too" in refused.stderr
    assert (stopped.code, started.code) == (0, 0)
    assert _text(server) == CONFIGURATION


def test_writers_who_change_different_things_do_not_disturb_each_other(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """Both based their change on v1; the third one wants what the first one took."""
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
    assert "changed resources.db meanwhile: kept" in second.stderr
    assert _text(server).startswith("# Ours.\n")
    assert "interval: 11s" in _text(server)
    assert "db:" in _text(server)
    assert "both changed resources.vip" in third.stderr
    assert "monitor[11s]" in third.stderr


def test_a_draft_is_prepared_in_peace_and_committed(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """Nothing reaches the cluster before `commit`; what others do is kept."""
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
    assert "Only draft spring was changed" in created.stderr
    assert (difference.code, back.code, other.code) == (10, 0, 0)
    assert committed.code == 0, committed.stderr
    assert "changed resources.cache meanwhile: kept" in committed.stderr
    assert {"db:", "cache:"} <= set(_text(server).split())
    assert none.stdout == ""


def test_a_rollback_is_a_new_version(server: ApiServerThread, tmp_path: Path) -> None:
    """History is never rewritten."""
    changed, undone = console(
        server.path, tmp_path, "resource update vip nic=eth1", "config rollback 1"
    )

    assert "To undo: clusterctl config rollback 1" in changed.stderr
    assert undone.code == 0
    assert _text(server) == CONFIGURATION
    assert server.backend.replicated.versions[-1].message == "back to v1"


def test_every_noun_writes_the_same_file(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """Groups, clones, tags, constraints, properties, labels; and each takes it back."""
    said = console(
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

    assert [each.code for each in said] == [0] * len(said), [e.stderr for e in said]
    assert 'there since v11 by alice: "router"' in said[-1].stdout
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
def test_commands_make_the_same_configuration_again(
    example: Path, tmp_path: Path
) -> None:
    """What `export -o commands` prints is the whole configuration."""
    wanted = load(example.read_text(), file=str(example), metadata=None).configuration
    assert wanted is not None
    door = FakeBackend.with_nodes("node1", "node2", "node3", text="")
    lines = [each.removeprefix("clusterctl ") for each in commands(example.read_text())]

    with ApiServerThread(door, str(tmp_path / "api.sock")).serving() as serving:
        said = console(serving.path, tmp_path, *lines)

    assert [each.stderr for each in said if each.code] == []
    made = door.replicated.configuration
    assert diff(made, wanted) == ()


def test_relations_are_told_from_both_sides(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """What draws what along is the question before every stop."""
    vip, haproxy = console(
        server.path, tmp_path, "resource relations vip", "resource relations haproxy"
    )

    assert "runs only where  haproxy-clone" in vip.stdout
    assert "draws along  vip" in haproxy.stdout


def test_environments_share_a_file(server: ApiServerThread, tmp_path: Path) -> None:
    """`include` and `--var`; what is in force is the whole text."""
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

    assert "`${vip}` has no value" in missing.stderr
    assert (applied.code, again.code) == (0, 0)
    assert '"192.0.2.9"' in _text(server)
    assert "name: test" in _text(server)


def test_the_log_names_the_command_but_no_value(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """Whoever reads it next week knows what was done; a password stays secret."""
    told = console(
        server.path,
        tmp_path,
        "resource update vip password=geheim",
        "resource stop 'hap*' -m 'new certificate'",
        "config log",
    )[-1].stdout

    assert "resource update vip password\n" in told
    assert "new certificate" in told
    assert "geheim" not in told


def test_patterns_mean_resources_but_not_what_is_in_them(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """`hap*` is the clone; its primitive would be stopped twice."""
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


def test_what_a_resource_needs_is_configured_with_it(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """An empty value takes it back."""
    console(server.path, tmp_path, "resource utilization vip cpu=4 memory=16")
    assert "utilization:" in _text(server)

    console(server.path, tmp_path, "resource utilization vip cpu= memory=")
    assert _text(server) == CONFIGURATION


def test_a_place_can_be_named_by_what_nodes_are(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """Labels outlive machines; several conditions stand side by side."""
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
    assert "stays as it is" in again.stdout


def test_many_resources_share_one_constraint(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """Sets are written as the file has them; a set without a member is a slip."""
    made, again, listed, slip = console(
        server.path,
        tmp_path,
        "constraint set order kind=optional haproxy-clone sequential=false / vip",
        "constraint set order kind=optional haproxy-clone sequential=false / vip",
        "constraint list --for vip",
        "constraint set order haproxy-clone /",
    )

    assert (made.code, again.code, slip.code) == (0, 0, 64), made.stderr
    assert "stays as it is" in again.stdout
    assert "sets:" in _text(server)
    assert "kind: optional" in _text(server)
    assert "order" in listed.stdout


def test_a_bundle_without_a_resource_inside_runs(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """Under the name that constraints and people call it by."""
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


def test_levels_of_fencing_are_added_one_behind_the_other(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """Management board first, then both power supplies together."""
    for name in ("ipmi", "pdu-a", "pdu-b"):
        (made,) = console(server.path, tmp_path, f"resource create {name} fence:dummy")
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


def test_what_no_live_cluster_does_is_told_and_sends_nothing_astray(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """A remote node would else be thought to be a place for others."""
    home = [each for each in server.backend.running if each[1] == "vip"]

    remote, bundle, many = console(
        server.path,
        tmp_path,
        "resource create r ocf:pacemaker:remote server=192.0.2.9",
        "bundle create b image 'network={ip-range-start: 10.0.0}'",
        "clone update haproxy-clone max-per-node=2",
    )

    assert [each.code for each in (remote, bundle, many)] == [0, 0, 0]
    assert "`r`: remote and guest nodes are not used yet" in remote.stderr
    assert "`b` is not run yet" in bundle.stderr
    assert "of `max-per-node` copies one runs" in many.stderr
    assert [each for each in server.backend.running if each[1] == "vip"] == home
    assert not [each for each in server.backend.running if each[0] == "r"]


def test_small_words_may_be_left_out_and_no_typing_error_is_a_node(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """`with` and `then` are there to be read."""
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
    assert "there are: n1, n2, n3" in label.stderr
    assert "clusterctl node show n1" in node.stderr
