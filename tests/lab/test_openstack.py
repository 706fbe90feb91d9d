"""`examples/openstack` as published, with Debian's packages and real systemd.

The tests share one cloud and leave it healthy. They need a quiet machine: the cloud
alone keeps two cores busy while services start.
"""

import shutil
import signal
from collections.abc import Iterator

import pytest
import yaml

from scripts.lab.host import Host, LabError
from scripts.lab.openstack.cloud import Cloud, running_cloud
from scripts.lab.openstack.image import IMAGE
from scripts.lab.openstack.scenarios import SCENARIOS, blackout
from scripts.lab.openstack.settings import DATABASE_PASSWORD, EXAMPLE
from scripts.lab.openstack.topology import BACKEND_VIP, CONTROLLERS
from scripts.lab.power_switch import PowerSwitch

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long,
    pytest.mark.skipif(
        not IMAGE.exists() and not shutil.which("mmdebstrap"),
        reason="run scripts/openstack once to install the packages",
    ),
]

COMPUTE = "bin/nova-compute"
HOST = "OS-EXT-SRV-ATTR:host"


@pytest.fixture(scope="module")
def cloud(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cloud]:
    with running_cloud(logs=tmp_path_factory.mktemp("openstack-logs")) as running:
        running.boot_server()
        yield running


def _can_connect(host: Host, address: str, port: int) -> bool:
    command = ["timeout", "5", "bash", "-c", f": </dev/tcp/{address}/{port}"]
    return host.run(command, check=False).returncode == 0


def test_compute_nodes_boot_instances_without_database_access(cloud: Cloud) -> None:
    controller = cloud.controllers[0]
    for host in cloud.computes:
        assert (
            cloud.api.server(cloud.boot_server(f"nova:{host.name}"))[HOST] == host.name
        )

        assert _can_connect(host, BACKEND_VIP, 13672)
        assert not _can_connect(host, BACKEND_VIP, 13306)
        for address in CONTROLLERS.values():
            for port in (3306, 4567, 11211):
                assert _can_connect(controller, address, port)
                assert not _can_connect(host, address, port)
        search = ["grep", "-rlF", DATABASE_PASSWORD, "/etc", "/var/lib/clusterd"]
        assert not host.run(search, check=False).stdout
        assert not list(host.path("/etc/clusterd/secrets").glob("*"))
    with pytest.raises(LabError):
        cloud.query(controller, "SELECT 1", BACKEND_VIP)


def test_standby_of_the_writer_fails_only_open_transactions(cloud: Cloud) -> None:
    result = SCENARIOS["standby"](cloud)

    print(result.describe())  # noqa: T201
    assert result.boots > result.lost_boots
    assert not result.lost
    assert result.is_one_interruption


def test_rolling_restart_loses_nothing(cloud: Cloud) -> None:
    result = SCENARIOS["rolling-restart"](cloud)

    print(result.describe())  # noqa: T201
    assert result.boots
    assert not result.errors


@pytest.mark.parametrize("name", ["cut-vip", "cut-writer", "cut-other", "cut-compute"])
def test_power_cut_needs_at_most_one_retry_and_boots_work_again(
    cloud: Cloud, name: str
) -> None:
    result = SCENARIOS[name](cloud)

    print(result.describe())  # noqa: T201
    assert not result.lost
    assert result.boots_work is not None
    assert result.boots_work <= 30
    assert len({cloud.query(e, "SELECT @@hostname") for e in cloud.controllers}) == 1


@pytest.fixture
def power_switch(cloud: Cloud) -> Iterator[PowerSwitch]:
    """Add a fence device for the compute nodes, and turn evacuation on."""
    switch = PowerSwitch(cloud)
    document = yaml.safe_load((EXAMPLE / "cloud.yaml").read_text())
    names = [each.name for each in cloud.computes]
    document["cluster"]["properties"]["fencing-action"] = "off"
    document["nodes"] |= {name: {"kind": "remote"} for name in names}
    document["resources"]["power"] = switch.device("mains", names)
    document["tags"]["control"].append("power")
    recovery = document["resources"]["nova-recovery"]["params"]
    recovery |= {"evacuate": True, "fence_delay": "30s"}
    file = cloud.lab.directory / "with-evacuation.yaml"
    file.write_text(yaml.safe_dump(document, sort_keys=False))
    try:
        cloud.apply(file)
        yield switch
        cloud.apply(EXAMPLE / "cloud.yaml")
    finally:
        switch.stop()


def test_isolated_compute_node_is_evacuated_only_after_fencing(
    cloud: Cloud, power_switch: PowerSwitch
) -> None:
    victim, survivor = cloud.computes
    cloud.delete_servers()
    servers = [cloud.boot_server(f"nova:{victim.name}") for _ in range(2)]

    def service() -> tuple[str, bool]:
        found = cloud.api.compute_services()[victim.name]
        return found["status"], found["forced_down"]

    def are_active_on(host: Host) -> bool:
        found = map(cloud.api.server, servers)
        return all((e[HOST], e["status"]) == (host.name, "ACTIVE") for e in found)

    power_switch.broken.add("mains")
    victim.black_hole()
    cloud.eventually("disabled", lambda: service()[0] == "disabled")
    cloud.eventually(
        "a failed fencing", lambda: "fencing-failed" in str(cloud.history(0))
    )
    assert are_active_on(victim)
    assert service() == ("disabled", False)

    power_switch.broken.clear()
    holder = cloud.holder(cloud.status(), "nova-recovery")
    other = next(each for each in cloud.controllers if each is not holder)
    cloud.ctl(other, "move", "nova-recovery", other.name, "--yes")
    cloud.eventually("the evacuation", lambda: are_active_on(survivor))
    assert not victim.is_up
    migrations = cloud.api.nova("GET", "/os-migrations")["migrations"]
    assert sorted(each["instance_uuid"] for each in migrations) == sorted(servers)

    cloud.power_on(victim)
    cloud.await_recovery()
    cloud.eventually("enabled", lambda: service() == ("enabled", False))
    cloud.boot_server(f"nova:{victim.name}")


@pytest.mark.parametrize("attempt", range(3))
def test_instance_boots_after_all_controllers_lost_power(
    cloud: Cloud, attempt: int
) -> None:
    before = cloud.boot_server()
    untouched, crashed = cloud.computes
    worker = untouched.pids(COMPUTE)

    def crash_a_worker() -> None:
        old = crashed.pids(COMPUTE)
        crashed.send_signal(signal.SIGKILL, COMPUTE)
        cloud.eventually("a restart", lambda: set(crashed.pids(COMPUTE)) - set(old), 60)
        status = cloud.status_of(crashed)
        assert status["last_known"]
        assert "no quorum" in status["problems"][0]["text"]

    seconds = blackout(cloud, crash_a_worker)

    print(f"blackout {attempt + 1}: {seconds:.0f} s")  # noqa: T201
    assert cloud.api.server(before)["status"] == "ACTIVE"
    assert untouched.pids(COMPUTE) == worker
