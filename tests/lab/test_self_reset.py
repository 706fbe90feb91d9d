"""A host that cannot stop a resource resets itself, with the package's defaults.

The resource is a flag in /run, which only its stop or a boot removes. A service that
clusterd does not know logs the host's name for as long as the flag exists.
"""

import json

import pytest

from scripts.lab.rack import NETWORK, STOP_WITHOUT_DRAIN
from tests.lab.debian import can_install_packages, clusterd_package
from tests.lab.howto.page import shell
from tests.lab.self_reset_site import (
    AGENT,
    OWN_AGENT,
    packaged_site,
)

pytestmark = [
    pytest.mark.lab,
    pytest.mark.variation,
    pytest.mark.skipif(not can_install_packages(), reason="needs systemd and apt"),
]

UNIT = {"agent": "systemd:announce"}
COMMANDS = {"start_command": f"{AGENT} start", "stop_command": f"{AGENT} stop"}
SCRIPT = {"agent": "clusterd:Script", "params": COMMANDS}
RESTART_PAST_THE_LEASE = """\
mkdir -p /run/systemd/system/clusterd.service.d
cd /run/systemd/system/clusterd.service.d
printf '[Service]\\nExecStartPre=/bin/sleep 4\\n' >slow.conf
systemctl daemon-reload; systemctl restart clusterd
rm slow.conf; systemctl daemon-reload
"""


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    return clusterd_package(tmp_path_factory.mktemp("package"))


class TestThreeVoters:
    @pytest.fixture(scope="class")
    @classmethod
    def site(cls, package, tmp_path_factory):
        with packaged_site(tmp_path_factory.mktemp("three"), package, 3) as made:
            yield made

    @pytest.mark.in_gate
    @pytest.mark.parametrize(
        ("resource", "fault"),
        [(OWN_AGENT, "fails"), pytest.param(SCRIPT, "hangs", marks=pytest.mark.long)],
    )
    def test_isolated_host_resets_before_the_successor_starts(
        self, site, resource, fault
    ):
        assert "the node resets itself" in site.deploy(resource)
        shell(site.holder, f"touch /run/stop-{fault}")

        site.holder.cut_off()

        site.check_reset_before_failover()

    @pytest.mark.parametrize(
        "command",
        [
            "systemctl mask --now clusterd",
            pytest.param(
                "systemctl mask clusterd; systemctl kill --kill-who=main -s9 clusterd",
                marks=pytest.mark.long,
            ),
        ],
        ids=["stopped", "crashed"],
    )
    def test_masked_service_stops_the_resource_before_the_successor_starts(
        self, site, command
    ):
        """A masked unit has no drain, and all its processes get SIGTERM."""
        site.deploy(OWN_AGENT)

        shell(site.holder, command)

        site.wait("the failover", lambda: len(site.workers()) > 1)
        assert not site.holder.path("/run/announced").exists()
        assert (len(site.workers()), site.holder.resets) == (2, [])
        shell(site.holder, "systemctl unmask clusterd; systemctl start clusterd")

    def test_service_that_is_killed_during_its_drain_leaves_the_guard(self, site):
        site.deploy(OWN_AGENT)
        shell(site.holder, "touch /run/stop-hangs; systemctl stop --no-block clusterd")
        site.wait("the stop", lambda: site.lines("stops"))

        shell(site.holder, "systemctl kill -s KILL clusterd")

        site.check_reset_before_failover()
        history = " ".join(shell(site.first, "clusterctl history").split())
        assert "its daemon ended before its resources had stopped" in history
        assert "lease lost" in shell(site.holder, "journalctl -u clusterd-guard")

    def test_node_in_maintenance_keeps_its_unit_in_a_restart_but_not_in_a_stop(
        self, site
    ):
        """The stop of the service ends only after the guard's slow stop of the unit."""
        site.deploy(UNIT)
        where = f"--node {site.holder.name}"
        shell(site.first, f"clusterctl maintenance on {where} --wait")

        shell(site.holder, RESTART_PAST_THE_LEASE)

        site.wait("its return", lambda: site.protection() == ["evidence"])
        assert (site.lines("stops"), site.workers()) == ([], [site.holder.name])

        shell(site.holder, "systemctl stop clusterd")

        assert not site.holder.path("/run/announced").exists()
        shell(site.holder, "systemctl start clusterd")
        shell(site.first, f"clusterctl maintenance off {where}")
        assert site.holder.resets == []

    @pytest.mark.long
    def test_stop_of_the_service_does_not_return_before_a_reset(self, site):
        site.deploy(OWN_AGENT)
        where = f"--node {site.holder.name}"
        shell(site.first, f"clusterctl maintenance on {where} --wait")
        stop = "systemctl stop clusterd; echo $? >/lab/returned"

        shell(site.holder, f"touch /run/stop-fails; systemd-run sh -c '{stop}'")

        site.check_reset_before_failover()
        shell(site.first, f"clusterctl maintenance off {where}")
        assert site.lines("returned") != ["0"]  # The end of a lab host can give 1.

    @pytest.mark.long
    @pytest.mark.parametrize("fault", ["fails", "hangs"])
    def test_host_that_returns_in_time_is_awaited_and_not_reset(self, site, fault):
        site.deploy(OWN_AGENT)
        shell(site.holder, f"touch /run/stop-{fault}")

        site.holder.cut_off()
        site.wait("the stop", lambda: site.lines("stops"))
        site.holder.reconnect()

        site.check_waiting_without_reset()

    @pytest.mark.long
    def test_maintenance_causes_no_reset(self, site):
        site.deploy(OWN_AGENT)
        shell(site.holder, "touch /run/stop-fails; clusterctl maintenance on --wait")

        site.holder.cut_off()

        site.check_waiting_without_reset()
        site.holder.reconnect()
        site.await_holder()
        shell(site.first, "clusterctl maintenance off --wait")

    @pytest.mark.long
    @pytest.mark.parametrize("is_hook", [False, True])
    def test_no_reset_with_the_property_off_or_for_a_lenient_hook(self, site, is_hook):
        if is_hook:
            hook = {**SCRIPT, "params": {**COMMANDS, "ignore_errors": True}}
            assert "resets itself" not in site.deploy(hook)
        else:
            assert "can run twice" in site.deploy(OWN_AGENT, **{"self-reset": False})
        shell(site.holder, "touch /run/stop-hangs")

        site.holder.cut_off()

        site.wait("two holders", lambda: len(site.workers()) > 50)
        assert site.holder.resets == []
        shell(site.holder, "rm /run/stop-hangs /run/announced")
        site.holder.reconnect()

    @pytest.mark.long
    def test_owned_address_is_removed_without_a_reset(self, site):
        address = f"{NETWORK}.70"
        site.deploy({**OWN_AGENT, "params": {"ip": address}})
        shell(site.holder, "touch /run/stop-fails")

        site.holder.cut_off()

        site.wait("the failover", lambda: len(site.workers()) > 50)
        assert address not in site.holder.run("ip", "address")
        assert site.holder.resets == []


