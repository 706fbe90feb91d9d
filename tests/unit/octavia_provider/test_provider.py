"""The provider driver and agent between a fake Octavia and the real web process."""

import socket
import threading
import uuid
from contextlib import closing
from dataclasses import replace
from functools import partial
from importlib.metadata import entry_points
from itertools import pairwise

import pytest
from octavia_lib.api.drivers import data_models, exceptions

from clusterd.model.user import Role, TokenScope
from clusterd.octavia_provider import agent as agent_module
from clusterd.octavia_provider.agent import READ_ATTEMPTS, REPORT_INTERVAL, Agent
from clusterd.octavia_provider.cluster import ClusterClient
from clusterd.octavia_provider.driver import Driver
from clusterd.octavia_provider.neutron import Neutron
from clusterd.octavia_provider.records import Records
from clusterd.state.command import Finalize
from clusterd.state.formats import FORMAT_3, FORMAT_4
from clusterd.state.load_balancers import api_records
from tests.agents.certificates import certificate
from tests.fakes.lbaas import Lbaas, backend_with
from tests.fakes.neutron import FakeNeutron
from tests.fakes.octavia import FakeOctavia
from tests.fakes.web_site import serve_site

SUBNET = "11111111-1111-4111-8111-111111111111"
SETTINGS = f"""\
load-balancer-api:
  neutron-subnets: {{{SUBNET}: 198.51.100.0/24}}
  member-networks: [198.51.100.64/26]
  ports: [80, 443]
"""
MEMBER = {"address": "198.51.100.100", "protocol_port": 8080}
FOREIGN, UNUSED = "198.51.100.101", "198.51.100.102"


class AcceptingDriver:
    def __getattr__(self, name):
        return lambda *_: None


class Rig:
    def __init__(self, site, directory) -> None:
        self.site, self.now = site, 0.0
        self.token = directory / "token"
        self.restore_access()
        self.client = ClusterClient([site.url], self.token, None, 60.0)
        self.neutron = FakeNeutron()
        for each in ("198.51.100.65", MEMBER["address"]):
            self.neutron.create("red", SUBNET, each)
        ports = Neutron(self.neutron.get)
        self.octavia = FakeOctavia(directory / "octavia.db", Driver(self.client, ports))
        self.records = Records(self.octavia.url)
        self.spawn = lambda job: job()
        parts = (self.client, self.records, self.octavia, ports)
        self.agent = Agent(*parts, lambda: self.now, lambda job: self.spawn(job))  # noqa: PLW0108
        self.balancer = self.add(
            "loadbalancer", vip_subnet_id=SUBNET, vip_address="198.51.100.65"
        )
        http = {"protocol": "HTTP"}
        self.pool = self.add("pool", self.balancer, lb_algorithm="ROUND_ROBIN", **http)
        self.listener = self.add(
            "listener",
            self.balancer,
            protocol_port=80,
            default_pool_id=self.pool,
            **http,
        )
        self.member = self.add("member", self.pool, **MEMBER)

    def close(self) -> None:
        self.records.close()
        self.octavia.database.close()

    def restore_access(self) -> None:
        self.token.write_text(self.site.token(scope=TokenScope.LOAD_BALANCERS) + "\n")

    def lose_access(self) -> None:
        self.token.write_text("expired")

    def run(self, rounds: int = 2) -> None:
        """Run the agent; the cluster applies a change only after its response."""
        for _ in range(rounds):
            self.now += REPORT_INTERVAL
            self.agent.run_once()

    def add(self, kind, parent="", /, **fields) -> str:
        created = self.octavia.create(kind, parent, **fields)
        self.run()
        assert self.provisioning(created) == "ACTIVE"
        return created

    def provisioning(self, identifier: str) -> str:
        return self.octavia.statuses(identifier)[0]

    @property
    def state(self):
        return self.site.backend.replicated

    @property
    def haproxy(self) -> str:
        return Lbaas(self.site.backend).haproxy(self.balancer)

    def restore(self, old) -> None:
        state = replace(old, index=self.state.index, user_tokens=self.state.user_tokens)
        self.site.on_loop(lambda: setattr(self.site.backend, "replicated", state))


@pytest.fixture
def rig(tmp_path):
    with (
        serve_site(backend_with(SETTINGS), tmp_path) as site,
        closing(Rig(site, tmp_path)) as built,
    ):
        yield built


