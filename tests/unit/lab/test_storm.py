"""The storm's checks report each kind of violation, and accept a correct cluster."""

from dataclasses import replace

import pytest

from scripts.lab.storm import checks, postgres, verdicts
from scripts.lab.storm.commands import Step
from scripts.lab.storm.sightings import HostView, Process, Response, held_twice
from scripts.lab.storm.workload import (
    MANAGED_FILE,
    command_of,
    first_configuration,
    with_changes,
)

VIP, WEB, DATABASE = "203.0.113.20", "203.0.113.40", "/run/storm/first"
APP = Process(program="app", label="first", pid=20)
PAGE = Process(program="page", label="first", pid=30, secret="TOKEN=first")  # noqa: S106
FILES = {MANAGED_FILE: "first", checks.SECRET_FILE: "TOKEN=first"}
STATE = {
    "version": 1,
    "config": first_configuration(),
    "holds": {},
    "file": "first",
    "secrets": {"TOKEN=first"},
    "is_rotating": False,
}
VOTER = HostView(
    processes=(PAGE,),
    databases={DATABASE: "unpromoted"},
    listeners=frozenset({f"{WEB}:80"}),
    files=FILES,
)
CORRECT = {
    "n1": replace(VOTER, addresses=frozenset({VIP}), processes=(PAGE, APP)),
    "n2": replace(VOTER, addresses=frozenset({WEB})),
    "n3": replace(VOTER, databases={DATABASE: "promoted"}),
    "n4": HostView(processes=(PAGE,), files=FILES),
}


def hosts(name, **changes):
    """Return the correct hosts, with changes on one."""
    return {**CORRECT, name: replace(CORRECT[name], **changes)}


def resource_violations(views, changes=None, impaired=()):
    expected = checks.expectations(with_changes(STATE, changes or {}))
    return checks.check_resources(expected, views, impaired)


def test_correct_hosts_pass_all_checks():
    assert held_twice(CORRECT, CORRECT) == []
    assert resource_violations(CORRECT) == []
    assert checks.check_files(STATE, CORRECT) == []
    assert checks.check_processes(CORRECT) == []


@pytest.mark.parametrize(
    ("views", "what"),
    [
        (hosts("n3", addresses={VIP}), f"address {VIP} on n1 and n3"),
        (hosts("n4", processes=(APP,)), "process app on n1 (pid 20) and n4 (pid 20)"),
        (
            hosts("n1", processes=(APP, replace(APP, pid=21, label="v2"))),
            "process app on n1 (pid 20) and n1 (pid 21)",
        ),
        (
            hosts("n1", databases={"/new": "promoted"}),
            f"the promoted role on n1 (/new) and n3 ({DATABASE})",
        ),
    ],
)
def test_exclusive_activity_in_two_places_is_reported(views, what):
    assert held_twice(views, views) == [f"ran twice: {what}"]


def test_move_during_one_sample_is_no_duplicate():
    during = hosts("n3", addresses={VIP})
    after = {**during, "n1": VOTER}

    assert held_twice(during, after) == []


def test_old_address_beside_the_new_one_is_left_behind():
    views = hosts("n1", addresses={VIP, "203.0.113.21"})

    found = resource_violations(
        views, {"config/resources/vip/params/ip": "203.0.113.21"}
    )

    assert found == [f"left behind: address {VIP} on n1"]


def test_process_with_old_parameters_is_reported():
    change = {"config/resources/app/params/command": command_of("app", "v2")}

    assert resource_violations(CORRECT, change) == [
        "not in effect: process app v2 is on no host",
        "left behind: process app first on n1",
    ]


@pytest.mark.parametrize(
    ("change", "violation"),
    [
        ({"holds/standby n4": True}, "process page first on n4"),
        ({"holds/ban pages n2": True}, "process page first on n2"),
        ({"config/clones/dbs/meta/target-role": "stopped"}, "the promoted role on n3"),
        ({"config/load-balancers": None}, f"listener {WEB}:80 on n1"),
        ({"config/resources/app": None}, "process app first on n1"),
    ],
)
def test_activity_that_the_state_forbids_is_left_behind(change, violation):
    assert f"left behind: {violation}" in resource_violations(CORRECT, change)


def test_split_group_is_reported():
    views = {
        **hosts("n1", processes=(PAGE,)),
        "n2": replace(CORRECT["n2"], processes=(PAGE, APP)),
    }

    assert resource_violations(views) == ["not in effect: office is not on one host"]


def test_missing_clone_instance_is_allowed_only_on_an_impaired_host():
    views = hosts("n4", processes=())

    assert resource_violations(views) == [
        "not in effect: process page first is not on n4"
    ]
    assert resource_violations(views, impaired={"n4"}) == []


def test_role_of_an_absent_host_must_be_taken_over():
    views = {name: view for name, view in CORRECT.items() if name != "n3"}

    assert resource_violations(views, impaired={"n3"}) == [
        "not in effect: the promoted role is on no host"
    ]


