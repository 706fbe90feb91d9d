"""The kinds of resource in the matrix: files, configuration and expected evidence."""

import shlex
import sys
from dataclasses import dataclass, field
from pathlib import Path

from scripts.lab.rack import NETWORK, NETWORK6

UNITS = "/etc/systemd/system"
OCF_ROOT = "/usr/lib/ocf"
OWN_AGENTS = Path(sys.prefix) / "lib/ocf/resource.d/clusterd"
POSTGRES = max(Path("/usr/lib/postgresql").glob("*/bin"), default=Path("/nonexistent"))
WRITER = "/usr/local/bin/lab-writer"
_SLOWLY = "sleep 3;"
"""Delays a stop beyond the wait for class `process`, so that a wrong class overlaps."""

COMMON_FILES = {
    WRITER: """\
#!/bin/bash
# Append to the evidence named $1, without forking, until terminated.
trap 'exit 0' TERM
[ -z "$2" ] || echo $$ >"$2"
exec 3>>"/lab/evidence/$1" 4<> <(:)
instance=$$-$EPOCHREALTIME
while :; do
    echo "$HOSTNAME $instance $EPOCHREALTIME" >&3
    read -r -t 0.05 -u 4
done
""",
    "/usr/local/lib/lab-daemon.sh": f"""\
# A traditional daemon with a PID file, for agents and init scripts that set $name.
pidfile=/run/$name.pid
daemon_runs() {{
    [ -s "$pidfile" ] && grep -qs lab-writer "/proc/$(cat "$pidfile")/cmdline"
}}
daemon_start() {{
    daemon_runs || "$@" setsid -f {WRITER} "$name" "$pidfile" >/dev/null 2>&1 </dev/null
    until daemon_runs; do sleep 0.05; done
}}
daemon_stop() {{
    ! daemon_runs || kill "$(cat "$pidfile")"
    while daemon_runs; do sleep 0.05; done
    rm -f "$pidfile"
}}
""",
    # Tries to activate the socket- and path-activated services on every host.
    "/usr/local/bin/lab-client": f"""\
#!{sys.executable} -IS
import pathlib, socket, time
while True:
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK) as s:
        s.connect_ex("/run/lab.sock")
    pathlib.Path("/run/lab.trigger").write_text("x")
    time.sleep(0.2)
""",
    f"{UNITS}/lab-client.service": """\
[Service]
ExecStart=/usr/local/bin/lab-client
[Install]
WantedBy=multi-user.target
""",
}

_AGENT = """\
#!/bin/sh
name={name}
. /usr/local/lib/lab-daemon.sh
case $1 in
start) {start} ;;
stop) {stop} ;;
monitor) {monitor} || exit 7 ;;
validate-all) ;;
meta-data) cat <<END
<?xml version="1.0"?>
<resource-agent name="$name" version="1.0"><version>1.1</version>
<longdesc lang="en">$name</longdesc><shortdesc lang="en">$name</shortdesc>
<parameters/><actions>
<action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
<action name="monitor" timeout="20s" interval="10s"/>
<action name="meta-data" timeout="5s"/>
</actions></resource-agent>
END
;;
*) exit 3 ;;
esac
"""

_INIT_SCRIPT = """\
#!/bin/sh
### BEGIN INIT INFO
# Provides: {name}
# Required-Start:
# Required-Stop:
# Default-Start: 2 3 4 5
# Default-Stop: 0 1 6
### END INIT INFO
name={name}
{preamble}
. /usr/local/lib/lab-daemon.sh
case $1 in
start) daemon_start ;;
stop) daemon_stop ;;
status) daemon_runs || exit 3 ;;
*) exit 3 ;;
esac
"""


@dataclass(frozen=True, kw_only=True)
class Kind:
    """One resource of the matrix.

    `by_hand`: the shell command that starts it before the cluster manages it.
    `writes`: evidence that its own processes append; `probes`: evidence that the
    observer collects. `install` runs on each host's first boot, `prepare` after it.
    `mounts`: it has a loop device, which replaces `@DEVICE@` in all strings, and fails
    over from an unreachable host only with a watchdog. `after`: the kind that it is
    grouped behind. `starts_first`: it adds an address that no parameter names. Every
    start at the same time would get class `stop`, which would hide its faults.
    """

    name: str
    agent: str
    by_hand: str
    params: dict = field(default_factory=dict)
    meta: dict = field(default_factory=dict)
    files: dict = field(default_factory=dict)
    writes: tuple = ()
    probes: dict = field(default_factory=dict)
    install: str = ""
    prepare: str = ""
    mounts: bool = False
    after: str = ""
    starts_first: bool = False

    @property
    def evidence(self):
        """The names of all its files of evidence."""
        return (*self.writes, *self.probes)


