"""Real daemons: enrolment, renewal, CA rotation and conversion without the CA key."""

import contextlib
import json
import re
import shutil
import signal
from dataclasses import replace

import pytest

from clusterd.api.client import ApiError, LocalClient
from clusterd.api.protocol import Exit
from clusterd.host.clock import wall_time
from clusterd.model.membership import MemberKind
from clusterd.net import tls
from clusterd.net.certificate_checks import is_trusted
from clusterd.net.certificate_files import load_ca, load_credentials, save_credentials
from clusterd.state.local.local_view import REJOIN_HINT
from tests.process.local_daemon import machines

pytestmark = pytest.mark.process

CLONE = """
cluster: {properties: {fencing: false}}
resources:
  worker: {agent: "test:Worker", params: {password: "secret:worker"}}
clones:
  workers: {resource: worker}
"""
OPT_IN = """
constraints:
  location:
    - {resource: workers, when: {attribute: role, value: compute}, score: 0}
"""
WORKER = """
state={directory}/worker
case $1 in
meta-data) echo '<resource-agent name="Worker"><parameters><parameter name="password">\
<content type="string"/></parameter></parameters><actions><action name="start"\
 timeout="9s"/><action name="stop" timeout="9s"/><action name="monitor" timeout="9s"\
 interval="9s"/></actions></resource-agent>' ;;
start|stop) echo $1 >> $state ;;
monitor) [ "$(tail -n 1 $state 2>/dev/null)" = start ] || exit 7 ;;
esac
"""


def _ask(machine, verb, **args):
    client = LocalClient(str(machine.directory / "run/api.sock"), "alice")
    return client.request(verb, args, 30.0)


def _join(machine, token):
    args = {"name": machine.name, "address": machine.address}
    return _ask(machine, "cluster-join", token=token, **args)


def _wait_online(voter, *others):
    """Wait until these nodes are online, and each of them has quorum."""

    def is_so():
        try:
            states = {e["name"]: e["state"] for e in _ask(voter, "members")["members"]}
            return all(
                states.get(each.name) == "online"
                and _ask(each, "members")["has_quorum"]
                for each in (voter, *others)
            )
        except ApiError:  # It has joined, and has not received the state yet.
            return False

    voter.wait("the nodes are online", is_so)


def _credentials(machine):
    return load_credentials(machine.data / "tls")


def _has_ca_key(machine):
    return (machine.data / "tls/ca.key").exists()


def _secrets(machine):
    return sorted(each.name for each in machine.directory.glob("secrets/[!.]*"))


def _secret_values(machine):
    """Return the values in all files, staged ones included; None while they change."""
    with contextlib.suppress(FileNotFoundError):
        files = (machine.directory / "secrets").rglob("*")
        return {each.read_text() for each in files if each.is_file()}
    return None


def _uses_only_ca_of(machine, voter):
    ca, own = load_ca(voter.data / "tls").certificate, _credentials(machine)
    return own.trusted_cas == ca and is_trusted(own.certificate, ca)


def _install_worker(*nodes):
    for each in nodes:
        each.agent("Worker", WORKER.format(directory=each.directory))


def _worker_actions(machine):
    file = machine.directory / "worker"
    return file.read_text().split() if file.exists() else []


def _lost_nodes(voter):
    return re.findall(r"node-lost: (\S+) is lost", voter.log)


def test_remote_and_witness_get_no_ca_key_and_follow_a_rotation():
    with machines("n1", "w", "c1") as (voter, witness, remote):
        voter.bootstrap()
        _join(witness, _ask(voter, "cluster-token", kind="witness")["token"])
        assert _join(remote, _ask(voter, "cluster-token", kind="remote")["token"])[
            "remote"
        ]
        _wait_online(voter, witness, remote)
        _ask(voter, "secret-set", name="db", value="x")

        assert _ask(voter, "rotate-keys")["left_out"] == []

        _wait_online(voter, witness, remote)
        for node, kind in ((witness, MemberKind.WITNESS), (remote, MemberKind.REMOTE)):
            assert tls.certified_member(_credentials(node).certificate).kind is kind
            assert _uses_only_ca_of(node, voter)
            assert (_has_ca_key(node), _secrets(node)) == (False, [])
        for verb in ("cluster-token", "rotate-keys", "secret-set", "user-create"):
            with pytest.raises(ApiError, match="w is a witness and may not"):
                _ask(witness, verb, name="x")


