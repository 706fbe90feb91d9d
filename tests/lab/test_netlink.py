"""Netlink requests against a real kernel, verified with `ip` and `nft`."""

import json
import os
import subprocess
import time
from collections.abc import Iterator

import pytest

from clusterd.guard.host_network import HostNetwork
from clusterd.netlink.addresses import Address, AddressManager
from clusterd.netlink.messages import NetlinkError
from clusterd.netlink.nftables import LeaseFilter
from clusterd.netlink.route import MARK
from tests.lab.two_hosts import NIC, TwoHosts, inside

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root for namespaces"),
]

VIP = Address(ip="10.77.0.9", prefix=24, nic=NIC, label=f"{NIC}:vip")
VIP6 = Address(ip="fd77::9", prefix=64, nic=NIC)


@pytest.fixture
def hosts() -> Iterator[TwoHosts]:
    """Enter the server's namespace for one test."""
    with TwoHosts() as hosts, inside(hosts.server):
        yield hosts


@pytest.fixture
def addresses(hosts: TwoHosts) -> Iterator[AddressManager]:
    """Return the addresses of that namespace."""
    del hosts
    addresses = AddressManager()
    yield addresses
    addresses.close()


def _shown(what: str) -> str:
    command = ["nft", "-j", "list", "set", *what.split()]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


@pytest.mark.parametrize("address", [VIP, VIP6])
def test_address_has_its_lifetime_and_mark_and_can_be_renewed(
    addresses: AddressManager, address: Address
) -> None:
    addresses.put(address, valid=5)
    addresses.put(address, valid=50)

    found = [each for each in addresses.all() if each.address == address]

    assert len(found) == 1
    assert found[0].valid in {49, 50}
    assert found[0].mark == MARK


def test_delete_returns_whether_the_address_existed(addresses: AddressManager) -> None:
    addresses.put(VIP, valid=50)

    assert addresses.delete(VIP)
    assert not addresses.delete(VIP)
    assert not addresses.delete(Address(ip=VIP.ip, prefix=24, nic="none0"))


def test_error_includes_the_kernels_explanation(addresses: AddressManager) -> None:
    with pytest.raises(NetlinkError, match="Invalid prefix length"):
        addresses.put(Address(ip=VIP.ip, prefix=77, nic=NIC), valid=5)


def test_removal_event_identifies_the_requester(addresses, tmp_path):
    events = HostNetwork(tmp_path / "guard.sock")
    addresses.put(VIP, valid=50)
    addresses.put(VIP6, valid=50)

    addresses.delete(VIP)
    command = ["ip", "address", "del", "fd77::9/64", "dev", NIC]
    subprocess.run(command, check=True)
    removals = events.removals()

    events.close()
    assert removals is not None
    assert [each.ip for each in removals] == [VIP.ip, VIP6.ip]
    assert removals[0].port == addresses.port != removals[1].port


@pytest.mark.usefixtures("hosts")
def test_filter_elements_are_added_with_a_timeout_and_removed() -> None:
    lease_filter = LeaseFilter()
    lease_filter.install([], 0.0)

    admitted = lease_filter.admit([VIP.ip, VIP6.ip], 30.0)
    shown = [_shown(f"{family} clusterd leased") for family in ("ip", "arp", "ip6")]
    lease_filter.withdraw([VIP.ip, VIP6.ip])

    left = _shown("ip clusterd leased") + _shown("ip clusterd guarded")
    lease_filter.close()
    assert admitted
    assert VIP.ip in shown[0]
    assert VIP.ip in shown[1]
    assert VIP6.ip in shown[2]
    assert (
        json.loads(shown[0])["nftables"][1]["set"]["elem"][0]["elem"]["timeout"] == 30
    )
    assert VIP.ip not in left


@pytest.mark.usefixtures("hosts")
def test_filter_probe_leaves_no_table() -> None:
    lease_filter = LeaseFilter()

    lease_filter.probe()

    lease_filter.close()
    command = ["nft", "list", "tables"]
    assert subprocess.run(command, check=True, capture_output=True).stdout == b""


@pytest.mark.usefixtures("hosts")
def test_admit_reports_missing_tables() -> None:
    lease_filter = LeaseFilter()

    admitted = lease_filter.admit([VIP.ip], 3.0)

    lease_filter.withdraw([VIP.ip])
    lease_filter.close()
    assert not admitted


@pytest.mark.usefixtures("hosts")
def test_expired_element_can_be_renewed() -> None:
    lease_filter = LeaseFilter()
    lease_filter.install([VIP.ip], 0.02)
    time.sleep(0.1)  # The kernel's clock: nothing to wait on.

    assert lease_filter.admit([VIP.ip], 30.0)

    assert VIP.ip in _shown("ip clusterd leased")
    lease_filter.close()
