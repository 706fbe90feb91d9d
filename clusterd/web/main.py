"""The `clusterd-web` command. It imports FastAPI late, to report a missing extra."""

import argparse
import ipaddress
import logging
import socket
import sys
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path
from typing import NoReturn

from clusterd import __version__
from clusterd.api.protocol import SOCKET_PATH, WEB_PORT, WEB_SOCKET

CANNOT_RUN = 78
"""Exit status for errors that a restart cannot fix (EX_CONFIG in sysexits.h)."""
_LIBRARIES = ("fastapi", "jinja2", "uvicorn")


def main() -> None:
    """Serve until SIGTERM or SIGINT."""
    options = argument_parser().parse_args()
    if missing := [each for each in _LIBRARIES if find_spec(each) is None]:
        _fail(
            f"the extra `web` is not installed (missing: {', '.join(missing)})\n"
            f"  hint: {sys.executable} -m pip install 'clusterd[web]'"
        )
    if options.tls_key and not options.tls_cert:
        _fail("--tls-key requires --tls-cert")
    host, port = options.listen
    if not host.is_loopback and not options.tls_cert:
        _fail(
            f"listening on {host} requires TLS, because requests carry tokens\n"
            "  hint: add --tls-cert FILE --tls-key FILE, or keep the default address"
            " and use an SSH tunnel"
        )
    from clusterd.web.server import HttpServer  # noqa: PLC0415

    logging.basicConfig(level=logging.WARNING, format="%(levelname)s %(message)s")
    names = [*options.host_name, socket.gethostname()]
    server = HttpServer(options.socket, names, options.tls_cert, options.tls_key)
    try:
        server.config.load()
    except OSError as error:
        _fail(f"cannot load the TLS certificate {options.tls_cert} or its key: {error}")
    family = socket.AF_INET6 if host.version == 6 else socket.AF_INET
    try:
        listening = socket.create_server((str(host), port), family=family)
    except OSError as error:
        _fail(f"cannot listen on port {port} of {host}: {error.strerror}", status=1)
    scheme = "https" if options.tls_cert else "http"
    shown = f"[{host}]" if host.version == 6 else host
    sys.stderr.write(f"listening on {scheme}://{shown}:{listening.getsockname()[1]}\n")
    with suppress(KeyboardInterrupt):
        server.run([listening])


def _fail(text: str, status: int = CANNOT_RUN) -> NoReturn:
    sys.stderr.write(f"clusterd-web: {text}\n")
    sys.exit(status)


def _address(text: str) -> tuple[ipaddress.IPv4Address | ipaddress.IPv6Address, int]:
    host, _, port = text.rpartition(":")
    with suppress(ValueError):
        if 0 <= int(port) < 65536:
            return ipaddress.ip_address(host.strip("[]")), int(port)
    raise argparse.ArgumentTypeError(
        f"invalid address `{text}`; examples: 127.0.0.1:{WEB_PORT}, [::]:{WEB_PORT}"
    )


def argument_parser() -> argparse.ArgumentParser:
    """Return the argument parser of `clusterd-web`."""
    parser = argparse.ArgumentParser(
        prog="clusterd-web",
        description="Serve the dashboard, the REST API and the Octavia API of this"
        " node's clusterd. It needs no privileges: the daemon authorizes each request.",
        epilog="To log in, run `clusterctl ui`. Programs use `clusterctl user token`.",
    )
    parser.add_argument(
        "--listen",
        type=_address,
        default=f"127.0.0.1:{WEB_PORT}",
        metavar="IP:PORT",
        help="address to listen on; any but loopback requires --tls-cert (default:"
        " %(default)s)",
    )
    parser.add_argument(
        "--tls-cert",
        type=Path,
        metavar="FILE",
        help="PEM file with the certificate chain; enables HTTPS",
    )
    parser.add_argument(
        "--tls-key",
        type=Path,
        metavar="FILE",
        help="PEM file with the private key (default: the file of --tls-cert)",
    )
    parser.add_argument(
        "--host-name",
        action="append",
        default=[],
        metavar="NAME",
        help="a DNS name under which clients reach this server, besides localhost and"
        " the machine's host name (repeatable)",
    )
    parser.add_argument(
        "--socket",
        type=Path,
        default=Path(SOCKET_PATH).parent / WEB_SOCKET,
        metavar="PATH",
        help="the daemon's socket for the web process (default: %(default)s)",
    )
    parser.add_argument("--version", action="version", version=__version__)
    return parser
