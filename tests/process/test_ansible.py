"""The Ansible collection, run by real ansible-core against a real daemon."""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.process.local_daemon import CLUSTERCTL, ROOT, LocalDaemon, machines

pytestmark = [pytest.mark.process, pytest.mark.variation]

CONFIGURATION = """\
cluster: {name: demo}
resources:
  one:
    agent: clusterd:Dummy
"""
PLAY = """\
- hosts: localhost
  gather_facts: false
  tasks:
    - clusterd.ha.clusterd_config: &config
        src: FOLDER/cluster.yaml
        message: from a play
        wait: 20
        clusterctl: FOLDER/clusterctl
      check_mode: true
      register: preview
    - clusterd.ha.clusterd_config: *config
      register: apply
    - clusterd.ha.clusterd_config: *config
      register: again
    - clusterd.ha.clusterd_node: &node
        name: n1
        state: standby
        override: [last-home]
        wait: 20
        clusterctl: FOLDER/clusterctl
      register: drain
    - clusterd.ha.clusterd_node: *node
      register: drained
    - clusterd.ha.clusterd_node: {name: n1, clusterctl: FOLDER/clusterctl}
      register: back
    - clusterd.ha.clusterd_info: {wait: 20, clusterctl: FOLDER/clusterctl}
      register: look
    - clusterd.ha.clusterd_node: {name: n7, clusterctl: FOLDER/clusterctl}
      register: mistake
      ignore_errors: true
    - clusterd.ha.clusterd_config:
        content: |
          cluster: {name: demo}
          resources: {one: {agent: "clusterd:Dummy", params: {state: /MARKER}}}
        clusterctl: FOLDER/clusterctl
      check_mode: true
      register: hidden
    - clusterd.ha.clusterd_config:
        content: |
          cluster: {name: demo}
          resources: {one: {agent: "clusterd:Dummy", params: {pasword: MARKER}}}
        clusterctl: FOLDER/clusterctl
      register: invalid
      ignore_errors: true
    - clusterd.ha.clusterd_config: &broken
        content: |
          cluster: {name: demo}
          resources:
            one:
              agent: clusterd:Process
              params: {command: /no/such/PROGRAM, environment: A=MARKER}
        wait: 20
        clusterctl: FOLDER/clusterctl
      check_mode: true
      register: warned
    - clusterd.ha.clusterd_config: *broken
      register: broken
      ignore_errors: true
    - clusterd.ha.clusterd_config: *broken
      register: unrepaired
    - clusterd.ha.clusterd_node: *node
    - clusterd.ha.clusterd_config:
        content: |
          cluster: {name: demo}
          resources: {two: {agent: "clusterd:Process", params: {command: /no/other}}}
        clusterctl: FOLDER/clusterctl
    - clusterd.ha.clusterd_node: {<<: *node, state: online}
      register: failed_start
      ignore_errors: true
    - ansible.builtin.copy:
        dest: FOLDER/results.json
        content: "{{ dict(names | zip(names | map('extract', vars))) | to_json }}"
      vars:
        names:
          [preview, apply, again, drain, drained, back, look, mistake, hidden, invalid,
           warned, broken, unrepaired, failed_start]
"""
NIGHTLY_PLAY = """\
- hosts: localhost
  gather_facts: false
  tasks:
    - clusterd.ha.clusterd_config:
        src: FOLDER/cluster.yaml
        wait: 20
        clusterctl: FOLDER/clusterctl
      register: apply
    - ansible.builtin.copy:
        dest: FOLDER/results.json
        content: "{{ {'apply': apply} | to_json }}"
"""
MEMBERSHIP_PLAY = """\
- hosts: localhost
  gather_facts: false
  tasks:
    - clusterd.ha.clusterd_membership:
        data_directory: "{{ item.0 }}/data"
        clusterctl: "FOLDER/{{ item.1 }}"
      environment:
        CLUSTERD_SOCKET: "{{ item.0 }}/run/api.sock"
      loop: HOSTS
      register: asked
    - ansible.builtin.copy:
        dest: FOLDER/results.json
        content: "{{ {'asked': asked} | to_json }}"
"""


@pytest.fixture
def node() -> Iterator[LocalDaemon]:
    """Run a cluster of one."""
    with machines("n1") as (node,):
        node.bootstrap()
        yield node