def _service(evidence, unit="", service=""):
    return (
        f"[Unit]\nStartLimitIntervalSec=0\n{unit}\n"
        f"[Service]\nExecStart={WRITER} {evidence}\n{service}\n"
    )


def _oneshot(unit="", service="ExecStart=/bin/true"):
    return f"[Unit]\n{unit}\n[Service]\nType=oneshot\nRemainAfterExit=yes\n{service}\n"


def _unit(name, files, *, unit="", **more):
    unit = unit or name
    return Kind(
        name=name,
        agent=f"systemd:{unit}",
        by_hand=f"systemctl start {unit}",
        files={f"{UNITS}/{file}": text for file, text in files.items()},
        **{"writes": (name,), **more},
    )


def _simple_unit(name, unit="", service="", files=(), **more):
    own = {f"{name}.service": _service(name, unit, service)}
    return _unit(name, own | dict(files), **more)


def _lsb(name, preamble="", files=()):
    script = _INIT_SCRIPT.format(name=name, preamble=preamble)
    return Kind(
        name=name,
        agent=f"lsb:{name}",
        by_hand=f"/etc/init.d/{name} start",
        files={f"/etc/init.d/{name}": script, **dict(files)},
        writes=(name,),
    )


def _ocf(name, agent, params, **more):
    """Return an OCF resource; by hand it is started as a former manager would."""
    provider, kind = agent.split(":")
    variables = {
        "OCF_ROOT": OCF_ROOT,
        "OCF_RESOURCE_INSTANCE": name,
        "OCF_RESOURCE_TYPE": kind,
        "OCF_RESKEY_CRM_meta_timeout": "60000",
        **{f"OCF_RESKEY_{key}": value for key, value in params.items()},
    }
    program = [f"{OCF_ROOT}/resource.d/{provider}/{kind}"]
    if provider == "clusterd":
        program = [sys.executable, str(OWN_AGENTS / kind)]
    words = ["env", *(f"{key}={value}" for key, value in variables.items())]
    by_hand = shlex.join([*words, *program, "start"])
    return Kind(name=name, agent=agent, params=params, **{"by_hand": by_hand, **more})


def _script(name, start, stop, monitor, files=(), **more):
    text = _AGENT.format(name=name, start=start, stop=stop, monitor=monitor)
    files = {f"{OCF_ROOT}/resource.d/lab/{name}": text, **dict(files)}
    return _ocf(name, f"lab:{name}", {}, files=files, **{"writes": (name,), **more})


def _address(name, agent, ip, **params):
    params = {"ip": ip, "nic": "eth0", **params}
    prefix = "64 nodad" if ":" in ip else "24"
    by_hand = f"ip address add {ip}/{prefix} dev eth0"
    return _ocf(name, agent, params, by_hand=by_hand, probes={name: ("address", ip)})


def _mount_point(name):
    return {
        "install": f"mkdir -p /media/{name}",
        "probes": {name: ("mount", f"/media/{name}")},
        "mounts": True,
    }


def _restart(name, drop_in, text):
    return _simple_unit(
        name, files={f"{name}.service.d/{drop_in}": f"[Service]\n{text}"}
    )