@pytest.mark.parametrize(
    ("now", "is_acknowledged", "violations"),
    [
        ({"a": 2, "b": 2}, True, []),
        ({"a": 2, "b": 2}, False, []),
        ({"a": 1, "b": 1}, False, []),
        ({"a": 2, "b": 1}, False, ["change is partial: b is 1, not 2"]),
        ({"a": 2, "b": 1}, True, ["acknowledged change is lost: b is 1, not 2"]),
    ],
)
def test_commit_is_whole_or_unacknowledged(now, is_acknowledged, violations):
    found = checks.check_commit(
        {"a": 1, "b": 1}, now, {"a": 2, "b": 2}, is_acknowledged=is_acknowledged
    )

    assert found == violations


def test_old_secret_stray_file_and_other_ca_are_reported():
    files = {**FILES, checks.SECRET_FILE: "old", "/etc/storm/.tmp": ""}

    secret, stray, values, authority = checks.check_files(
        STATE, hosts("n2", files=files, ca="other")
    )

    assert "on n2 is 'old', not 'TOKEN=first'" in secret
    assert stray == "left behind: /etc/storm/.tmp on n2"
    assert "different values of the secret" in values
    assert "different CAs" in authority


def test_cas_may_differ_until_a_rotation_is_acknowledged():
    state = {**STATE, "is_rotating": True}

    assert checks.check_files(state, hosts("n2", ca="other")) == []


@pytest.mark.parametrize(
    ("processes", "violation"),
    [
        ([Process(program="runner", pid=e) for e in (5, 6)], "2 runner processes"),
        ([Process(program="guard", pid=5, state="T")], "pid 5 (guard, T)"),
        ([Process(program="sleep infinity", pid=5)], "pid 5 (sleep infinity, S)"),
    ],
)
def test_stray_process_is_left_behind(processes, violation):
    found = checks.check_processes(hosts("n4", processes=tuple(processes)))

    assert found == [f"left behind: {violation} on n4"]


def test_zombie_of_a_service_is_left_behind_only_outside_maintenance():
    keeper = Process(program="sleep infinity", pid=5)
    views = hosts(
        "n4", processes=(keeper, Process(program="", pid=6, parent=5, state="Z"))
    )

    assert checks.check_processes(views, is_managed=False) == []
    assert len(checks.check_processes(views)) == 2


def test_restart_must_replace_the_process_on_every_host():
    step = Step(line="resource restart pages", restarts=("page",))
    now = {name: HostView(processes=(replace(PAGE, started=9),)) for name in CORRECT}

    assert checks.check_effects(step, CORRECT, now, STATE) == []
    assert checks.check_effects(step, CORRECT, {**now, "n2": VOTER}, STATE) == [
        "not in effect: page on n2 was not restarted"
    ]


def test_move_must_reach_its_destination():
    assert checks.check_move("dbs", "n3", STATE, CORRECT) == []
    assert checks.check_move("dbs", "n1", STATE, CORRECT) == [
        "not in effect: dbs has not moved to n1"
    ]


def test_responses_must_come_from_exactly_the_wanted_members():
    first, second = Response("n1", "v1"), Response("n2", "v1")

    assert checks.check_responses("web", [first, second], [first, second]) == []
    assert checks.check_responses("web", [first, None], [first]) == [
        "not served: a request to web failed"
    ]
    assert checks.check_responses("web", [first], [second]) == [
        f"not in effect: web sent {first}",
        "not served: web sends no request to n2",
    ]


def test_status_must_show_each_resource_where_it_runs():
    expected = [e for e in checks.expectations(STATE) if e.resource == "app"]

    def violations(node):
        app = {
            "name": "app",
            "kind": "primitive",
            "agent": "clusterd:Process",
            "state": "started",
            "role": "",
            "nodes": [node],
            "members": [],
        }
        status = {"node": "n3", "resources": [{"kind": "group", "members": [app]}]}
        return checks.check_status(status, expected, CORRECT)

    assert violations("n1") == []
    assert violations("n2") == [
        "status on n3: app is shown on ['n2'], but is on ['n1']"
    ]


def test_status_must_show_a_stable_cluster_with_all_nodes():
    status = {
        "node": "n1",
        "activity": "recovering",
        "quorum": {"has": True},
        "config": {"version": 1},
        "nodes": [
            {"name": "n1", "state": "online", "lease": {"valid": True}},
            {"name": "n2", "state": "lost", "lease": None},
        ],
    }

    assert checks.check_nodes(status, STATE) == [
        "status on n1: the cluster is not stable",
        "status on n1: n2 is lost",
    ]


def test_loss_of_a_node_that_stayed_reachable_is_a_violation():
    assert checks.check_losses(["n1", "n2"], [], {"n2", "n4"}) == [
        "n1 was declared lost for no reason"
    ]


def test_without_a_majority_a_healthy_node_may_be_lost_but_not_fenced():
    assert checks.check_losses(["n3"], ["n2", "n3"], {"n1", "n2"}) == [
        "n3 was fenced for no reason"
    ]