@pytest.mark.long
def test_one_of_two_nodes_resets_only_after_giving_up_its_vote(package, tmp_path):
    with packaged_site(tmp_path, package, 2) as site:
        site.deploy(OWN_AGENT)
        shell(site.holder, "touch /run/stop-fails")
        site.signal_daemon("STOP")
        site.check_waiting_without_reset()
        assert len(site.lines("stops")) > 2
        site.signal_daemon("CONT")
        site.check_waiting_without_reset()

        site.deploy(OWN_AGENT)
        shell(site.holder, f"touch /run/stop-fails; {STOP_WITHOUT_DRAIN}")
        site.holder.cut_off()

        site.check_reset_before_failover()


@pytest.mark.long
def test_guard_outlives_the_stop_timeout_of_a_masked_service(package, tmp_path):
    """At that timeout, systemd kills what is left in the service."""
    with packaged_site(tmp_path, package, 2) as site:
        site.deploy(OWN_AGENT)
        shell(
            site.holder,
            "echo DefaultTimeoutStopSec=2s >>/etc/systemd/system.conf\n"
            "touch /run/stop-hangs; systemctl mask --now clusterd",
        )

        site.wait("the failover", lambda: len(site.workers()) > 1)
        site.wait("the reset", lambda: site.holder.resets or len(site.workers()) > 2)
        assert (len(site.workers()), site.holder.resets) == (2, ["reboot"])
        status = json.loads(shell(site.first, "clusterctl status -o json || true"))
        (down,) = (each for each in status["problems"] if each["kind"] == "node-down")
        assert (down["severity"], down.get("planned")) == ("error", None)


@pytest.mark.long
def test_remote_member_resets_only_if_the_voters_do_not_wait(package, tmp_path):
    with packaged_site(tmp_path, package, 1, remotes=1) as site:
        site.deploy(OWN_AGENT)
        shell(site.holder, "touch /run/stop-fails")
        site.signal_daemon("STOP")
        site.wait("the stop", lambda: site.lines("stops"))
        site.signal_daemon("CONT")
        site.check_waiting_without_reset()

        site.deploy(OWN_AGENT)
        shell(site.holder, "touch /run/stop-fails")
        site.holder.cut_off()

        site.check_reset_before_failover()


@pytest.mark.long
def test_drain_of_a_remote_member_does_not_wait_for_a_failed_stop(package, tmp_path):
    with packaged_site(tmp_path, package, 1, remotes=1) as site:
        site.deploy(OWN_AGENT)

        shell(site.holder, "touch /run/stop-fails; timeout 100 systemctl stop clusterd")

        journal = shell(site.holder, "journalctl --sync; journalctl -u clusterd")
        assert "the drain is incomplete: the stop of announce failed" in journal
        site.check_waiting_without_reset()
