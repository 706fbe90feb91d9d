"""The unit of the web process under a real systemd, and the demo's login link."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.lab.systemd_host import TREE, can_boot_systemd, ctl, install, systemd_host

pytestmark = [
    pytest.mark.lab,
    pytest.mark.variation,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
]

CURL = "curl --silent --fail --noproxy '*' --max-time 30"
PYTHON = (Path(sys.prefix), Path(sys.base_prefix))
VISIBLE_PYTHON = f"[Service]\nBindReadOnlyPaths={sys.prefix} {sys.base_prefix}\n"
"""The unit has a /tmp of its own, which would hide a checkout that is there."""
TLS = f"""\
[Service]
LoadCredential=web.pem:/etc/clusterd/web.pem
ExecStart=
ExecStart={sys.prefix}/bin/clusterd-web --listen 0.0.0.0:7440 \\
    --tls-cert ${{CREDENTIALS_DIRECTORY}}/web.pem
"""


@pytest.mark.skipif(not can_boot_systemd(), reason="needs systemd")
def test_unit_runs_unprivileged_and_sees_only_its_own_socket():
    with systemd_host(PYTHON) as host:

        def shell(line):
            code, output = host.run("sh", "-c", line)
            assert code == 0, output
            return output

        # Python may be below a private directory; this changes only the overlay.
        shell(f"chmod o+x {' '.join(str(up) for e in PYTHON for up in e.parents)}")
        host.add({"clusterd-web.service.d/python.conf": VISIBLE_PYTHON})
        install(host)
        ctl(host, "user create alice")
        token = re.search(r"cdt_\w+", ctl(host, "user token alice"))[0]
        status = (
            f"{CURL} -H 'X-Auth-Token: {token}' http://localhost:7440/api/v1/status"
        )
        try:
            shell("systemctl start clusterd-web")
            host.wait_until(status)
        finally:
            sys.stdout.write(host.run("journalctl", "-u", "clusterd-web")[1])

        pid = shell("systemctl show -P MainPID clusterd-web").strip()
        process = shell(f"cat /proc/{pid}/status")
        assert not re.search(r"Uid:\s+0\s", process)
        assert re.search(r"CapBnd:\s+0+\n", process)
        visible = shell(f"cd /proc/{pid}/root && cd run/clusterd && find . ! -type d")
        assert visible.split() == ["./private/web/api.sock"]
        assert shell("stat -c '%U %a' /run/clusterd/private").split() == ["root", "700"]

        shell("systemctl restart clusterd")
        host.wait_until(status)
        assert token not in shell("journalctl")

        shell(
            "mkdir -p /etc/clusterd && cd /etc/clusterd && openssl req -x509 -nodes"
            " -newkey rsa:2048 -subj /CN=localhost -keyout web.pem -out web.pem"
        )
        # As on a real host; systemd mounts credentials from another namespace.
        shell("mount --make-shared /run")
        host.add({"clusterd-web.service.d/tls.conf": TLS})
        shell("systemctl restart clusterd-web")
        host.wait_until(
            f"{CURL} --cacert /etc/clusterd/web.pem https://localhost:7440/readyz"
        )


@pytest.mark.skipif(not shutil.which("chromium"), reason="needs Chromium")
@pytest.mark.long
def test_link_of_the_kept_demo_logs_chromium_in_by_address_and_by_name():
    playwright = pytest.importorskip(
        "playwright.sync_api", reason="run scripts/prepare all"
    )
    demo = (sys.executable, "-m", "scripts.lab.demo", "--faults", "none", "--keep")
    output = subprocess.check_output(demo, cwd=TREE, text=True)
    try:
        first = re.search(r"http://127\S+#code=\w+", output)[0]
        url = first.partition("/login")[0].replace("127.0.0.1", "localhost")
        enter = re.search(r"n1: (.*) bash", output)[1].split()
        ui = (*enter, f"{sys.prefix}/bin/clusterctl", "ui", "--url", url)
        links = [first, subprocess.check_output([*ui, "--valid-for", "1h"], text=True)]
        with playwright.sync_playwright() as driver:
            browser = driver.chromium.launch(executable_path=shutil.which("chromium"))
            for link in links:
                base, page = link.partition("/login")[0], browser.new_page()
                page.goto(link.strip())
                page.wait_for_url(f"{base}/")
                assert page.goto(f"{base}/api/v1/status").json()["node"] == "n1"
    finally:
        destroy = re.search(r"to destroy it: (.*)", output)[1]
        subprocess.run(["sh", "-c", destroy], check=True)
