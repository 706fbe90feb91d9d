"""A gRPC server that returns each message of a stream, and a client for it."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import grpc


@contextmanager
def echo_server(address):
    """Yield the port of a server without TLS; `address` may have port 0."""
    methods = {"Echo": grpc.stream_stream_rpc_method_handler(lambda sent, _: sent)}
    with ThreadPoolExecutor(4) as pool:
        server = grpc.server(pool, [grpc.method_handlers_generic_handler("t", methods)])
        port = server.add_insecure_port(address)
        server.start()
        try:
            yield port
        finally:
            server.stop(0).wait()


def echo_channel(address, pem=None):
    """Return a channel that never repeats a call."""
    options = [("grpc.enable_retries", 0), ("grpc.enable_http_proxy", 0)]
    options.append(("grpc.use_local_subchannel_pool", 1))
    if pem is None:
        return grpc.insecure_channel(address, options)
    options.append(("grpc.ssl_target_name_override", "127.0.0.1"))
    return grpc.secure_channel(address, grpc.ssl_channel_credentials(pem), options)


def echo(channel, messages):
    """Return the iterator of the responses."""
    return channel.stream_stream("/t/Echo")(iter(messages), timeout=30)
