"""The decision of the Ansible role `cluster`, which must never found a second one."""

import importlib.util
import itertools
import sys
from dataclasses import replace
from pathlib import Path

import pytest

COLLECTION = Path(__file__).resolve().parents[2] / "packaging/ansible"
_spec = importlib.util.spec_from_file_location(
    "formation", COLLECTION / "plugins/plugin_utils/formation.py"
)
formation = sys.modules["formation"] = importlib.util.module_from_spec(_spec)
_spec.loader.exec_module(formation)
Answer, Host, Peer = formation.Answer, formation.Host, formation.Peer
decide = formation.decide

ALL = ("n1", "n2", "n3")


def empty(name, **settings):
    return Host(name, Answer("empty", hostname=name), **settings)


def mute(name, state="silent", **settings):
    return Host(name, Answer(state, error="the cause", hostname=name), **settings)


def member(name, nodes=ALL, *, down=(), pending=(), answer=None, **settings):
    """Return a host of the cluster `web`, which has no contact with those `down`."""
    peers = {
        node: Peer(f"10.0.0.{node[1:]}:7447", node in pending, node not in down)
        for node in nodes
    }
    voters = set(nodes) - set(pending)
    found = Answer(
        "member",
        hostname=name,
        node=name,
        cluster="web",
        has_quorum=2 * len(voters - set(down)) > len(voters),
        peers=peers,
    )
    return Host(name, replace(found, **(answer or {})), **settings)


def witness(name, nodes=ALL, **more):
    return member(name, nodes, answer={"is_witness": True}, is_witness=True, **more)


def steps(plan):
    founding = [f"found {plan.founder.name}"] if plan.founder else []
    joins = [f"join {host.name}" for host in plan.joiners]
    configuring = [f"configure {plan.sponsor.name}"] if plan.is_complete else []
    return ", ".join([*founding, *joins, *configuring])


PAIR = ("n1", "n2")
PROCEEDS = {
    "fresh": ([*map(empty, ALL)], "found n1, join n2, join n3, configure n1"),
    "one host": ([empty("n1")], "found n1, configure n1"),
    "formed": ([*map(member, ALL)], "configure n1"),
    "interrupted after the founding": (
        [member("n1", ["n1"]), empty("n2"), empty("n3")],
        "join n2, join n3, configure n1",
    ),
    "a new host is listed first": (
        [empty("n3"), member("n1", PAIR), member("n2", PAIR)],
        "join n3, configure n1",
    ),
    "a witness does not found": (
        [empty("n3", is_witness=True), empty("n1")],
        "found n1, join n3, configure n1",
    ),
    "a witness creates no token": (
        [empty("n3"), witness("n1", PAIR), member("n2", PAIR)],
        "join n3, configure n2",
    ),
    "first batch of serial": (
        [empty("n1"), empty("n2", is_in_play=False)],
        "found n1",
    ),
    "limited to a new host": (
        [member("n1", ["n1"], is_in_play=False), empty("n2")],
        "join n2, configure n1",
    ),
    "the node name of a host outside the play is unknown": (
        [empty("n1"), Host("n2", Answer("empty", hostname="n1"), is_in_play=False)],
        "found n1",
    ),
}


@pytest.mark.parametrize(("hosts", "expected"), PROCEEDS.values(), ids=PROCEEDS)
def test_plan_has_the_missing_steps(hosts, expected):
    plan = decide("web", hosts)

    assert (steps(plan), plan.errors) == (expected, ())


