"""Neutron's lists of ports and floating IPs, with their filters and pagination.

`python neutron.py PORT FILE` serves the ports in a JSON file over HTTP, and the token
and catalog of Keystone that a client needs for that.
"""

import json
import sys
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

PAGE = 2
"""`pagination_max_limit`"""


class FakeNeutron:
    def __init__(self, ports=()) -> None:
        self.ports = list(ports)
        self.floating_ips = []
        self.is_up = True

    def create(self, project: str, subnet: str, address: str) -> None:
        fixed = [{"subnet_id": subnet, "ip_address": address}]
        assert all(each["fixed_ips"] != fixed for each in self.ports), "it is in use"
        port = {"id": str(uuid.uuid4()), "project_id": project, "fixed_ips": fixed}
        self.ports.append(port | {"device_owner": "", "device_id": ""})

    def create_floating_ip(self, project: str, subnet: str, address: str) -> None:
        self.create("", subnet, address)
        self.floating_ips.append({"id": str(uuid.uuid4()), "project_id": project})
        self.ports[-1]["device_owner"] = "network:floatingip"
        self.ports[-1]["device_id"] = self.floating_ips[-1]["id"]

    def delete(self, address: str) -> None:
        self.ports = [
            e for e in self.ports if e["fixed_ips"][0]["ip_address"] != address
        ]

    def get(self, path: str):
        if not self.is_up:
            raise ConnectionRefusedError
        parts = urlsplit(path)
        query, name = parse_qs(parts.query), parts.path.removeprefix("/v2.0/")
        if name == "floatingips":
            matching = [each for each in self.floating_ips if each["id"] in query["id"]]
        else:
            assert name == "ports"
            matching = [
                e
                for e in self.ports
                if f"ip_address={e['fixed_ips'][0]['ip_address']}" in query["fixed_ips"]
            ]
        found = [
            {key: each[key] for key in query["fields"]}
            for each in sorted(matching, key=lambda each: each["id"])
            if each["id"] > query.get("marker", [""])[0]
        ]
        links = [{"rel": "next"}] if len(found) >= PAGE else []
        return {name: found[:PAGE], f"{name}_links": links}


class _Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        endpoint = {"interface": "public", "url": f"http://{self.headers['Host']}/"}
        catalog = [{"type": "network", "endpoints": [endpoint]}]
        token = {"expires_at": "2999-01-01T00:00:00Z", "methods": ["password"]}
        self._respond({"token": token | {"catalog": catalog}})

    def do_GET(self):
        assert self.headers["X-Auth-Token"] == "token"
        neutron = FakeNeutron(json.loads(Path(sys.argv[2]).read_text()))
        self._respond(neutron.get(self.path))

    def _respond(self, document) -> None:
        body = json.dumps(document).encode()
        self.send_response_only(200)
        self.send_header("X-Subject-Token", "token")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), _Handler).serve_forever()
