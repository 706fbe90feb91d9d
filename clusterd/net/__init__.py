"""Networking between nodes: gRPC streams and requests, joining, and TLS."""

import os

# gRPC's C core would print every failed handshake to stderr. The relevant failures are
# logged through `net.grpc_errors` instead.
os.environ.setdefault("GRPC_VERBOSITY", "NONE")