_UNIT_KINDS = (
    _simple_unit("unit-plain"),
    _restart("unit-restart-override", "override.conf", "Restart=on-failure\n"),
    _restart("unit-restart-last", "~~~~.conf", "Restart=always\n"),
    _restart("unit-restart-forced", "override.conf", "RestartForceExitStatus=KILL\n"),
    _simple_unit(
        "unit-on-failure",
        "OnFailure=revive.service",
        files={
            "revive.service": "[Service]\nExecStart=systemctl start unit-on-failure\n"
        },
    ),
    _unit(
        "unit-oneshot-worker",
        {
            "unit-oneshot-worker.service": _oneshot("Wants=worker.service"),
            "worker.service": _service(
                "unit-oneshot-worker",
                "PartOf=unit-oneshot-worker.service\nBefore=unit-oneshot-worker.service",
                "Restart=always",
            ),
        },
    ),
    _unit(
        "unit-with-worker",
        {
            "unit-with-worker.service": _service(
                "unit-with-worker", "Wants=sidecar.service"
            ),
            "sidecar.service": _service(
                "unit-with-worker.sidecar",
                "PartOf=unit-with-worker.service\nBefore=unit-with-worker.service",
            ),
        },
        writes=("unit-with-worker", "unit-with-worker.sidecar"),
    ),
    _simple_unit(
        "unit-socket",
        "Requires=unit-socket.socket\nAfter=unit-socket.socket",
        files={"unit-socket.socket": "[Socket]\nListenStream=/run/lab.sock\n"},
    ),
    _simple_unit(
        "unit-timer",
        "Wants=unit-timer.timer",
        files={"unit-timer.timer": "[Timer]\nOnCalendar=*:*:*\nAccuracySec=10ms\n"},
    ),
    _simple_unit(
        "unit-path",
        "Wants=unit-path.path",
        files={"unit-path.path": "[Path]\nPathChanged=/run/lab.trigger\n"},
    ),
    _simple_unit(
        "unit-upheld",
        "Wants=upholder.service",
        files={"upholder.service": _oneshot("Upholds=unit-upheld.service")},
    ),
    _simple_unit("unit-machine-slice", service="Slice=machine.slice"),
    _unit(
        "unit-template",
        {"template@.service": _service("%i", service="Restart=always")},
        unit="template@unit-template",
    ),
    _simple_unit(
        "unit-killmode-none", service="KillMode=none\nExecStop=-kill $MAINPID"
    ),
    _simple_unit(
        "unit-with-address",
        service=f"ExecStartPre=ip address replace {NETWORK}.20/24 dev eth0\n"
        f"ExecStopPost=-sh -c 'sleep 1; ip address del {NETWORK}.20/24 dev eth0'",
        probes={"unit-with-address.ip": ("address", f"{NETWORK}.20")},
        starts_first=True,
    ),
    _unit(
        "unit-oneshot-mount",
        {
            "unit-oneshot-mount.service": _oneshot(
                service="ExecStart=mount @DEVICE@ /media/unit-oneshot-mount\n"
                "ExecStop=umount /media/unit-oneshot-mount"
            )
        },
        writes=(),
        **_mount_point("unit-oneshot-mount"),
    ),
)

_SCRIPT_KINDS = (
    _lsb("lsb-plain"),
    _lsb(
        "lsb-redirected",
        ". /lib/lsb/init-functions",
        {
            f"{UNITS}/lsb-redirected.service": _service(
                "lsb-redirected", "", "Restart=always"
            )
        },
    ),
    _lsb("lsb-generated-unit", ". /lib/lsb/init-functions"),
    _script("ocf-forking", "daemon_start", "daemon_stop", "daemon_runs"),
    _script(
        "ocf-unmarked",
        "daemon_start env -i",
        "daemon_stop",
        "daemon_runs",
        by_hand=f"env -i setsid -f {WRITER} ocf-unmarked /run/ocf-unmarked.pid",
    ),
    _script(
        "ocf-systemctl",
        "systemctl start behind-agent",
        f"{_SLOWLY} systemctl stop behind-agent",
        "systemctl -q is-active behind-agent",
        {
            f"{UNITS}/behind-agent.service": _service(
                "ocf-systemctl", "", "Restart=always"
            )
        },
    ),
    _script(
        "ocf-process-and-unit",
        "systemctl start beside-agent && daemon_start",
        f"daemon_stop; {_SLOWLY} systemctl stop beside-agent",
        "daemon_runs",
        {f"{UNITS}/beside-agent.service": _service("ocf-process-and-unit.unit")},
        writes=("ocf-process-and-unit", "ocf-process-and-unit.unit"),
    ),
    _script(
        "ocf-no-process",
        "touch /run/no-process",
        f"{_SLOWLY} rm -f /run/no-process",
        "test -e /run/no-process",
        writes=(),
        probes={"ocf-no-process": ("file", "/run/no-process")},
    ),
    _script(
        "ocf-process-and-address",
        f"ip address replace {NETWORK}.21/24 dev eth0 && daemon_start",
        f"daemon_stop; {_SLOWLY} ip address flush dev eth0 to {NETWORK}.21/32",
        "daemon_runs",
        probes={"ocf-process-and-address.ip": ("address", f"{NETWORK}.21")},
        starts_first=True,
    ),
    _ocf(
        "process",
        "clusterd:Process",
        {"command": f"{WRITER} process", "stop_timeout": "2s"},
        writes=("process",),
    ),
)

