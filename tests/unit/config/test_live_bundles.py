"""Expansion of bundles into clones for a live cluster."""

import pytest

from clusterd.config.diagnostic import Severity
from clusterd.config.diff import ChangeKind, diff
from clusterd.config.live_bundles import expand_bundles, unsupported_reason
from clusterd.config.loader import load
from clusterd.model.agent import AgentMetadata, AgentName, Parameter
from clusterd.model.configuration import Configuration
from clusterd.model.exclusive import lease_loss_policies
from clusterd.model.resource import Bundle, Clone, Primitive, Resource, primitives_of
from tests.unit.config.agents import VIP

TRIPLEO = """\
bundles:
  haproxy-bundle:
    image: registry.example/haproxy:pcmklatest
    replicas: 3
    container:
      network: host
      options: --user=root --log-driver=k8s-file
      run-command: /bin/bash /usr/local/bin/kolla_start
    storage:
      - {source-dir: /etc/haproxy, target-dir: /etc/haproxy, options: ro}
"""
GALERA = """\
resources:
  galera:
    agent: ocf:heartbeat:galera
    params: {wsrep_cluster_address: "gcomm://a,b,c", password: "secret:db"}
    operations:
      promote: {timeout: 300s}
      start: {timeout: 100s}
      monitor: {interval: 10s, timeout: 30s, params: {OCF_CHECK_LEVEL: "1"}}
    meta: {extra: {container-attribute-target: host, notify: "true"}}
bundles:
  galera-bundle:
    image: registry.example/mariadb:pcmklatest
    resource: galera
    promoted-max: 3
    container: {network: host}
    network: {control-port: "3123"}
    params: {enable_creation: "true"}
"""


def _only(text: str) -> Resource:
    loaded = load(text, file="site.yaml", metadata={})
    assert loaded.configuration is not None, loaded.diagnostics
    (resource,) = expand_bundles(loaded.configuration).resources
    return resource


def test_bundle_without_resource_becomes_container_clone() -> None:
    clone = _only(TRIPLEO)

    assert isinstance(clone, Clone)
    assert (clone.name, clone.maximum) == ("haproxy-bundle", 3)
    assert isinstance(clone.child, Primitive)
    assert clone.child.params == {
        "image": "registry.example/haproxy:pcmklatest",
        "engine": "podman",
        "command": "/bin/bash /usr/local/bin/kolla_start",
        "network": "host",
        "volumes": "/etc/haproxy:/etc/haproxy:ro",
        "options": "--user=root --log-driver=k8s-file",
    }


def test_inner_resource_runs_through_container_agent() -> None:
    clone = _only(GALERA)

    assert isinstance(clone, Clone)
    assert (clone.name, clone.maximum, clone.promoted_maximum) == (
        "galera-bundle",
        3,
        3,
    )
    assert (clone.promotable, clone.notify, clone.ordered) == (True, True, True)
    assert isinstance(clone.child, Primitive)
    assert (clone.child.name, clone.child.agent.type) == ("galera", "Container")
    assert clone.child.params == {
        "image": "registry.example/mariadb:pcmklatest",
        "engine": "podman",
        "network": "host",
        "options": "--env=PCMK_remote_port=3123",
        "agent": "heartbeat:galera",
        "agent_wsrep_cluster_address": "gcomm://a,b,c",
        "agent_password": "secret:db",
        "agent_enable_creation": "true",
    }


def test_container_extends_timeouts_and_adds_monitor() -> None:
    clone = _only(GALERA)
    unwatched = _only(GALERA.replace("      monitor: {", "      # {"))

    assert isinstance(clone, Clone)
    assert isinstance(clone.child, Primitive)
    limits = {each.name: each.timeout for each in clone.child.operations}
    assert limits == {"start": 220.0, "stop": 80.0, "promote": 300.0, "monitor": 30.0}
    (monitor,) = clone.child.recurring()
    assert monitor.params == {"OCF_CHECK_LEVEL": "1"}
    assert isinstance(unwatched, Clone)
    assert isinstance(unwatched.child, Primitive)
    assert [each.interval for each in unwatched.child.recurring()] == [10.0]


HTTPD = """\
resources:
  httpd:
    agent: ocf:heartbeat:apache
bundles:
  web:
    image: registry.example/http
    resource: httpd
    replicas: 3
    replicas-per-host: 2
    network:
      ip-range-start: 192.0.2.253
      host-netmask: 255.255.255.0
      host-interface: eth1
    ports: [{port: "80"}, {port: "8443", internal-port: "443"}, {range: 7000-7001}]
    storage:
      - {source-dir: /dev/log, target-dir: /dev/log}
      - {source-dir-root: /srv/logs, target-dir: /etc/httpd/logs, options: rw}
"""


