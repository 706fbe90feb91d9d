"""Fuzz the `crm_*` command lines: `python -m tests.bench.fuzz_tools [--seconds N]`.

The tools talk to a fake cluster over a socket in a temporary directory. Neither a tool
nor an API handler may raise, and XML output must be well-formed.
"""

import random
import shlex
import sys
import tempfile
from functools import partial

from lxml import etree

from clusterd.tools.program import run
from tests.bench.fuzzing import mutate_tokens, run_checks
from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import FakeBackend

LINES = """
crm_attribute -l reboot -N n1 -n a -v 5
crm_attribute -t nodes -N n1 -z -n cpu -v 4
crm_attribute --type crm_config --name a --update value+=2
crm_attribute -l reboot -N n1 -n a -G -d 3 -q
crm_attribute -p db -D
crm_master -Q -l reboot -v 7
crm_standby -N n2 -v off
crm_failcount -r vip -N n1 -G -n monitor -I 10s
crm_failcount -r vip -D
attrd_updater -n a -U value++ -d 5s
attrd_updater -n a -B 3 -d 500ms -p
attrd_updater -n a -Q -A
crm_node -N 1
crm_node -l
crm_resource -r vip -W
crm_resource -r vip -B -N n3 --lifetime PT5M
crm_resource -r vip -U -N n3
crm_resource -r vip -C -N n1
crm_resource -r vip -g ip
crm_resource -r vip -z -p cpu -v 2
crm_resource -r vip -O -N n1
crm_simulate -L -s
crm_ticket -t a -g --force
crm_ticket -t a -S expires -v 17
crm_ticket -t a -G granted -d 0
crm_ticket -t a -q
cibadmin -Q -o status
cibadmin -Q -A "//node_state[@crmd='online' and starts-with(@uname,'n')]//nvpair"
stonith_admin --version
pacemakerd --features
"""
MONITOR_LINES = (["-1", "--output-as", "xml", "--node", "n1"], ["-1", "-X"], ["-1"])
"""Only a value is mutated: other options of `crm_mon` write files and run programs."""
COMMANDS = [shlex.split(line) for line in LINES.strip().splitlines()]
AGENT = {"OCF_RESOURCE_INSTANCE": "db:1", "OCF_RESKEY_CRM_meta_on_node": "n2"}
CALLS_PER_CLUSTER = 50


def _command(rng: random.Random) -> list[str]:
    if rng.random() < 0.05:
        title = mutate_tokens("a b", rng).replace("\0", "")
        return ["crm_mon", *rng.choice(MONITOR_LINES), "--html-title", title]
    tool, *words = rng.choice(COMMANDS)
    for _ in range(rng.randint(0, 2)):
        at = rng.randrange(len(words))
        if rng.random() < 0.7:
            words[at] = mutate_tokens(words[at], rng).replace("\0", "")
        else:
            words[at:at] = rng.choice(COMMANDS)[1:][: rng.randint(1, 3)]
    return [tool, *words]


def check_call(server: ApiServerThread, rng: random.Random) -> None:
    """Run one command line; the cluster keeps the changes of the last few."""
    if rng.randrange(CALLS_PER_CLUSTER) == 0:
        server.on_loop(partial(_reset, server.backend))
    tool, *words = _command(rng)
    server.faults.clear()
    try:
        status, out, message = run(tool, words, AGENT, server.path)
        assert not server.faults, server.faults
        assert 0 <= status < 256
        assert "internal error" not in message, message
        if out.startswith(("<pacemaker-result", "<crm_mon", "<cib", "<status")):
            etree.fromstring(out.encode())
    except Exception as error:
        error.add_note(f"input: {[tool, *(each[:60] for each in words)]!a}")
        raise


def _reset(backend: FakeBackend) -> None:
    fresh = FakeBackend.with_nodes("n1", "n2", "n3")
    backend.replicated, backend.running = fresh.replicated, fresh.running


def main() -> int:
    """Serve a fake cluster and fuzz the tools against it."""
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    with (
        tempfile.TemporaryDirectory() as directory,
        ApiServerThread(backend, f"{directory}/api.sock").serving() as server,
    ):

        def check_tools(rng: random.Random) -> None:
            check_call(server, rng)

        return run_checks([check_tools], __doc__)


if __name__ == "__main__":
    sys.exit(main())
