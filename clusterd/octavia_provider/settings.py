"""The section `[clusterd]` of octavia.conf."""

from pathlib import Path

from oslo_config import cfg, types

from clusterd.octavia_provider.cluster import ClusterClient

PROVIDER = "clusterd"
"""The name of both entry points, and of the section."""

cfg.CONF.register_opts(
    [
        cfg.ListOpt(
            "urls",
            item_type=types.URI(schemes=["http", "https"]),
            default=["http://127.0.0.1:7440"],
            help="The addresses of clusterd-web, which are tried in this order.",
        ),
        cfg.StrOpt(
            "token_file",
            default="/etc/octavia/clusterd.token",
            help="A file with a token of role admin; it is read for every request.",
        ),
        cfg.StrOpt("ca_file", help="The CA of clusterd-web; by default the system's."),
    ],
    group=PROVIDER,
)


def configured_client(timeout: float) -> ClusterClient:
    """Return a client that waits `timeout` seconds for each address."""
    own = cfg.CONF[PROVIDER]
    return ClusterClient(own.urls, Path(own.token_file), own.ca_file, timeout)


def database_url() -> str:
    """Return the URL of Octavia's database."""
    return str(cfg.CONF.database.connection)
