"""The objects that all requests of one web process share."""

from pathlib import Path

from fastapi import Request

from clusterd.web.daemon_client import DaemonClient
from clusterd.web.feed import StatusFeed
from clusterd.web.identities import IdentityCache
from clusterd.web.request_queue import RequestQueue


class Services:
    """The connection to the daemon at `socket`, and what is cached from it."""

    def __init__(self, socket: Path) -> None:
        self.daemon = DaemonClient(socket)
        self.identities = IdentityCache(self.daemon)
        self.feed = StatusFeed(self.daemon, self.identities.on_event)
        self.analyses = RequestQueue(1)


def services_of(request: Request) -> Services:
    """Return the services of the application that handles `request`."""
    services: Services = request.app.state.services
    return services
