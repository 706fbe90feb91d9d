"""Templates for `clusterctl agent new`: complete agents in Python and shell."""

PYTHON = '''\
#!/usr/bin/env clusterd-python
"""OCF agent `@TYPE@`: keeps a process running."""

from clusterd.ocf.agent import Agent, Operation, offers
from clusterd.ocf.parameter import Integer, Text
from clusterd.ocf.program import run
from clusterd.ocf.service import Service


class @TYPE@(Agent):
    """Keeps a process running.

    This docstring becomes the agent's description in its metadata.
    """

    # Parameters: Text, Integer, Flag, Seconds, Choice; each may be required=True,
    # reloadable=True, private=True (a secret), unique_group="name".
    command = Text("/bin/sleep", help="The program to run.")
    argument = Text("1000000", help="The argument to pass to the program.")
    stop_timeout = Integer(5, minimum=1, help="Seconds to wait after SIGTERM.")

    # Supported operations, with recommended timeouts and intervals in seconds.
    operations = offers(
        Operation("start", timeout=20),
        Operation("stop", timeout=20),
        Operation("monitor", timeout=20, interval=10),
    )

    def start(self) -> None:
        """Start the process unless it is running; return when it is ready."""
        service = Service(self.call)
        process = service.process() or service.start(
            [self.command, self.argument], is_ready=lambda: ""
        )
        self.report_process(process.pid)  # Lets the cluster detect an exit at once.

    def stop(self) -> None:
        """Stop the process if it is running; return when it has exited."""
        Service(self.call).stop(polite=(("TERM", float(self.stop_timeout)),))

    def monitor(self) -> None:
        """Check the process; raises NotRunning if it has exited."""
        self.report_process(Service(self.call).require().pid)


if __name__ == "__main__":
    run(@TYPE@)
'''

SHELL = """\
#!/bin/sh
# OCF agent `@TYPE@`: keeps a process running.
#
# Parameters arrive as OCF_RESKEY_name, the resource's name as OCF_RESOURCE_INSTANCE.

: "${HA_RSCTMP:=/run/resource-agents}"
: "${OCF_RESKEY_command:=/bin/sleep}"
: "${OCF_RESKEY_argument:=1000000}"
pidfile="$HA_RSCTMP/${OCF_RESOURCE_INSTANCE:-default}.pid"

# The exit reason is shown in `clusterctl status`.
reason() { echo "ocf-exit-reason:$*" >&2; }

metadata() {
    cat <<END
<?xml version="1.0"?>
<resource-agent name="@TYPE@" version="1.0">
  <version>1.1</version>
  <longdesc lang="en">Keeps a process running.</longdesc>
  <shortdesc lang="en">Keeps a process running</shortdesc>
  <parameters>
    <parameter name="command" required="0">
      <longdesc lang="en">The program to run.</longdesc>
      <shortdesc lang="en">The program</shortdesc>
      <content type="string" default="/bin/sleep"/>
    </parameter>
    <parameter name="argument" required="0">
      <longdesc lang="en">The argument to pass to the program.</longdesc>
      <shortdesc lang="en">The argument</shortdesc>
      <content type="string" default="1000000"/>
    </parameter>
  </parameters>
  <actions>
    <action name="start" timeout="20s"/>
    <action name="stop" timeout="20s"/>
    <action name="monitor" timeout="20s" interval="10s"/>
    <action name="validate-all" timeout="5s"/>
    <action name="meta-data" timeout="5s"/>
  </actions>
</resource-agent>
END
}

# The PID may have been reused, so also compare the command line.
is_running() {
    pid=$(cat "$pidfile" 2>/dev/null) || return 1
    case "$(tr '\\0' ' ' 2>/dev/null <"/proc/$pid/cmdline")" in
        "$OCF_RESKEY_command $OCF_RESKEY_argument "*) return 0 ;;
    esac
    return 1
}

# With this PID, clusterd notices a crash at once instead of at the next monitor.
report_process() {
    [ -n "$CLUSTERD_WATCH" ] && echo "$pid" >"$CLUSTERD_WATCH"
    return 0
}

start() {
    is_running && report_process && return 0
    mkdir -p "$HA_RSCTMP"
    # Use a new session and no inherited pipes, so that it outlives this script.
    setsid "$OCF_RESKEY_command" "$OCF_RESKEY_argument" </dev/null >/dev/null 2>&1 &
    pid=$!
    echo "$pid" >"$pidfile"
    report_process
    for _ in 1 2 3 4 5 6 7 8 9 10; do
        is_running && return 0
        sleep 0.1
    done
    reason "$OCF_RESKEY_command exited immediately"
    rm -f "$pidfile"
    return 1
}

stop() {
    is_running && kill "$pid"
    while is_running; do # Bounded by the operation timeout.
        sleep 0.1
    done
    rm -f "$pidfile"
}

monitor() {
    is_running || return 7
    report_process
}

validate() {
    [ -x "$OCF_RESKEY_command" ] && return 0
    reason "$OCF_RESKEY_command is not executable"
    return 5
}

case "$1" in
    start | stop | monitor) "$1" ;;
    validate-all) validate ;;
    meta-data) metadata ;;
    *) reason "unknown action $1"; exit 3 ;;
esac
"""


def agent_template(language: str, name: str) -> str:
    """Return the source of agent `name`; `language` is `python` or `shell`.

    In Python, `name` is also the class name.
    """
    text = PYTHON if language == "python" else SHELL
    return text.replace("@TYPE@", name)