def _container(path) -> dict:
    """Return a certificate as Octavia passes it on."""
    blocks = certificate(path, days=1).read_text().split("-----BEGIN")[1:]
    key, leaf = sorted(blocks, key=lambda each: "CERTIFICATE" in each)
    return {
        "certificate": f"-----BEGIN{leaf}".strip().encode(),
        "private_key": f"-----BEGIN{key}".encode(),
        "intermediates": [],
    }


def _https(rig, data) -> str:
    return rig.add(
        "listener",
        rig.balancer,
        protocol="TERMINATED_HTTPS",
        protocol_port=443,
        default_tls_container_ref="https://barbican.test/1",
        default_tls_container_data=data,
    )


def test_octavia_finds_both_entry_points():
    for group, expected in (
        ("octavia.api.drivers", Driver),
        ("octavia.driver_agent.provider_agents", agent_module.run),
    ):
        assert entry_points(group=group)["clusterd"].load() is expected


def test_objects_reach_haproxy_and_statuses_come_back(rig):
    rig.add("healthmonitor", rig.pool, type="TCP", delay=2, timeout=1, max_retries=1)
    for position, path in ((2, "/second"), (1, "/first")):
        policy = rig.add("l7policy", rig.listener, action="REJECT", position=position)
        rig.add("l7rule", policy, type="PATH", compare_type="EQUAL_TO", value=path)
    rig.octavia.update(rig.member, weight=7)
    rig.run()

    assert "198.51.100.100:8080" in rig.haproxy
    assert "weight 7" in rig.haproxy
    assert rig.haproxy.index("/first") < rig.haproxy.index("/second")
    for each in (rig.balancer, rig.listener, rig.pool, rig.member):
        assert rig.octavia.statuses(each) == ("ACTIVE", "ONLINE")
    before = rig.state.index
    rig.now += agent_module.RESEND_INTERVAL
    rig.run()
    assert rig.state.index == before
    assert rig.octavia.statistics[rig.listener]["bytes_in"] >= 0


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ({"address": "192.0.2.1"}, "not in an allowed network"),
        ({"address": "::ffff:192.0.2.1"}, "is an IPv4 address"),
        ({"monitor_address": "192.0.2.1"}, "not in an allowed network"),
        ({"address": "198.51.100.65"}, "belongs to a load balancer"),
        ({"subnet_id": str(uuid.UUID(int=5))}, "tenant networks are not supported"),
    ],
)
def test_driver_refuses_a_member_with_the_reason(rig, fields, reason):
    with pytest.raises(exceptions.UnsupportedOptionError, match=reason):
        rig.octavia.create("member", rig.pool, **MEMBER | {"protocol_port": 1} | fields)


def test_member_must_be_a_port_of_the_project_on_the_provider_subnet(rig):
    rig.neutron.create("blue", SUBNET, FOREIGN)
    for _ in range(3):  # The project's own networks, on several pages.
        for each in (FOREIGN, UNUSED, MEMBER["address"]):
            rig.neutron.create("red", str(uuid.uuid4()), each)
    refused = partial(
        pytest.raises, exceptions.UnsupportedOptionError, match="neither a port of"
    )

    for address in (FOREIGN, UNUSED):
        fields = {"address": address, "protocol_port": 1}
        with refused():
            rig.octavia.create("member", rig.pool, **fields)
        with refused():
            rig.octavia.update(rig.member, monitor_address=address)
        batch = [data_models.Member(member_id=str(uuid.uuid4()), **fields)]
        with refused():
            rig.octavia.driver.member_batch_update(rig.pool, batch)
    rig.add("member", rig.pool, **MEMBER | {"protocol_port": 8081})

    rig.lose_access()
    unchecked = rig.octavia.create("member", rig.pool, address=FOREIGN, protocol_port=1)
    rig.restore_access()
    rig.run()
    assert rig.provisioning(unchecked) == "ERROR"
    assert FOREIGN not in rig.haproxy