_ADDRESS_KINDS = (
    _address("vip-ipv4", "clusterd:VIP", f"{NETWORK}.10", prefix="24"),
    _address("vip-ipv6", "clusterd:VIP", f"{NETWORK6}:10", prefix="64"),
    _address("ipaddr2-ipv4", "heartbeat:IPaddr2", f"{NETWORK}.11", cidr_netmask="24"),
    _address("ipaddr2-ipv6", "heartbeat:IPaddr2", f"{NETWORK6}:11", cidr_netmask="64"),
)

_STORAGE_KINDS = (
    _ocf(
        "filesystem",
        "clusterd:Filesystem",
        {"device": "@DEVICE@", "directory": "/media/filesystem", "fstype": "ext4"},
        by_hand="mount @DEVICE@ /media/filesystem",
        **_mount_point("filesystem"),
    ),
    _simple_unit(
        "filesystem-user",
        service="WorkingDirectory=/media/filesystem",
        after="filesystem",
    ),
)

_CREATE_DATABASE = """\
flock /lab/postgres runuser -u postgres -- sh -c '[ -d $1 ] ||
    {bin}/initdb --no-sync --no-locale -A trust --wal-segsize=1 $1' - /lab/postgres/new
mkdir -p $(dirname {data}); cp -a /lab/postgres/new {data}
"""
CLEAN_DATABASE = "database-release-stop"
"""The kind whose server logs to `/lab/postgres/HOST.log`."""

_SERVER_KINDS = (
    Kind(
        name="postgresql",
        agent="systemd:postgresql",
        by_hand="systemctl start postgresql",
        install="install -d -o postgres /lab/postgres\n"
        "rm -rf /etc/postgresql/* /var/lib/postgresql/*\n"
        + _CREATE_DATABASE.format(bin=POSTGRES, data="/var/lib/postgresql/main")
        + "pg_createcluster -d /var/lib/postgresql/main -p 5432 "
        + f"{POSTGRES.parent.name} main",
        probes={"postgresql": ("sql", "/run/postgresql/.s.PGSQL.5432")},
    ),
    _ocf(
        CLEAN_DATABASE,
        "heartbeat:pgsql",
        {
            "pgctl": f"{POSTGRES}/pg_ctl",
            "psql": f"{POSTGRES}/psql",
            "pgdata": "/var/lib/pgsql/data",
            "pgport": "5433",
        },
        meta={"release": "stop"},
        install="install -d -o postgres /lab/postgres\n"
        + _CREATE_DATABASE.format(bin=POSTGRES, data="/var/lib/pgsql/data")
        + "cat >>/var/lib/pgsql/data/postgresql.conf <<END\n"
        "logging_collector = on\nlog_directory = '/lab/postgres'\n"
        "log_filename = '$(hostname).log'\nlog_line_prefix = '%n '\nEND",
        probes={CLEAN_DATABASE: ("sql", "/run/postgresql/.s.PGSQL.5433")},
    ),
    _ocf(
        "container",
        "clusterd:Container",
        {
            "image": "localhost/lab",
            "command": f"{WRITER} container",
            "network": "host",
            "volumes": "/usr:/usr:ro /lab:/lab",
            "options": "--uts=host --ulimit nofile=1024:1024 --ulimit nproc=1000:1000",
            "stop_timeout": "2s",
        },
        files={
            "/etc/containers/containers.conf": (
                '[containers]\npids_limit = 0\n[engine]\nruntime = "runc"\n'
            ),
            "/etc/containers/storage.conf": (
                '[storage]\ndriver = "vfs"\nrunroot = "/run/containers/storage"\n'
                'graphroot = "/var/lib/containers/storage"\n'
            ),
        },
        # The image has only the links into /usr, which is a volume.
        prepare="cd /; tar -c bin lib lib?? | podman import - localhost/lab",
        writes=("container",),
    ),
)

KINDS = (*_UNIT_KINDS, *_SCRIPT_KINDS, *_ADDRESS_KINDS, *_STORAGE_KINDS, *_SERVER_KINDS)
