"""Give each lab host its own container store with one small image."""

from pathlib import Path

import pytest

from tests.agents.image import IMAGE, find_runtime, make_archive, podman

STORE = """\
mkdir -p /srv/containers /var/lib/containers
mount --bind /srv/containers /var/lib/containers
cp -r /etc/containers /run/settings
mount --bind /run/settings /etc/containers
printf '[engine]\\nruntime="RUNTIME"\\n' >/etc/containers/containers.conf
podman import ARCHIVE IMAGE
"""


def store_setup_script(directory: Path) -> str:
    """Return a script that creates a host's container store and imports the image.

    The image archive is written to `directory`. Skips the test if podman cannot run
    containers here.
    """
    archive = make_archive(directory)
    if archive is None:
        pytest.skip("podman or busybox is not installed")
    podman("import", str(archive), IMAGE)
    runtime = find_runtime()
    podman("rmi", "--force", IMAGE)
    if runtime is None:
        pytest.skip("podman cannot run containers here")
    filled = STORE.replace("RUNTIME", runtime).replace("ARCHIVE", str(archive))
    return filled.replace("IMAGE", IMAGE)