def test_member_is_suspended_while_its_project_lacks_the_port(rig, caplog):
    address = MEMBER["address"]
    rig.neutron.delete(address)
    rig.run()
    assert address not in rig.haproxy
    assert rig.octavia.statuses(rig.member) == ("ACTIVE", "ERROR")
    assert caplog.text.count("is suspended") == 1

    rig.neutron.create("blue", SUBNET, address)
    rig.octavia.update(rig.member, weight=7)
    rig.run(1)
    assert address not in rig.haproxy
    rig.run()

    rig.neutron.delete(address)
    rig.neutron.create("red", SUBNET, address)
    rig.run()
    assert address in rig.haproxy
    assert rig.octavia.statuses(rig.member) == ("ACTIVE", "NO_MONITOR")

    # It does not block the address, nor reach the load balancer that gets it.
    rig.neutron.delete(address)
    rig.run()
    rig.neutron.create("red", SUBNET, address)
    rig.octavia.create("loadbalancer", vip_subnet_id=SUBNET, vip_address=address)
    rig.run()
    assert len(rig.client.reports()) == 2
    assert address not in rig.haproxy


def test_floating_ip_is_a_member_only_while_the_project_has_it(rig):
    rig.neutron.create_floating_ip("blue", SUBNET, FOREIGN)
    rig.neutron.create_floating_ip("red", SUBNET, UNUSED)

    with pytest.raises(exceptions.UnsupportedOptionError, match="neither a port of"):
        rig.octavia.create("member", rig.pool, address=FOREIGN, protocol_port=1)
    rig.add("member", rig.pool, address=UNUSED, protocol_port=1)
    assert UNUSED in rig.haproxy

    rig.neutron.delete(UNUSED)
    rig.neutron.create_floating_ip("blue", SUBNET, UNUSED)
    rig.run()
    assert UNUSED not in rig.haproxy


def test_port_without_a_project_resumes_no_earlier_member(rig):
    rig.restore(replace(rig.state, format=FORMAT_3))
    rig.neutron.create("", SUBNET, FOREIGN)
    rig.add("member", rig.pool, address=FOREIGN, protocol_port=1)
    finalize = Finalize(format=FORMAT_4, version="0.4.0")
    rig.site.on_loop(lambda: rig.site.backend.commit(finalize))
    rig.run()
    assert FOREIGN in rig.haproxy

    rig.neutron.delete(FOREIGN)
    rig.run()
    rig.neutron.create("", SUBNET, FOREIGN)
    rig.run()

    assert FOREIGN not in rig.haproxy


def test_tenant_cannot_keep_an_address_by_breaking_its_load_balancer(rig):
    rig.neutron.create("red", SUBNET, FOREIGN)
    rig.add("healthmonitor", rig.pool, type="TCP", delay=2, timeout=1, max_retries=1)
    rig.octavia.update(rig.member, monitor_address=FOREIGN)
    rig.run()
    assert FOREIGN in rig.haproxy

    rig.octavia.is_readable = False
    rig.octavia.update(rig.member, weight=2)
    for each in ("198.51.100.65", FOREIGN):
        rig.neutron.delete(each)
    rig.neutron.create("blue", SUBNET, FOREIGN)
    rig.run(1)

    assert FOREIGN not in rig.haproxy


def test_members_keep_serving_while_neutron_is_down_or_shows_no_port(rig):
    rig.neutron.is_up = False
    with pytest.raises(exceptions.UnsupportedOptionError, match="try again later"):
        rig.octavia.create("member", rig.pool, **MEMBER | {"protocol_port": 1})
    rig.octavia.update(rig.member, weight=77)
    rig.run()
    assert "weight 77" in rig.haproxy

    rig.neutron.is_up, rig.neutron.ports = True, []
    rig.run()
    assert "weight 77" in rig.haproxy


def test_earlier_members_serve_until_their_address_changes_its_owner(rig, caplog):
    rig.restore(replace(rig.state, format=FORMAT_3))
    rig.neutron.create("blue", SUBNET, FOREIGN)
    for each in (FOREIGN, UNUSED):
        rig.add("member", rig.pool, address=each, protocol_port=1)
    assert sum(bool(each.owners) for each in rig.state.api_balancers[0].objects) == 1

    finalize = Finalize(format=FORMAT_4, version="0.4.0")
    rig.site.on_loop(lambda: rig.site.backend.commit(finalize))
    rig.run()
    assert FOREIGN in rig.haproxy
    assert UNUSED in rig.haproxy
    assert caplog.text.count("not known as a port of its project") == 2

    rig.neutron.create("green", SUBNET, UNUSED)
    rig.run()
    assert FOREIGN in rig.haproxy
    assert UNUSED not in rig.haproxy


