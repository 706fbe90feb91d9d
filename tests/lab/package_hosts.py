"""Run scripts and `apt-get` on hosts that install the Debian package."""

import contextlib
import json
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

from scripts.lab.testbed import boot_now

TIMEOUT = 240.0
FIRST_BOOT = """
rm -rf /usr/sbin/policy-rc.d /etc/apt/sources.list.d /var/lib/apt/lists/*
echo 'deb [trusted=yes] file:/lab/debian ./' >/etc/apt/sources.list
"""
INSTALL = "apt-get install --yes --no-install-recommends --allow-downgrades"


def shell(host, script):
    """Run a script that must succeed; return its stdout and stderr."""
    print(f"{boot_now():.0f} {host.name}# {script}")  # noqa: T201  # For failures.
    script = f"export DEBIAN_FRONTEND=noninteractive; exec 2>&1; {script}"
    return host.run("setsid", "--wait", "sh", "-ec", script, timeout=TIMEOUT)


def on_all(hosts, script):
    with ThreadPoolExecutor() as pool:
        return list(pool.map(lambda host: shell(host, script), hosts))


@contextlib.contextmanager
def suspended_installation(host, package):
    """Yield an `apt-get` that has replaced the agents, but not yet the SDK."""
    script = f"{INSTALL} -oDpkg::Use-Pty=0 -oDpkg::Options::=--debug=10 {package} 2>&1"
    with subprocess.Popen(
        [*host.nsenter_command(), "setsid", "--wait", "sh", "-c", script],
        env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        text=True,
    ) as apt:
        # dpkg blocks as soon as nobody reads its trace.
        assert any(re.search("deferred extract.*/clusterd/cli/", e) for e in apt.stdout)
        pending = shell(host, "find /usr/lib/clusterd -name '*.dpkg-new'")
        assert "/clusterd/ocf/" in pending
        assert "/resource.d/clusterd/" not in pending
        yield apt
        print(*(e for e in apt.stdout if not e.startswith("D000")))  # noqa: T201  # For failures.


def document(host, words):
    return json.loads(host.run("clusterctl", *words.split(), "-o", "json"))