@pytest.mark.long
def test_token_for_many_hosts_labels_them_until_it_is_revoked():
    with machines("n1", "c1", "c2") as (voter, first, second):
        voter.bootstrap()
        token = voter.token("--remote", "--uses", "3", "--label", "role=compute")
        assert "as a remote member" in first.join(token).stdout
        assert "is already a member" in second.join(token, "c1").stderr

        (listed,) = json.loads(
            voter.must("cluster", "token", "--list", "-o", "json").stdout
        )["items"]
        assert (listed["kind"], listed["uses_left"]) == ("remote", 2)
        assert "2 of 3" in voter.must("cluster", "token", "--list").stdout
        (label,) = _ask(voter, "attributes", node="c1", name="role")["attributes"]
        assert (label["kind"], label["value"]) == ("permanent", "compute")
        for words, reason in (
            (("quorum", "vote", "c1", "on"), "cannot vote"),
            (("node", "link", "add", "c1", "192.0.2.1"), "has no links"),
            (("cluster", "token", "--uses", "2"), "only a token for remote members"),
            (("cluster", "token", "--remote", "--label", "x"), "invalid label"),
            (("cluster", "token", "--revoke", "0"), "no join token has this ID"),
        ):
            assert reason in voter.ctl(*words).stderr

        voter.must("cluster", "token", "--revoke", listed["id"])
        assert "unknown or has expired" in second.join(token).stderr


@pytest.mark.long
def test_certificates_without_the_ca_key_are_renewed_by_a_voter():
    with machines("n1", "w", "c1") as (voter, witness, remote):
        voter.bootstrap()
        assert witness.ctl(
            "cluster", "join", voter.token(), "--witness", "--name", "w",
            "--address", witness.address,
        ).returncode == 0  # fmt: skip
        _join(remote, voter.token("--remote"))
        _wait_online(voter, witness, remote)
        then = wall_time() - 0.9 * tls.NODE_CERTIFICATE_LIFETIME.total_seconds()

        for node in (witness, remote):
            node.stop()
            own = _credentials(node)
            subject = tls.certified_member(own.certificate)
            request = tls.signing_request(own.key, node.name)
            ca = load_ca(voter.data / "tls")
            old = tls.issue_restricted_certificate(ca, request, subject, then)
            save_credentials(node.data / "tls", replace(own, certificate=old))
            node.start()

            node.wait(
                "renewal", lambda n=node, old=old: _credentials(n).certificate != old
            )
            assert tls.certified_member(_credentials(node).certificate) == subject
            assert not _has_ca_key(node)


@pytest.mark.long
def test_remote_that_missed_a_rotation_returns_with_a_token():
    with machines("n1", "c1") as (voter, remote):
        _install_worker(voter, remote)
        voter.bootstrap()
        old_token = voter.token("--remote", "--uses", "2", "--label", "role=compute")
        _join(remote, old_token)
        _ask(voter, "secret-set", name="worker", value="x")
        assert voter.apply(CLONE + OPT_IN).returncode == 0
        voter.wait("the clone", lambda: _worker_actions(remote) == ["start"])
        before = tls.certified_member(_credentials(remote).certificate)
        remote.stop(signal.SIGKILL)

        with pytest.raises(ApiError, match="old CA remains in use: c1: "):
            _ask(voter, "rotate-keys")
        voter.wait("its loss", lambda: "c1" in _lost_nodes(voter))
        assert "left out: c1" in voter.must("cluster", "key", "rotate", "--yes").stdout
        assert _ask(voter, "cluster-tokens") == {"tokens": []}
        remote.start()
        assert remote.join(old_token).returncode == Exit.CONFLICT
        assert remote.join(voter.token()).returncode == Exit.CONFLICT
        assert not _ask(remote, "members")["has_quorum"]
        remote.wait(
            "a hint", lambda: remote.status()["problems"][0]["next"] == REJOIN_HINT
        )
        assert REJOIN_HINT in [e["next"] for e in _ask(remote, "health")["checks"]]
        refused = remote.ctl("standby", "c1").stderr
        assert "reaches no voter" in refused
        assert "node list" not in refused
        assert "--override quorum" in remote.ctl("cluster", "leave", "--yes").stderr

        remote.must("cluster", "join", voter.token("--remote"))

        _wait_online(voter, remote)
        voter.must("wait")
        assert _uses_only_ca_of(remote, voter)
        assert tls.certified_member(_credentials(remote).certificate) == before
        assert _worker_actions(remote) == ["start"]


