"""Name lookups that hang hold up nothing else in the daemon."""

import asyncio
import socket
import threading

import pytest

from clusterd.daemon.event_loop import LOOKUPS_MAX, EventLoop


def run(main):
    with asyncio.Runner(loop_factory=EventLoop) as runner:
        return runner.run(asyncio.wait_for(main(), 60))


def test_results_and_errors_are_those_of_the_c_library():
    async def main():
        loop = asyncio.get_running_loop()
        found = await loop.getaddrinfo("127.0.0.1", 80, type=socket.SOCK_STREAM)
        assert found == socket.getaddrinfo("127.0.0.1", 80, type=socket.SOCK_STREAM)
        with pytest.raises(socket.gaierror):
            await loop.getaddrinfo("name", 80, flags=socket.AI_NUMERICHOST)

    run(main)


def test_hanging_lookups_are_bounded_and_leave_the_thread_pool_free(monkeypatch):
    asked, answer = [], threading.Event()

    def silent(host, *_):
        asked.append(host)
        answer.wait(60)
        return []

    async def main():
        loop = asyncio.get_running_loop()
        for number in range(100):
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(loop.getaddrinfo(f"h{number // 2}", 80), 0.001)
        while len(asked) < LOOKUPS_MAX:
            await asyncio.to_thread(int)

    monkeypatch.setattr(socket, "getaddrinfo", silent)
    try:
        run(main)  # Closing the loop does not wait for them.
        assert len(asked) == len(set(asked)) == LOOKUPS_MAX
    finally:
        answer.set()