def test_distinct_replicas_get_names() -> None:
    clone = _only(HTTPD)

    assert isinstance(clone, Clone)
    assert (clone.name, clone.maximum, clone.maximum_per_node) == ("web", 3, 2)
    assert [each.name for each in primitives_of(clone)] == ["web-0", "web-1", "web-2"]
    hosts = "--add-host=web-0:192.0.2.253 --add-host=web-1:192.0.3.1"
    assert clone.copies[1].params == {
        "image": "registry.example/http",
        "engine": "podman",
        "ip": "192.0.3.1",
        "prefix": "24",
        "nic": "eth1",
        "publish": "192.0.3.1:80:80 192.0.3.1:8443:443 192.0.3.1:7000-7001:7000-7001",
        "volumes": "/dev/log:/dev/log /srv/logs/web-1:/etc/httpd/logs:rw,mkdir",
        "options": f"--hostname=web-1 {hosts} --add-host=web-2:192.0.3.2",
        "instance": "httpd:1",
        "agent": "heartbeat:apache",
    }


def test_diff_lists_changes_per_replica() -> None:
    before, after, alike = (
        Configuration(resources=(_only(text),))
        for text in (
            HTTPD,
            HTTPD.replace(".253", ".7"),
            HTTPD.partition("    replicas-per-host")[0],
        )
    )

    moved = [each.render() for each in diff(before, after)]
    named = {each.name: each.kind for each in diff(alike, before)}

    assert "~ resource web-0  params.ip 192.0.2.253 → 192.0.2.7" in moved
    assert (named["httpd"], named["web-2"]) == (ChangeKind.REMOVED, ChangeKind.ADDED)


def test_replica_with_address_is_leased() -> None:
    loaded = load(HTTPD, file="site.yaml", metadata={})
    assert loaded.configuration is not None

    found = lease_loss_policies(expand_bundles(loaded.configuration))

    assert {name: each.is_leased for name, each in found.items() if each} == {
        "web-0": True,
        "web-1": True,
        "web-2": True,
    }


@pytest.mark.parametrize(
    ("old", "new", "why"),
    [
        ("control-port: ", "ip-range-start: 192.0.2, control-port: ", "192.0.2"),
        ("control-port: ", "host-netmask: wide, control-port: ", "wide"),
        ("promoted-max: 3", "replicas: 201", "200"),
        ("ocf:heartbeat:", "systemd:", "systemd:galera"),
        (
            "  galera-bundle:\n",
            "  galera-bundle-2: {image: other}\n"
            "  galera-bundle:\n"
            "    storage: [{source-dir-root: /srv, target-dir: /a}]\n",
            "galera-bundle-2",
        ),
    ],
)
def test_unsupported_bundle_is_kept_with_a_reason(old: str, new: str, why: str) -> None:
    loaded = load(GALERA.replace(old, new), file="site.yaml", metadata={})
    assert loaded.configuration is not None, loaded.diagnostics

    live = expand_bundles(loaded.configuration)

    (bundle,) = (each for each in live.resources if each.name == "galera-bundle")
    assert isinstance(bundle, Bundle)
    assert why in unsupported_reason(bundle, live)


APACHE = AgentMetadata(
    name=AgentName("ocf", "heartbeat", "apache"),
    parameters=(Parameter(name="configfile"), Parameter(name="port", kind="integer")),
)


def test_inner_parameter_errors_are_only_warnings() -> None:
    text = HTTPD.replace("apache\n", "apache\n    params: {confgfile: /a, port: x}\n")

    loaded = load(text, file="site.yaml", metadata={str(APACHE.name): APACHE})

    assert loaded.configuration is not None
    found = [(each.code.name, each.severity) for each in loaded.diagnostics]
    assert sorted(found) == [
        ("BAD_PARAMETER", Severity.WARNING),
        ("UNKNOWN_PARAMETER", Severity.WARNING),
    ]


def test_duplicate_replica_address_warns() -> None:
    vip = "  vip: {agent: clusterd:VIP, params: {ip: 192.0.3.2}}\n"
    text = HTTPD.replace("resources:\n", f"resources:\n{vip}")

    loaded = load(text, file="site.yaml", metadata={"ocf:clusterd:VIP": VIP})

    (warning,) = loaded.diagnostics
    assert "and `vip` both use the IP address 192.0.3.2" in warning.message


@pytest.mark.parametrize(
    ("inside", "expected"), [("", "process"), ("kernel", "process"), ("fence", "fence")]
)
def test_bundle_declares_process_unless_its_agent_needs_more(inside, expected):
    agent = AgentMetadata(
        name=AgentName("ocf", "acme", "Db"), release=inside, operations=VIP.operations
    )
    text = (
        "resources: {db: {agent: 'ocf:acme:Db'}}\n"
        "bundles: {box: {image: registry.example/db, resource: db}}\n"
    )
    loaded = load(text, file="site.yaml", metadata={str(agent.name): agent})

    (bundle,) = loaded.configuration.resources
    assert bundle.child.declared_release == inside
    (clone,) = expand_bundles(loaded.configuration).resources
    assert {each.declared_release for each in primitives_of(clone)} == {expected}