def _played(
    node: LocalDaemon, folder: Path, play: str = PLAY
) -> dict[str, dict[str, object]]:
    """Run a playbook; return each task's result by its registered name."""
    collections = folder / "ansible_collections/clusterd"
    collections.mkdir(parents=True)
    (collections / "ha").symlink_to(ROOT / "packaging/ansible")
    (folder / "cluster.yaml").write_text(CONFIGURATION)
    program = folder / "clusterctl"
    program.write_text(f'#!/bin/sh\nexec {sys.executable} -c "{CLUSTERCTL}" "$@"\n')
    program.chmod(0o755)
    (folder / "play.yaml").write_text(play.replace("FOLDER", str(folder)))
    done = subprocess.run(
        [
            Path(sys.executable).with_name("ansible-playbook"),
            "-vvv",
            folder / "play.yaml",
        ],
        env={
            "PATH": os.environ["PATH"],
            "PYTHONPATH": str(ROOT),
            "HOME": str(folder),
            "LC_ALL": "C.UTF-8",
            "CLUSTERD_SOCKET": str(node.directory / "run/api.sock"),
            "ANSIBLE_COLLECTIONS_PATH": str(folder),
            "ANSIBLE_PYTHON_INTERPRETER": sys.executable,
        },
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=120.0,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert "MARKER" not in done.stdout + done.stderr
    results: dict[str, dict[str, object]] = json.loads(
        (folder / "results.json").read_text()
    )
    return results


def test_playbook_is_idempotent_and_supports_check_mode(
    node: LocalDaemon, tmp_path: Path
) -> None:
    results = _played(node, tmp_path)

    changed = {name: result["changed"] for name, result in results.items()}
    assert changed == {
        "preview": True,
        "apply": True,
        "again": False,
        "drain": True,
        "drained": False,
        "back": True,
        "look": False,
        "mistake": False,
        "hidden": True,
        "invalid": False,
        "warned": True,
        "broken": True,
        "unrepaired": False,
        "failed_start": True,
    }
    assert results["failed_start"]["failed"]
    assert "params.state" in str(results["hidden"]["changes"])
    assert "C151" in str(results["invalid"]["msg"])
    assert "+ resource one" in str(results["preview"]["diff"])
    assert "start" in str(results["preview"]["diff"])
    assert "C181" in str(results["warned"]["warnings"])
    assert "resource `one`" in str(results["warned"]["warnings"])
    assert "PROGRAM" not in str(results["warned"]["warnings"])
    assert "is committed, but an operation has failed" in str(results["broken"]["msg"])
    assert "clusterctl config rollback 1" in str(results["broken"]["msg"])
    assert "one is down" in str(results["unrepaired"]["warnings"])
    status = results["look"]["status"]
    assert isinstance(status, dict)
    assert status["config"]["message"] == "from a play"
    assert status["resources"][0]["state"] == "started"
    assert 'no node "n7". Did you mean n1?' in str(results["mistake"]["msg"])


def test_playbook_leaves_stopped_resources_stopped(
    node: LocalDaemon, tmp_path: Path
) -> None:
    assert node.apply(CONFIGURATION).returncode == 0
    node.must("resource", "stop", "one", "--wait", "-m", "new schema")
    node.must("cluster", "stop", "--wait", "-m", "power work")

    result = _played(node, tmp_path, NIGHTLY_PLAY)["apply"]

    assert not result["changed"]
    assert "power work" in str(result["warnings"])
    reasons = [each["message"] for each in node.status()["holds"]]
    assert reasons == ["new schema", "power work"]
    node.must("cluster", "start", "--wait")
    assert node.resource("one")["state"] == "stopped"
    node.must("resource", "start", "one", "--wait")
    assert node.resource("one")["state"] == "started"


@pytest.mark.long
def test_only_a_host_without_an_identity_answers_that_it_is_in_no_cluster(
    tmp_path: Path,
) -> None:
    with machines("n1", "fresh", "remote", "removed") as daemons:
        member, fresh, remote, removed = daemons
        member.bootstrap()
        assert remote.join(member.token("--remote")).returncode == 0
        assert removed.join(member.token("--remote")).returncode == 0
        for each in (remote, removed):
            member.must("wait", each.name, "--for", "online")
        member.must("node", "remove", "removed", "--override", "online", "--yes")
        removed.wait("its removal", lambda: "node-removed" in str(removed.status()))
        damaged = tmp_path / "damaged"
        (damaged / "data").mkdir(parents=True)
        (damaged / "data/node.json").write_text("{")
        cases = [
            (member.directory, "clusterctl", "member", ""),
            (fresh.directory, "clusterctl", "empty", ""),
            (tmp_path, "not-installed", "empty", ""),
            (tmp_path, "clusterctl", "unstarted", "api.sock"),
            (member.directory, "not-installed", "unusable", "is not installed"),
            (damaged, "clusterctl", "unusable", "it is in a cluster"),
            (remote.directory, "clusterctl", "unusable", "is a remote member"),
            (removed.directory, "clusterctl", "unusable", "cluster leave"),
        ]
        hosts = json.dumps([(str(case[0]), case[1]) for case in cases])

        play = MEMBERSHIP_PLAY.replace("HOSTS", hosts)
        results = _played(member, tmp_path, play)["asked"]["results"]

    assert isinstance(results, list)
    for (*_, state, error), result in zip(cases, results, strict=True):
        assert result["answer"]["state"] == state
        assert error in result["answer"].get("error", "")
    assert list(results[0]["answer"]["peers"]) == ["n1"]
