"""Build and cache the Debian root directory that the OpenStack hosts boot from.

The packages are installed only there, so nothing is enabled or started on the machine.
"""

import hashlib
import os
import subprocess
from pathlib import Path

from scripts.debian_root import bootstrap
from scripts.lab.host import LabError

CACHE = Path(
    os.environ.get("CLUSTERD_OPENSTACK_CACHE", "/var/cache/clusterd-openstack")
)
PACKAGES = (
    *("systemd-sysv", "dbus", "nftables", "iproute2", "procps", "curl", "rsync"),
    *("haproxy", "memcached", "mariadb-server", "galera-4", "rabbitmq-server"),
    *("keystone", "glance-api", "placement-api", "python3-pymysql", "python3-memcache"),
    *("nova-api", "nova-scheduler", "nova-conductor", "nova-compute"),
    *("neutron-server", "octavia-api", "octavia-driver-agent"),
    "nova-compute-ironic",  # The smallest hypervisor package; its driver is not used.
)


def cache_path(kind: str, inputs: str) -> Path:
    """Return the cache entry for something that is derived from `inputs`."""
    return CACHE / f"{kind}-{hashlib.sha256(inputs.encode()).hexdigest()[:12]}"


IMAGE = cache_path("image", " ".join(PACKAGES))


def build_image() -> None:
    """Install Debian 12 with all services disabled, unless it is cached."""
    if IMAGE.exists():
        return
    installed = IMAGE.with_suffix(".enabled")
    try:
        bootstrap(installed, "12", PACKAGES, "important")
    except subprocess.CalledProcessError as error:
        raise LabError(f"cannot install the OpenStack packages: {error}") from None
    disable_services(installed)
    installed.rename(IMAGE)


def disable_services(root: Path) -> None:
    """Disable every unit and init script that the packages have enabled."""
    for pattern in ("etc/systemd/system/*.wants/*", "etc/rc?.d/S*"):
        for link in root.glob(pattern):
            link.unlink()
    (root / "etc/resolv.conf").write_text("")  # The lab has no name server.
    (root / "etc/hostname").unlink(missing_ok=True)
