"""Viewers, a request flood and a failing web process must not disturb the cluster."""

import asyncio
import json
import os
import re
import signal
import sys
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from clusterd.api.client import ApiError, LocalClient
from clusterd.api.protocol import WEB_REQUEST_BYTES
from clusterd.api.web_server import WEB_BUDGET
from scripts.lab.cluster import API_SOCKET, DAEMON
from scripts.lab.progress import Screen
from scripts.lab.testbed import BALANCER, example_testbed
from scripts.lab.web import start_web, web_socket

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
]

VIEWERS = 100
CLIENTS_PER_KIND = 8
PHASE_SECONDS = 15.0
OVERSIZED = b"x" * (WEB_REQUEST_BYTES + 2)


def _http(target, token, body=None):
    method, body = ("GET", b"") if body is None else ("POST", body)
    return (
        f"{method} /api/v1/{target} HTTP/1.1\r\nHost: localhost\r\n"
        "Connection: close\r\n"
        f"Authorization: Bearer {token}\r\nContent-Type: application/json\r\n"
        f"Content-Length: {len(body)}\r\n\r\n"
    ).encode() + body


def _api(verb, token, **args):
    request = {"verb": verb, "token": token, "args": args, "timeout": 10}
    return json.dumps(request).encode() + b"\n"


async def _repeat(connect, request, outcomes):
    """Send one request after the other, until cancelled."""
    while True:
        try:
            reader, writer = await connect()
            try:
                writer.write(request)
                response = await reader.read(2**16)
            finally:
                writer.transport.abort()
        except OSError:
            response = b""
            await asyncio.sleep(0.01)
        if response.startswith(b"HTTP"):
            outcomes[response[9:12].decode()] += 1
        else:
            outcomes[response[2:6].decode() or "reset"] += 1


async def _flood(connect, requests):
    outcomes = Counter()
    clients = [
        asyncio.create_task(_repeat(connect, each, outcomes))
        for each in requests * CLIENTS_PER_KIND
    ]
    await asyncio.sleep(PHASE_SECONDS)
    for each in clients:
        each.cancel()
    await asyncio.wait(clients)
    return outcomes


def test_flood_and_frozen_or_killed_web_process_cause_no_election_or_lease_loss():
    with example_testbed(Screen((), on_stderr=True), keep=False) as testbed:
        cluster, node = testbed.cluster, testbed.coordinator()
        if testbed.vip_node() is not node:
            testbed.move_vip(node)
        cluster.ctl(node, "user", "create", "alice", "--role", "operate")
        token = cluster.ctl(node, "user", "token", "alice").stdout.strip()
        web, before = start_web(cluster, node), cluster.status_of(node)
        (pid,) = node.pids(DAEMON)
        root = Path(f"/proc/{node.pid}/root")
        loop_thread = root / f"proc/{pid}/task/{pid}/stat"
        local = LocalClient(str(root / API_SOCKET))
        move = {"resource": BALANCER, "dry_run": True}
        over_http = [
            _http("status", token),
            _http("status", "wrong"),
            _http("move", token, json.dumps(move).encode()),
            _http("simulate", token, b'{"node_fail": ["n1"]}'),
            _http("move", token, OVERSIZED),
        ]
        over_socket = [
            *(_api("status", ""), _api("status", "wrong"), _api("move", token, **move)),
            *(b"nonsense\n", OVERSIZED),
        ]
        shares, leases = {}, Counter()

        def to_web():
            return asyncio.open_connection("127.0.0.1", urlsplit(web.url).port)

        def to_daemon():
            return asyncio.open_unix_connection(web_socket(node))

        def cpu_seconds():
            fields = loop_thread.read_text().rpartition(")")[2].split()
            return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

        async def phase(name, connect, requests):
            cpu, started = cpu_seconds(), time.monotonic()
            outcomes = await (
                _flood(connect, requests)
                if requests
                else asyncio.sleep(PHASE_SECONDS, {})
            )
            shares[name] = (cpu_seconds() - cpu) / (time.monotonic() - started)
            sys.stdout.write(f"{name}: loop {shares[name]:.1%}, {dict(outcomes)}\n")
            return outcomes

        async def watch_lease():
            while True:
                with suppress(ApiError):
                    metrics = await asyncio.to_thread(local.request, "metrics")
                    leases[
                        re.search(r"\nclusterd_lease_valid (\d)", metrics["text"])[1]
                    ] += 1
                await asyncio.sleep(0.5)

        async def load():
            watching = asyncio.create_task(watch_lease())
            await phase("idle", to_web, [])
            viewers = [await to_web() for _ in range(VIEWERS)]
            for reader, writer in viewers:
                writer.write(_http("events/stream", token))
                assert b"200 OK" in await reader.readuntil(b"data: ")
            await phase("viewers", to_web, [])
            outcomes = await phase("HTTP flood", to_web, over_http)
            assert outcomes["200"] > 0
            assert outcomes["500"] == 0
            await phase("socket flood", to_daemon, over_socket)
            asyncio.get_running_loop().call_later(
                1.0, web.process.send_signal, signal.SIGSTOP
            )
            await phase("frozen", to_web, over_http)
            web.process.send_signal(signal.SIGCONT)
            assert (await phase("resumed", to_web, over_http))["200"] > 0
            web.process.kill()
            await phase("killed", to_web, [])
            for _, writer in viewers:
                writer.close()
            assert watching.cancel()

        asyncio.run(load())

        after = cluster.status_of(node)
        assert (after["term"], after["coordinator"]) == (before["term"], node.name)
        assert cluster.history(before["now_wall"]) == []
        assert leases.keys() == {"1"}
        assert testbed.is_healthy()
        assert max(shares.values()) - shares["idle"] < 2 * WEB_BUDGET.loop_share
