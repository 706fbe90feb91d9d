"""A real daemon reports a certificate that a resource needs, and its renewal."""

import pytest

from tests.agents.certificates import certificate
from tests.process.local_daemon import machines

pytestmark = [pytest.mark.process, pytest.mark.variation]

CONFIGURATION = """\
cluster: {{name: demo}}
resources:
  api:
    agent: clusterd:ApiService
    params: {{command: sleep 1000007, url: "https://127.0.0.1:1/", ca_file: {file}}}
    operations: {{start: {{timeout: 2s}}}}
"""


def test_expired_file_is_an_error_until_it_is_replaced(tmp_path):
    file = certificate(tmp_path / "ca.pem", days=-0.5)
    with machines("n1") as (node,):

        def reported():
            problems = node.status()["problems"]
            return [e["text"] for e in problems if e["kind"] == "certificate"]

        node.bootstrap()
        node.apply(CONFIGURATION.format(file=file))
        node.wait("the error", reported)
        assert reported() == [f"the CA certificate {file} of api has expired"]
        assert "clusterd-expiry" not in node.must("history", "-o", "json").stdout

        certificate(file, days=30)
        node.wait("the renewal", lambda: not reported())
