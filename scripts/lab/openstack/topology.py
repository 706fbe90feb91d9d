"""The hosts of `examples/openstack`, with its names and addresses."""

import contextlib
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

from scripts.lab.host import Host
from scripts.lab.openstack.host import ImageHost
from scripts.lab.openstack.image import IMAGE
from scripts.lab.topology import Lab

VIP = "192.0.2.10"
BACKEND_VIP = "192.0.2.11"
CONTROLLERS = {f"control{n}": f"192.0.2.{n}" for n in (1, 2, 3)}
COMPUTES = {f"compute{n}": f"192.0.2.2{n}" for n in (1, 2)}
ADDRESSES = CONTROLLERS | COMPUTES
PROVIDER_NETWORK = "198.51.100"
"""The second link, which the controllers and the client have."""
IMAGE_STORE = Path("/var/lib/glance/images")
"""One directory for all controllers, as a shared file system would provide."""


class CloudLab(Lab):
    """The first `nodes` of the controllers and compute nodes, and a client."""

    @property
    def hosts(self) -> list[ImageHost]:
        """The controllers, then the compute nodes."""
        return [each for each in self.nodes if isinstance(each, ImageHost)]

    def _host(self, name: str, number: int) -> Host:
        assert self._switch is not None
        switch, second = self._switch.pid, f"{PROVIDER_NETWORK}.{number}"
        if number > len(ADDRESSES):
            disk = self.directory / name
            return Host(
                name, "192.0.2.100", disk, switch, number, second_address=second
            )
        name, address = list(ADDRESSES.items())[number - 1]
        mounts = {self.directory: self.directory}
        if name in CONTROLLERS:
            mounts[IMAGE_STORE] = self.directory / "images"
            mounts[IMAGE_STORE].mkdir(exist_ok=True)
        return ImageHost(
            *(name, address, self.directory / name, switch, number),
            second_address=second if name in CONTROLLERS else "",
            image=IMAGE,
            mounts=mounts,
        )


@contextlib.contextmanager
def cloud_lab(nodes: int = len(ADDRESSES)) -> Iterator[CloudLab]:
    """Yield hosts on which only systemd runs, and destroy them on exit."""
    directory = Path(tempfile.mkdtemp(prefix="clusterd-lab-"))
    built = CloudLab(directory, nodes, has_two_links=False)
    try:
        built.start()
        for host in built.hosts:
            host.await_boot()
        yield built
    finally:
        built.destroy()
        shutil.rmtree(directory, ignore_errors=True)
