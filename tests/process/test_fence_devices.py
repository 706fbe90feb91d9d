"""The steps of a reboot, by the metadata of real agents; and a slow device.

The real agents are asked only for their metadata. All other calls go to stand-ins.
"""

import functools
import subprocess
from pathlib import Path

import pytest

from clusterd.agent_calls.fence import adapt_metadata
from clusterd.agent_calls.metadata import parse_metadata
from clusterd.fencing.parameters import read_device
from clusterd.fencing.traits import traits_of
from clusterd.fencing.views import preview_target
from clusterd.model.agent import AgentName
from clusterd.model.fencing import FenceAction
from scripts.lab.waiting import wait_until
from tests.process.local_daemon import machines
from tests.unit.fencing.site import Site, level, node, switch

pytestmark = [
    pytest.mark.process,
    pytest.mark.skipif(
        not Path("/usr/sbin/fence_gce").exists(),
        reason="needs the package fence-agents",
    ),
]

SPLIT = ["a off", "a status", "a on"]
SLOW_AGENT = """#!/bin/sh
cd {directory}
action=$(sed -n 's/^action=//p')
[ $action = metadata ] && exec cat metadata
sleep 11
[ $action = monitor ] || echo $action >>calls
if [ $action = status ] && grep -q off calls; then exit 2; fi
"""
SLOW_DEVICE = """
resources:
  pdu:
    agent: fence:fence_slow
    params: {ip: none, username: none, pcmk_host_list: n1 n2 n3, pcmk_status_timeout: 5}
"""


@functools.cache
def metadata_of(agent):
    return subprocess.check_output([f"/usr/sbin/{agent}", "-o", "metadata"], text=True)


def device(agent, params, edit=str):
    metadata = parse_metadata(edit(metadata_of(agent)), AgentName("fence", "", agent))
    params = {"pcmk_host_list": "node1", **params}
    return read_device("a", agent, params, traits_of(adapt_metadata(metadata)))


def reboot(*devices):
    """Return the calls that fence a node, and those that then switch it on."""
    names = [each.name for each in devices]
    site = Site(devices, (level(1, *names),))
    site.submit()
    site.run()
    assert site.succeeded()
    chain = preview_target(site.fencer.registry, node(1), FenceAction.REBOOT).chain
    after = [f"{each.step.device.name} on" for each in chain.power_on_steps(names)]
    return site.call_names() + after


@pytest.mark.parallel
@pytest.mark.parametrize(
    ("agent", "params", "calls"),
    [
        ("fence_gce", {}, ["a reboot"]),
        ("fence_gce", {"method": "onoff"}, SPLIT),
        ("fence_gce", {"pcmk_reboot_action": "off"}, ["a off", "a status"]),
        ("fence_azure_arm", {}, SPLIT),
        ("fence_azure_arm", {"network_fencing": "false"}, SPLIT),
        ("fence_azure_arm", {"network_fencing": "true"}, ["a reboot"]),
        ("fence_azure_arm", {"network-fencing": "on"}, ["a reboot"]),
        ("fence_ipmilan", {"method": "cycle"}, SPLIT),
    ],
)
def test_reboot_is_split_only_where_it_means_off_and_on(agent, params, calls):
    assert reboot(device(agent, params)) == calls


@pytest.mark.parallel
def test_bmc_is_verified_even_if_its_agent_cycles_by_default():
    def edit(text):
        assert 'default="onoff"' in text
        return text.replace('default="onoff"', 'default="cycle"')

    assert reboot(device("fence_ipmilan", {}, edit)) == SPLIT


@pytest.mark.parallel
def test_network_stays_blocked_in_a_level_with_two_devices():
    calls = reboot(device("fence_azure_arm", {"network_fencing": "1"}), switch("b"))

    assert calls == ["a off", "a status", "b off", "b status", "b on"]


@pytest.mark.variation
def test_slow_device_is_reported_and_still_reboots_a_node(tmp_path):
    (tmp_path / "metadata").write_text(metadata_of("fence_vmware_rest"))
    (calls := tmp_path / "calls").touch()
    with machines("n1", "n2", "n3") as (first, second, third):
        for each in (first, second, third):
            (agent := each.agents / "fence/fence_slow").parent.mkdir()
            agent.write_text(SLOW_AGENT.format(directory=tmp_path))
            agent.chmod(0o755)
        first.must("cluster", "init", "--name=n1", f"--address={first.address}")
        for each in (second, third):
            assert each.join(first.token()).returncode == 0
            first.must("wait", each.name, "--for=online")
        applied = first.apply(SLOW_DEVICE)
        assert applied.returncode == 0, applied.stderr
        first.wait(
            "the report",
            lambda: (
                "fence-device-slow" in [e["kind"] for e in first.status()["problems"]]
            ),
        )

        third.end()
        first.must("node", "fence", "n3", "--yes", "--no-wait")

        wait_until("`on`", lambda: "on" in calls.read_text().split(), timeout=120)
        assert calls.read_text().split() == ["off", "status", "on"]