def test_old_secret_of_a_process_must_be_in_the_status():
    views = hosts("n2", files={**FILES, checks.SECRET_FILE: "TOKEN=new"})
    notice = {"problems": [{"kind": "secret-not-loaded"}]}

    (found,) = checks.check_secret_notice({"problems": []}, views)

    assert found.startswith("false OK: page on n2")
    assert checks.check_secret_notice(notice, views) == []
    assert checks.check_secret_notice({"problems": []}, CORRECT) == []


def test_outage_counts_only_while_a_node_keeps_saying_ok():
    watch, down = verdicts.OutageWatch(), ["not served: web"]
    assert watch.check(down, {"n1": "OK"}) == []
    watch.since["n1"] -= verdicts.NOTICE_SECONDS

    assert watch.check(down, {"n1": "OK", "n2": "FAILED", "n3": "OK"}) == [
        "false OK: n1, but not served: web"
    ]
    assert watch.check(down, {"n1": "FAILED"}) == watch.check(down, {"n1": "OK"}) == []


def test_each_interface_that_disagrees_is_named():
    health = {"checks": [{"check": "status", "verdict": "ok"}]}
    metrics = 'clusterd_health{state="OK"} 0.0\nclusterd_health{state="FAILED"} 1.0\n'

    found = verdicts.of_documents({"health": "OK"}, 1, health, metrics)

    assert list(verdicts.check_whole(found, {"problems": []})) == [
        "false alarm: status --check says DEGRADED",
        "false alarm: the metrics says FAILED",
    ]
    flapping = {"problems": [{"text": "link 192.0.2.3:7447 to n3 is flapping"}]}
    assert list(verdicts.check_whole(found, flapping)) == [
        "false alarm: status says OK",
        "false alarm: cluster health says OK",
        "false alarm: the metrics says FAILED",
    ]
    assert verdicts.of_page('<div id="status" data-health="NO QUORUM">') == "NO QUORUM"


@pytest.mark.parametrize(
    ("roles", "impaired", "violation"),
    [
        ({"n1": postgres.PRIMARY, "n2": postgres.REPLICA}, (), ""),
        ({"n1": postgres.PRIMARY}, ("n2",), ""),
        ({"n1": postgres.PRIMARY, "n2": postgres.DETACHED}, (), "n2 is not streaming"),
        ({"n1": postgres.PRIMARY, "n2": postgres.PRIMARY}, ("n2",), "has 2 primaries"),
    ],
)
def test_postgresql_needs_one_primary_and_its_replicas(roles, impaired, violation):
    found = postgres.check_roles(roles, ("n1", "n2"), impaired)

    assert [each.endswith(violation) for each in found] == [True] * bool(violation)


@pytest.mark.parametrize(
    ("holders", "failed", "health", "is_right"),
    [
        (["n2"], [], "OK", True),
        (["n1"], ["slow"], "FAILED", True),
        (["n1"], ["slow"], "OK", False),
        (["n1"], ["app"], "DEGRADED", False),
        ([], [], "OK", False),
    ],
)
def test_stop_that_overruns_must_end_in_a_move_or_a_reported_failure(
    holders, failed, health, is_right
):
    status = {"health": health, "failures": [{"resource": each} for each in failed]}

    assert (checks.check_overrun(status, holders, "n2") == []) == is_right


@pytest.mark.parametrize(
    ("kind", "text", "is_waiting"),
    [
        ("confirmation", "pg is not promoted: 1 of 2 replicas are present", True),
        ("lease", "postgres may still be promoted on n1", False),
        ("confirmation", "pg-ip waits for a promotion", False),
        ("confirmation", "dbs is not promoted", False),
    ],
)
def test_only_a_wait_for_replicas_excuses_a_missing_primary(kind, text, is_waiting):
    status = {"waits": [{"kind": kind, "node": "n1", "text": text}]}

    assert postgres.is_promotion_waiting(status) == is_waiting


def test_failed_stop_explains_only_the_fencing_request_for_its_node():
    def lost(node, why):
        entry = {"kind": "node-lost", "node": node, "text": f"{node} is lost: {why}"}
        return checks.lost_nodes([entry], "n3")

    assert lost("n3", "fencing requested: slow failed there") == []
    assert lost("n2", "fencing requested: slow failed there") == ["n2"]
    assert lost("n3", "heartbeat timeout") == ["n3"]


@pytest.mark.parametrize(
    ("requested", "found", "is_lost"),
    [(None, "service stop", False), (None, True, True), (True, "service stop", True)],
)
def test_standby_of_a_service_stop_is_not_the_operators(requested, found, is_lost):
    before, now = {"holds": {}}, {"holds": {"standby n2": found}}
    changes = {"holds/standby n2": requested}

    violations = checks.check_commit(before, now, changes, is_acknowledged=True)

    assert bool(violations) == is_lost
