"""A process counts as working if it uses CPU time or does I/O."""

import subprocess
from contextlib import ExitStack

from clusterd.builtin_agents.galera.activity import Activity

SCRIPTS = {
    "exec sleep 60": False,
    "while :; do :; done": True,
    "while read -r _; do printf %4096s >/dev/null; done": True,
}


def test_only_a_process_that_computes_or_writes_has_worked():
    with ExitStack() as stack:
        children = []
        for each in SCRIPTS:
            child = subprocess.Popen(["sh", "-c", each], stdin=subprocess.PIPE)
            children.append(stack.enter_context(child))
            stack.callback(child.kill)
        Activity(children[0].pid).has_worked()  # Their start is work too.
        watched = [Activity(each.pid, [each.pid]) for each in children]
        children[2].stdin.write(b"\n")
        children[2].stdin.flush()

        assert [each.has_worked() for each in watched] == [*SCRIPTS.values()]
