"""A fake guard that implements the real protocol with a fixed 60 s lease."""

import json
import socket
import threading
from dataclasses import dataclass, field
from pathlib import Path
from types import TracebackType

from tests.agents.namespaces import Machine

FIELDS = {
    "hold": {"verb", "resource", "address", "prefix", "nic", "label"},
    "release": {"verb", "resource", "address"},
}


@dataclass(slots=True, kw_only=True)
class FakeGuard:
    """Answers on a socket; adds and removes addresses on a machine.

    `refusal`: answer every request with this reason instead.
    """

    path: Path
    machine: Machine
    refusal: str = ""
    requests: list[dict[str, object]] = field(default_factory=list)
    _server: socket.socket = field(init=False)
    _thread: threading.Thread = field(init=False)

    def __enter__(self) -> "FakeGuard":
        """Start serving requests."""
        self._server = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self._server.bind(str(self.path))
        self._server.listen()
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        fault: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        """Stop serving; closing the socket wakes the thread."""
        self._server.shutdown(socket.SHUT_RDWR)
        self._server.close()
        self._thread.join(5)

    def verbs(self) -> list[object]:
        """Return the verbs of the requests received, in order."""
        return [request["verb"] for request in self.requests]

    def _serve(self) -> None:
        while True:
            try:
                connection, _ = self._server.accept()
            except OSError:
                return
            with connection:
                request = json.loads(connection.recv(65536))
                self.requests.append(request)
                connection.send(json.dumps(self._answer(request)).encode())

    def _answer(self, request: dict[str, object]) -> dict[str, object]:
        if self.refusal:
            return {"ok": False, "reason": self.refusal}
        if not set(request) >= FIELDS[str(request["verb"])]:
            return {"ok": False, "reason": f"fields are {sorted(request)}"}
        ip, nic = str(request["address"]), "eth0"
        if request["verb"] == "hold":
            where, nic = f"{ip}/{request['prefix']}", str(request["nic"])
            command = ["ip", "addr", "replace", where, "dev", nic]
            command += ["valid_lft", "60", "preferred_lft", "60"]
            command += ["nodad"] if ":" in where else []
            self.machine.run(*command)
        for where in self.machine.addresses(nic):
            if request["verb"] == "release" and where.startswith(f"{ip}/"):
                self.machine.run("ip", "addr", "del", where, "dev", nic)
        return {"ok": True}