def test_driver_refuses_what_the_cluster_does_not_offer(rig):
    refused = exceptions.UnsupportedOptionError
    create, port = rig.octavia.create, rig.octavia.driver.create_vip_port

    with pytest.raises(refused, match="UDP is not supported"):
        create("listener", rig.balancer, protocol="UDP", protocol_port=443)
    with pytest.raises(refused, match="may not use port 22"):
        create("listener", rig.balancer, protocol="TCP", protocol_port=22)
    with pytest.raises(refused, match="vip_qos_policy_id"):
        rig.octavia.update(rig.balancer, vip_qos_policy_id="gold")
    with pytest.raises(refused, match="is the address of a member"):
        create("loadbalancer", vip_subnet_id=SUBNET, vip_address=MEMBER["address"])
    with pytest.raises(refused, match="already in use"):
        create("loadbalancer", vip_subnet_id=SUBNET, vip_address="198.51.100.65")
    with pytest.raises(refused, match="tenant networks are not supported"):
        port(str(uuid.uuid4()), "red", {"vip_subnet_id": str(uuid.uuid4())})
    with pytest.raises(exceptions.NotImplementedError):  # Octavia creates the port.
        port(str(uuid.uuid4()), "red", {"vip_subnet_id": SUBNET}, [])


def test_changes_during_an_outage_converge_and_only_the_bad_one_fails(rig):
    rig.lose_access()
    bad = rig.octavia.create("member", rig.pool, address="192.0.2.1", protocol_port=22)
    rig.run()
    assert rig.provisioning(rig.balancer) == "PENDING_UPDATE"

    rig.restore_access()
    rig.run()
    assert rig.provisioning(bad) == "ERROR"
    assert rig.provisioning(rig.pool) == rig.provisioning(rig.balancer) == "ACTIVE"

    rig.add("member", rig.pool, **MEMBER | {"protocol_port": 8081})
    assert "192.0.2.1:22" not in rig.haproxy
    rig.octavia.delete(bad)
    rig.run()
    assert rig.octavia.statuses(bad) is None


def test_change_waits_for_a_token_with_the_right_role(rig, caplog):
    rig.token.write_text(rig.site.token(Role.OPERATE, user="weak"))
    rig.octavia.update(rig.member, weight=77)
    rig.run()
    assert rig.provisioning(rig.member) == "PENDING_UPDATE"
    assert "requires role `admin`" in caplog.text

    rig.restore_access()
    rig.run()
    assert "weight 77" in rig.haproxy


def test_driver_refuses_a_load_balancer_beyond_the_limit(rig, monkeypatch):
    monkeypatch.setattr(api_records, "BALANCERS_MAX", 1)

    with pytest.raises(exceptions.UnsupportedOptionError, match="quota exceeded"):
        rig.octavia.driver.create_vip_port(
            str(uuid.uuid4()), "red", {"vip_subnet_id": SUBNET}
        )


def test_refused_update_leaves_the_object_as_it_was(rig):
    before = rig.haproxy
    rig.lose_access()
    rig.octavia.update(rig.pool, lb_algorithm="RANDOM")
    rig.restore_access()
    rig.run()

    assert rig.provisioning(rig.pool) == "ERROR"
    assert rig.haproxy == before
    rig.octavia.update(rig.pool, lb_algorithm="SOURCE_IP_PORT")
    rig.run()
    assert rig.provisioning(rig.pool) == "ACTIVE"
    assert "balance hash src,concat" in rig.haproxy


def test_security_groups_of_the_virtual_ip_are_ignored(rig):
    rig.octavia.update(rig.balancer, vip_sg_ids=[str(uuid.uuid4())])
    rig.run()

    assert rig.octavia.statuses(rig.balancer) == ("ACTIVE", "ONLINE")


def test_refused_change_leaves_a_serving_load_balancer_changeable(rig):
    rig.lose_access()
    rig.octavia.update(rig.balancer, vip_qos_policy_id="gold")
    rig.restore_access()
    rig.run()
    assert rig.octavia.statuses(rig.balancer) == ("ACTIVE", "DEGRADED")

    rig.add("member", rig.pool, **MEMBER | {"protocol_port": 8081})
    rig.octavia.delete(rig.member)
    rig.run()
    assert "100:8081" in rig.haproxy
    assert "100:8080" not in rig.haproxy

    rig.octavia.update(rig.balancer, vip_qos_policy_id=None)
    rig.run()
    assert rig.octavia.statuses(rig.balancer) == ("ACTIVE", "ONLINE")


