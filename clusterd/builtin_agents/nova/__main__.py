"""The long-running process of `NovaRecovery`; the agent passes its settings as JSON."""

import json
import os
import sys
import time

from clusterd.api.client import LocalClient
from clusterd.builtin_agents.nova.api import Account, NovaApi
from clusterd.builtin_agents.nova.cluster import ClusterApi
from clusterd.builtin_agents.nova.reconciler import Policy, Reconciler
from clusterd.ocf.agent import write_file
from clusterd.ocf.process import read_text

POLL_INTERVAL = 1.0
_PROBLEMS_SHOWN = 3


def main() -> None:
    """Reconcile until killed, and keep the current problems in a file for monitors."""
    # Unlike the command line, the environment is hidden from other users.
    settings = json.loads(os.environ["NOVA_RECOVERY"])
    resource = settings["resource"]
    nova = NovaApi(Account(**settings["account"]))
    reconciler = Reconciler(
        ClusterApi(LocalClient(settings["socket"], f"agent {resource}"), resource),
        nova,
        Policy(**settings["policy"]),
        clock=time.monotonic,
        log=_log,
    )
    reported = ""
    while True:
        if password := read_text(settings["password_file"]):
            nova.set_password(password)
        reconciler.poll()
        problems = "; ".join(reconciler.problems[:_PROBLEMS_SHOWN])
        if problems != reported:
            reported = problems
            write_file(settings["problem_file"], problems)
            _log(problems or "no problem remains")
        time.sleep(POLL_INTERVAL)


def _log(text: str) -> None:
    sys.stderr.write(f"{text}\n")
    sys.stderr.flush()


if __name__ == "__main__":
    main()
