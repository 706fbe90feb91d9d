"""Find the server that the option `--redis` selects."""


def redis_server(request):
    directory = request.config.getoption("--redis")
    valkey = directory / "valkey-server"
    return str(valkey if valkey.exists() else directory / "redis-server")
