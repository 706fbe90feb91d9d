"""The `clusterd-web` program: its refusals, TLS, and fuzzing of its REST API."""

import re
import ssl
import subprocess
import sys
from pathlib import Path

import httpx
import pytest

from clusterd.model.user import Role
from tests.fakes.backend import FakeBackend
from tests.fakes.web_site import serve_site
from tests.process.venvs import new_venv

pytestmark = pytest.mark.process

ROOT = Path(__file__).parents[2]
PROGRAM = (sys.executable, "-m", "clusterd.web")


def _run(*command, cwd=ROOT):
    return subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False)


def test_missing_extra_is_reported_with_the_command_that_installs_it():
    done = _run(sys.executable, "-S", "-m", "clusterd.web")  # Without site-packages.

    assert done.returncode == 78
    assert "pip install 'clusterd[web]'" in done.stderr


def test_address_other_than_loopback_requires_tls(tmp_path):
    done = _run(*PROGRAM, "--listen", "192.0.2.1:7440", "--socket", tmp_path / "none")

    assert done.returncode == 78
    assert "requires TLS" in done.stderr


def test_https_serves_a_secure_cookie(tmp_path):
    pem = tmp_path / "web.pem"
    _run(
        *("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=t"),
        *("-addext", "subjectAltName=IP:127.0.0.1", "-keyout", pem, "-out", pem),
    ).check_returncode()
    with serve_site(FakeBackend.with_nodes("n1"), tmp_path) as site:
        options = ("--listen", "127.0.0.1:0", "--socket", site.socket, "--tls-cert")
        assert _run(*PROGRAM, *options, tmp_path / "none").returncode == 78
        command = (*PROGRAM, *options, pem)
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process:
            try:
                url = process.stderr.readline().split()[-1]
                response = httpx.post(
                    f"{url}/login",
                    data={"token": site.token()},
                    headers={"Origin": url},
                    verify=ssl.create_default_context(cafile=pem),
                    timeout=60,
                    trust_env=False,
                )
            finally:
                process.terminate()

    assert re.fullmatch(r"__Host-.*; Secure", response.headers["Set-Cookie"])


@pytest.mark.long
def test_schemathesis_finds_no_server_error(tmp_path):
    tools = new_venv(tmp_path / "tools", "schemathesis>=4")
    checks = (
        "not_a_server_error,status_code_conformance,content_type_conformance,"
        "response_schema_conformance,ignored_auth"
    )
    # With real names, requests get past the lookup of the node or resource.
    (tmp_path / "schemathesis.toml").write_text(
        # The load-balancer API refuses an unsupported attribute with 501.
        "[checks.not_a_server_error]\n"
        'expected-statuses = ["2xx", "3xx", "4xx", "501"]\n'
        '[dictionaries.nodes]\nvalues = ["n1", "n2", "n3"]\n'
        '[dictionaries.resources]\nvalues = ["vip", "haproxy", "haproxy-clone"]\n'
        "[parameters]\n"
        + "".join(
            f'"{name}" = {{ dictionary = "{values}", probability = 0.8 }}\n'
            for values, names in (
                ("resources", "query.resource body.resource"),
                ("nodes", "query.node query.why_not body.node body.nodes[*]"),
                ("nodes", "body.node_fail[*] body.node_up[*] body.node_drain[*]"),
            )
            for name in names.split()
        )
    )
    with serve_site(FakeBackend.with_nodes("n1", "n2", "n3"), tmp_path) as site:
        done = _run(
            *(tools / "schemathesis", "run"),
            *(f"{site.url}/api/v1/openapi.json", "--checks", checks),
            *("--header", f"Authorization: Bearer {site.token(Role.ADMIN)}"),
            *("--exclude-path", "/api/v1/events/stream"),  # It never ends.
            *("--max-examples", "100", "--seed", "1", "--no-color"),
            *("--suppress-health-check", "all", "--request-timeout", "60"),
            cwd=tmp_path,
        )

    sys.stdout.write(done.stdout)
    assert done.returncode == 0, done.stderr
    assert any(
        each.fields["outcome"] == "done" for each in site.audit if "move" in each.text
    )
