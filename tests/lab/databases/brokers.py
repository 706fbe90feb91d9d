"""Observe RabbitMQ on Debian hosts, as a client and as an operator."""

import json
import subprocess
from functools import partial

from scripts.lab.waiting import wait_until
from tests.agents.programs import CLIENT
from tests.lab.howto.page import TIMEOUT, shell

wait = partial(wait_until, timeout=TIMEOUT, interval=1.0)


def client(enter, action, address, *words):
    """Run the AMQP client; return the numbers that it prints."""
    command = [*enter, *CLIENT, action, address, *words]
    return subprocess.run(
        command, stdout=subprocess.PIPE, text=True, check=False
    ).stdout.split()


def status(host):
    return json.loads(shell(host, "clusterctl status -o json || true"))
