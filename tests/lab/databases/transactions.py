"""Run overlapping MariaDB transactions until stdin closes, and print their rows.

usage: python -m tests.lab.databases.transactions HOST

Like a connection pool, a client replaces a connection that was closed while idle.
Any other error makes the program fail.
"""

import itertools
import os
import select
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from tests.lab.databases.writer import MySql

CLIENTS = 4
IDLE = 1.2
LIFETIME = 300.0


def _use_connection(stream, numbers, is_over):
    client = MySql(stream)
    while not is_over():
        try:
            client.execute(b"BEGIN")
        except OSError:
            return
        client.write(first := next(numbers))
        client.execute(b"DO SLEEP(0.7)")  # Longer than a quiet connection is kept.
        time.sleep(0.05)
        client.write(second := next(numbers))
        client.execute(b"COMMIT")
        os.write(1, b"%d\n%d\n" % (first, second))
        time.sleep(IDLE)


def main(host):
    numbers, end = itertools.count(-1, -1), time.monotonic() + LIFETIME

    def is_over():
        return time.monotonic() > end or select.select([sys.stdin], [], [], 0)[0]

    def run(index):
        time.sleep(index * 0.5)  # At any time, one of them is in a transaction.
        while not is_over():
            with (
                socket.create_connection((host, MySql.port), 20.0) as connection,
                connection.makefile("rwb", buffering=0) as stream,
            ):
                _use_connection(stream, numbers, is_over)

    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(run, range(CLIENTS)))


if __name__ == "__main__":
    main(*sys.argv[1:])