def test_load_balancer_stays_changeable_if_a_proxy_cannot_load_its_change(rig):
    rig.site.backend.proxy_errors["n2"] = "cannot bind"
    rig.octavia.update(rig.balancer, admin_state_up=False)
    rig.run()

    assert rig.client.reports()[0]["provisioning_status"] == "ERROR"
    assert rig.provisioning(rig.balancer) == "ACTIVE"


def test_refused_load_balancer_is_in_error_and_can_be_deleted(rig):
    rig.lose_access()
    refused = rig.octavia.create(
        "loadbalancer", vip_subnet_id=str(uuid.uuid4()), vip_address="10.0.0.5"
    )
    rig.restore_access()
    rig.run()
    assert rig.octavia.statuses(refused) == ("ERROR", "ERROR")

    rig.octavia.delete(refused)
    rig.run()
    assert rig.provisioning(refused) == "DELETED"


def test_change_fails_if_a_proxy_cannot_load_it(rig):
    rig.site.backend.proxy_errors["n2"] = "cannot bind"
    rig.octavia.update(rig.member, weight=2)
    rig.run()

    assert rig.provisioning(rig.member) == "ERROR"
    assert rig.provisioning(rig.balancer) == "ACTIVE"


def test_deletion_removes_the_parts_on_both_sides(rig):
    rig.octavia.delete(rig.pool)
    rig.run()
    assert rig.octavia.statuses(rig.member) is None
    assert MEMBER["address"] not in rig.haproxy

    rig.octavia.delete(rig.balancer)
    rig.run()
    assert rig.provisioning(rig.balancer) == "DELETED"
    assert rig.state.configuration.load_balancers == ()


def test_cluster_restored_from_a_backup_catches_up(rig):
    doomed = rig.add("loadbalancer", vip_subnet_id=SUBNET, vip_address="198.51.100.66")
    old = rig.state
    rig.octavia.delete(doomed)
    rig.run()
    rig.add("member", rig.pool, **MEMBER | {"protocol_port": 8081})
    new = rig.add("loadbalancer", vip_subnet_id=SUBNET, vip_address="198.51.100.66")

    rig.restore(old)
    rig.run()
    assert rig.octavia.statuses(new) == ("ACTIVE", "ERROR")  # Its address is in use.
    rig.now += agent_module.RETRY_INTERVAL
    rig.run()

    assert "198.51.100.100:8081" in rig.haproxy
    assert {each["id"] for each in rig.client.reports()} == {rig.balancer, new}


def test_load_balancer_that_octavia_does_not_know_stays(rig, caplog):
    rig.octavia.database.execute("DELETE FROM load_balancer")
    rig.run()

    assert MEMBER["address"] in rig.haproxy
    assert caplog.text.count("Octavia does not know") == 1


def test_certificates_become_secrets_until_they_are_replaced(rig, tmp_path):
    def secrets():
        return {name for name, each in rig.state.secrets.items() if each.stamp}

    listener = _https(rig, _container(tmp_path / "one.pem"))
    (first,) = secrets()
    assert first in rig.haproxy

    rig.octavia.update(listener, default_tls_container_data=_container(tmp_path / "2"))
    rig.run()
    (second,) = secrets()
    assert second != first

    mixed = _container(tmp_path / "3") | {"private_key": b"secret:" + second.encode()}
    with pytest.raises(exceptions.UnsupportedOptionError, match="no private key"):
        rig.octavia.update(listener, default_tls_container_data=mixed)
    rig.octavia.delete(rig.balancer)
    rig.run()
    assert secrets() == set()


def test_listener_can_be_deleted_although_octavia_cannot_read_it(rig, tmp_path):
    listener = _https(rig, _container(tmp_path / "one.pem"))
    rig.octavia.is_readable = False

    rig.octavia.delete(listener)
    rig.run(2 * READ_ATTEMPTS)

    assert rig.octavia.statuses(listener) is None
    assert rig.provisioning(rig.balancer) == "ACTIVE"
    assert MEMBER["address"] in rig.haproxy