@pytest.mark.long
def test_override_leaves_out_an_online_remote_that_does_not_respond():
    with machines("n1", "c1", "c2") as (voter, silent, other):
        voter.bootstrap()
        token = voter.token("--remote", "--uses", "2")
        _join(silent, token)
        _join(other, token)
        _wait_online(voter, silent, other)
        silent.stop(signal.SIGKILL)

        assert _ask(voter, "rotate-keys", override=["remotes"])["left_out"] == ["c1"]
        assert _uses_only_ca_of(other, voter)


def _add_non_voter(voter, node):
    voter.bootstrap()
    _join(node, voter.token())
    _wait_online(voter, node)
    index = _ask(voter, "vote", node=node.name, on=False)["index"]
    # Raft follows with two entries, which enter and leave its joint configuration.
    voter.wait("Raft's new voters", lambda: _ask(node, "status")["index"] >= index + 2)


@pytest.mark.variation
def test_converted_non_voter_keeps_its_clone_and_loses_log_key_and_secrets():
    with machines("n1", "n2") as (voter, node):
        _install_worker(voter, node)
        _add_non_voter(voter, node)
        for name in ("worker", "db"):
            _ask(voter, "secret-set", name=name, value=name)
        assert voter.apply(CLONE).returncode == 0
        voter.wait("the clone", lambda: _worker_actions(node) == ["start"])
        old_ca, old = load_ca(node.data / "tls"), _credentials(node)
        assert "node convert n2" in " ".join(
            voter.ctl("cluster", "health").stdout.split()
        )
        assert "is a voter" in voter.ctl("node", "convert", "n1", "--yes").stderr
        assert "not a voter" in node.ctl("node", "convert", "n2", "--yes").stderr
        refused = voter.ctl("node", "convert", "n2", "--yes")
        assert refused.returncode == Exit.NOT_SAFE
        assert "may not run there as a remote member" in refused.stderr
        _ask(voter, "attribute-set", node="n2", name="role", value="compute")
        assert voter.apply(CLONE + OPT_IN).returncode == 0

        done = voter.must("node", "convert", "n2", "--yes")

        assert "replace secret db" in done.stderr
        node.wait("the deletion", lambda: _secret_values(node) == {"worker"})
        assert (_has_ca_key(node), _secrets(node)) == (False, ["worker"])
        assert list(node.data.glob("log.db*")) == []
        assert _uses_only_ca_of(node, voter)
        trusted = _credentials(voter).trusted_cas
        assert old_ca.certificate not in trusted
        assert not is_trusted(old.certificate, trusted)
        _wait_online(voter, node)
        assert _lost_nodes(voter) == []
        node.stop()
        node.start()
        _wait_online(voter, node)
        voter.must("wait")
        assert _worker_actions(node) == ["start"]
        assert "node convert" not in voter.ctl("cluster", "health").stdout


@pytest.mark.long
def test_conversion_that_broke_off_is_finished_with_a_token(tmp_path):
    with machines("n1", "n2") as (voter, node):
        _add_non_voter(voter, node)
        with node.frozen():
            shutil.copytree(node.data, tmp_path / "before")
        voter.must("node", "convert", "n2", "--yes")
        # As after a crash before the node had stored anything; its keys are stale too.
        node.stop()
        shutil.rmtree(node.data)
        shutil.copytree(tmp_path / "before", node.data)
        node.start()
        node.wait("no quorum", lambda: not _ask(node, "members")["has_quorum"])

        node.must("cluster", "join", voter.token("--remote"))

        _wait_online(voter, node)
        assert not _has_ca_key(node)
