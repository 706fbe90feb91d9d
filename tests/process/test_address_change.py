"""Real daemons on loopback change their addresses while they run."""

import pytest
from cryptography import x509

from clusterd.api.client import ApiError
from clusterd.daemon.identity import load_identity
from clusterd.net.certificate_files import load_credentials
from clusterd.net.tls import load_certificate
from tests.loopback import reserve_address
from tests.process.local_daemon import PORT, LocalDaemon, machines
from tests.process.remote_cluster import request

pytestmark = pytest.mark.process


def _members(node: LocalDaemon) -> dict[str, tuple[str, str]]:
    try:
        status = request(node, "status")
    except ApiError:  # It has not received the state yet.
        return {}
    found = {e["name"]: (e["address"], e["state"]) for e in status["nodes"]}
    return found if status["quorum"]["has"] else {}


def _wait_for(node: LocalDaemon, *members: LocalDaemon) -> None:
    wanted = {each.name: (each.address, "online") for each in members}
    node.wait(f"the addresses on {node.name}", lambda: _members(node) == wanted)


def _move(node: LocalDaemon) -> str:
    node.address = f"{reserve_address()}:{PORT}"
    return f"{node.name}={node.address}"


def _certified_addresses(node: LocalDaemon) -> list[str]:
    certificate = load_certificate(load_credentials(node.data / "tls").certificate)
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName)
    return names.value.get_values_for_type(x509.DNSName)[1:]


def test_running_node_moves_only_when_it_is_told_itself() -> None:
    with machines("n1", "n2") as (n1, n2):
        n1.bootstrap()
        assert n2.join(n1.token()).returncode == 0
        _wait_for(n2, n1, n2)
        change = _move(n2)

        with pytest.raises(ApiError, match="n2 still responds"):
            request(n1, "node-address", {"addresses": [change]})
        assert f"n2 now uses {n2.address}" in n2.must("node", "address", change).stdout

        _wait_for(n1, n1, n2)
        n2.wait("its certificate", lambda: _certified_addresses(n2) == [n2.address])
        identity = load_identity(n2.data / "node.json")
        assert identity is not None
        assert identity.address == n2.address


@pytest.mark.long
def test_follower_that_missed_the_move_of_all_its_peers_catches_up() -> None:
    with machines("n1", "n2", "n3") as nodes:
        n1, n2, n3 = nodes
        n1.bootstrap()
        for each in (n2, n3):
            assert each.join(n1.token()).returncode == 0
        _wait_for(n3, *nodes)
        n1.wait("three votes", lambda: n1.status()["quorum"]["expected"] == 3)
        n3.stop()
        for each in (n1, n2):
            each.must("node", "address", _move(each))

        n3.start()

        _wait_for(n3, *nodes)