def test_load_balancer_that_octavia_cannot_read_can_still_be_repaired(rig, tmp_path):
    listener = _https(rig, _container(tmp_path / "one.pem"))
    rig.octavia.is_readable = False

    rig.octavia.update(rig.balancer, name="shop")
    rig.run(2 * READ_ATTEMPTS)

    assert rig.provisioning(listener) == rig.provisioning(rig.pool) == "ERROR"
    assert rig.octavia.statuses(rig.balancer) == ("ACTIVE", "DEGRADED")


def test_load_balancer_is_online_soon_after_octavia_can_read_it_again(rig):
    rig.octavia.is_readable = False
    rig.now += agent_module.RESEND_INTERVAL
    rig.run(READ_ATTEMPTS)
    assert rig.octavia.statuses(rig.balancer) == ("ACTIVE", "DEGRADED")

    rig.octavia.is_readable = True
    rig.now += agent_module.RETRY_INTERVAL
    rig.run()

    assert rig.octavia.statuses(rig.balancer) == ("ACTIVE", "ONLINE")


@pytest.mark.variation
def test_pauses_between_failed_reads_grow_up_to_the_resend_interval(rig):
    reads = []
    rig.octavia.is_readable = False
    rig.octavia.before_read = lambda: reads.append(rig.now)
    rig.now += agent_module.RESEND_INTERVAL

    rig.run(420)

    pauses = [b - a for a, b in pairwise(reads)][READ_ATTEMPTS - 1 :: READ_ATTEMPTS]
    assert pauses[0] == agent_module.RETRY_INTERVAL
    assert all(b >= 2 * a for a, b in pairwise(pauses[:4]))
    assert pauses[-1] == max(pauses) == agent_module.RESEND_INTERVAL


def test_change_of_the_load_balancer_retries_its_failed_parts(rig):
    rig.lose_access()
    bad = rig.octavia.create("member", rig.pool, address="192.0.2.1", protocol_port=22)
    rig.restore_access()
    rig.run()
    rig.octavia.is_readable = False
    rig.octavia.update(rig.member, weight=77)
    rig.run(2 * READ_ATTEMPTS)
    rig.octavia.is_readable = True
    assert rig.provisioning(rig.member) == rig.provisioning(rig.pool) == "ERROR"

    rig.octavia.update(rig.balancer, name="shop")
    rig.run()

    assert "weight 77" in rig.haproxy
    assert {rig.provisioning(e) for e in (rig.balancer, rig.pool, rig.member)} == {
        "ACTIVE"
    }
    assert rig.provisioning(bad) == "ERROR"


def test_slow_read_delays_no_other_load_balancer(rig):
    threads, is_reading, may_answer = [], threading.Event(), threading.Event()

    def stall():
        rig.octavia.before_read = lambda: None
        is_reading.set()
        assert may_answer.wait(60)

    def first_in_thread(job):
        rig.spawn = lambda later: later()
        threads.append(threading.Thread(target=job))
        threads[0].start()
        assert is_reading.wait(60)

    rig.octavia.before_read, rig.spawn = stall, first_in_thread
    rig.octavia.update(rig.member, weight=77)
    rig.run()

    rig.add("loadbalancer", vip_subnet_id=SUBNET, vip_address="198.51.100.66")
    assert rig.provisioning(rig.member) == "PENDING_UPDATE"
    may_answer.set()
    threads[0].join()
    rig.run()
    assert rig.provisioning(rig.member) == "ACTIVE"


def test_object_that_cannot_be_translated_blocks_no_other_load_balancer(rig, caplog):
    rig.octavia.driver = AcceptingDriver()
    fields = {"protocol": "TERMINATED_HTTPS", "default_tls_container_ref": "a"}
    rig.octavia.create(
        "listener", rig.balancer, default_tls_container_data={"new": 1}, **fields
    )

    rig.add("loadbalancer", vip_subnet_id=SUBNET, vip_address="198.51.100.66")

    assert caplog.text.count("KeyError") == 1


def test_client_tries_the_next_address(rig):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        urls = [f"http://127.0.0.1:{closed.getsockname()[1]}", rig.site.url]

        reports = replace(rig.client, urls=urls).reports()

    assert [each["id"] for each in reports] == [rig.balancer]