STOPS = {
    "silent among empty hosts": (
        [empty("n1"), empty("n2"), mute("n3")],
        "n3 did not answer, and may be in a cluster (the cause)",
    ),
    "silent outside the play": (
        [empty("n1"), mute("n2", is_in_play=False)],
        "n2 did not answer",
    ),
    "silent witness": ([empty("n1"), mute("n2", is_witness=True)], "n2 did not answer"),
    "silent among members": (
        [member("n1"), member("n2"), mute("n3")],
        "n3 did not answer",
    ),
    "stopped member": ([empty("n1"), mute("n2", "unusable")], "n2: the cause"),
    "daemon not started": ([empty("n1"), mute("n2", "unstarted")], "n2: the cause"),
    "the founder is outside the play": (
        [empty("n1", is_in_play=False), empty("n2")],
        "Run the role on n1 first",
    ),
    "first host wiped": (
        [empty("n1"), member("n2", down=["n1"]), member("n3", down=["n1"])],
        "run on n2: clusterctl node confirm-off n1 && clusterctl node remove n1",
    ),
    "wiped host with a node name": (
        [empty("host", node_name="n1"), member("n2", down=["n1"])],
        "host has no cluster data, but the cluster still has a node n1",
    ),
    "wiped host with another host name": (
        [replace(empty("debian"), name="n1"), member("n2", down=["n1"])],
        "clusterctl node confirm-off n1",
    ),
    "wiped host at the address of a member": (
        [empty("debian", address="10.0.0.1"), member("n2", down=["n1"])],
        "clusterctl node confirm-off n1",
    ),
    "one of a pair wiped": (
        [empty("n1"), member("n2", PAIR, down=["n1"])],
        "run on n2: clusterctl node confirm-off n1",
    ),
    "all but one wiped": (
        [empty("n1"), empty("n2"), member("n3", down=PAIR)],
        "on n3: clusterctl cluster recover",
    ),
    "interrupted join": (
        [member("n1", PAIR, down=["n2"], pending=["n2"]), empty("n2")],
        "Run on n1: clusterctl node remove n2",
    ),
    "name of a running node": (
        [member("n1"), empty("n2")],
        "Another machine is running under that name",
    ),
    "two hosts with one name": (
        [empty("n1"), empty("n2", node_name="n1")],
        "n1, n2 have the same node name",
    ),
    "two clusters with one name": (
        [member("n1", ["n1"]), member("n2"), member("n3")],
        "different clusters: n1 in web (n1 at 10.0.0.1:7447); n2, n3 in web (n1 at",
    ),
    "two clusters with the same nodes": (
        [member("n1", PAIR, down=["n2"], pending=["n2"]), member("n2", PAIR)],
        "n1 has no contact with n2",
    ),
    "another cluster": (
        [member("n1", ["n1"], answer={"cluster": "db"}), empty("n2")],
        "is named db, not web",
    ),
    "no quorum": ([member("n1", down=["n2", "n3"]), empty("n4")], "n1 has no quorum"),
    "all but the witness wiped": (
        [empty("n1"), empty("n2"), witness("n3", down=PAIR)],
        "a witness cannot admit a node",
    ),
    "member listed as a witness": (
        [member("n1"), member("n2", is_witness=True)],
        "n2 has joined as a full member",
    ),
    "renamed": ([member("n1", node_name="a")], "cannot be renamed to a"),
    "changed address": (
        [member("n1", address="10.0.1.1")],
        "clusterctl node address n1=10.0.1.1",
    ),
}


@pytest.mark.parametrize(("hosts", "expected"), STOPS.values(), ids=STOPS)
def test_plan_without_steps_names_the_cause(hosts, expected):
    plan = decide("web", hosts)

    assert (steps(plan), plan.sponsor) == ("", None)
    assert expected in plan.errors[0]


@pytest.mark.parametrize("is_in_play", [True, False])
def test_check_mode_assumes_that_the_play_starts_its_daemons(is_in_play):
    hosts = [empty("n1"), mute("n2", "unstarted", is_in_play=is_in_play)]

    assert bool(decide("web", hosts, is_check_mode=True).founder) is is_in_play


def test_unlisted_member_and_deferred_configuration_are_warnings():
    plan = decide("web", [member("n1"), member("n2"), empty("n4", is_in_play=False)])

    unlisted, deferred = plan.warnings
    assert unlisted.startswith("n3 is a member, but is not listed")
    assert deferred.endswith("until the role has run on n4")
    assert (steps(plan), plan.errors) == ("", ())


