"""Command lines of the small service, the AMQP client and its broker."""

import os
import sys
from pathlib import Path

from tests.agents.runner import ROOT

SERVICE = ROOT / "tests" / "agents" / "small_service.py"
CLIENT = ("/usr/bin/python3", str(Path(__file__).with_name("amqp_client.py")))
RABBITMQ = Path(os.environ.get("RABBITMQ_PROGRAMS", "/usr/lib/rabbitmq/bin"))
"""The directory of the RabbitMQ version under test."""
RABBITMQ_LOGIN = "default_user = app\ndefault_pass = CHANGE-ME\n"
"""The lines of `rabbitmq.conf` that admit the client."""


def service_command(port: int, *options: str) -> str:
    """Return the command line of the small service."""
    return " ".join([sys.executable, str(SERVICE), str(port), *options])