@pytest.mark.parametrize(
    ("listed", "actual", "is_same"),
    [
        ("10.0.0.1", "10.0.0.1:7447", True),
        ("10.0.0.1:7000", "10.0.0.1:7447", False),
        ("2001:DB8:0::1", "[2001:db8::1]:7447", True),
        ("[2001:db8::1]", "[2001:db8::1]:7447", True),
        ("[2001:db8:0::1]:7000", "[2001:db8::1]:7000", True),
        ("N1.example, 10.0.0.1", "10.0.0.1:7447,n1.example:7447", True),
        ("10.0.0.1", "10.0.0.1:7447,10.1.0.1:7447", False),
    ],
)
def test_spelling_of_an_address_is_no_change(listed, actual, is_same):
    host = member("n1", answer={"peers": {"n1": Peer(actual)}}, address=listed)

    assert decide("web", [host]).is_complete is is_same


@pytest.mark.parametrize(
    "states",
    [*itertools.product(("empty", "member", "silent", "wiped"), repeat=3)],
    ids="-".join,
)
def test_three_hosts_found_only_if_none_can_have_a_cluster(states):
    """A wiped host answers as an empty one does, but the members still count it."""
    state = dict(zip(ALL, states, strict=True))
    nodes = [name for name in ALL if state[name] != "empty"]
    down = [name for name in nodes if state[name] != "member"]
    answers = {"member": lambda name: member(name, nodes, down=down), "silent": mute}

    plan = decide("web", [answers.get(state[name], empty)(name) for name in ALL])

    may_have_cluster = "member" in states or "silent" in states
    assert (plan.founder is None) is may_have_cluster
    assert bool(plan.errors) is (may_have_cluster and bool(down))
    if "member" in states and not down:
        assert {host.name for host in plan.joiners} == set(ALL) - set(nodes)


def _subsets(names):
    sizes = range(len(names) + 1)
    return [frozenset(c) for n in sizes for c in itertools.combinations(names, n)]


def _successors(nodes, with_data):
    """Yield what one fault, repair, or run up to any of its steps makes of a cluster.

    `nodes` are its members, and `with_data` the hosts that have its data.
    """
    for name in ALL:
        yield nodes, with_data - {name}  # A reinstallation.
        yield nodes - ({name} - with_data), with_data  # `node remove`.
    choices = (itertools.permutations(ALL), _subsets(ALL), _subsets(ALL))
    for order, silent, play in itertools.product(*choices):
        hosts = []
        for name in order:
            host = empty(name)
            if name in with_data:
                host = member(name, nodes, down=nodes - with_data)
            host = mute(name) if name in silent else host
            hosts.append(replace(host, is_in_play=name in play))
        plan = decide("web", hosts)
        members, holders = nodes, with_data
        if plan.founder is not None:
            assert not with_data, f"a second cluster beside {with_data}: {hosts}"
            assert plan.founder.name == order[0]
            members = holders = frozenset({plan.founder.name})
            yield members, holders
        for host in plan.joiners:
            assert host.name in play - members
            members |= {host.name}
            yield members, holders  # It is admitted, but has not stored that.
            holders |= {host.name}
            yield members, holders


def test_no_sequence_of_runs_and_faults_gives_two_clusters():
    seen, unexplored = set(), {(frozenset(), frozenset())}
    while unexplored:
        seen.add(world := unexplored.pop())
        unexplored |= set(_successors(*world)) - seen

    assert len(seen) == 3 ** len(ALL)  # Each host is outside, wiped or a member.


@pytest.mark.parametrize(
    ("config", "is_refused"),
    [
        ("cluster: {name: shop}", True),
        ("cluster: {name: web}", False),
        ("cluster: {name: '${site}'}", False),
        ("resources: {}", False),
        ("cluster: [", False),
        ("", False),
    ],
)
def test_configuration_must_not_rename_the_cluster(config, is_refused):
    plan = decide("web", [empty(name) for name in ALL], config=config)

    assert (plan.founder is None) == is_refused
    assert any("names the cluster shop" in each for each in plan.errors) == is_refused
