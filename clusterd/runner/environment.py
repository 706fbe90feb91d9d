"""What this machine adds to the environment of an agent."""

from collections.abc import Mapping

from clusterd.host.process import file_name
from clusterd.host.runner_protocol import Run
from clusterd.runner.settings import Settings

_BASE_ENVIRONMENT = {
    "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
    "LC_ALL": "C",
    "HA_debug": "0",
    "HA_mcp": "true",
    "HA_cluster_type": "corosync",
    "HA_quorum_type": "corosync",
}
"""As under Pacemaker; and no HOME, USER, SHELL or LANG. Neither HA_LOGFILE nor
HA_LOGFACILITY: then agents log to stderr, where we read. Source: OCF.md, 1 and 2."""


def build_environment(request: Run, settings: Settings) -> Mapping[str, str]:
    """Return the whole environment of a run.

    What the order says wins over the surroundings, never over CLUSTERD_*: by
    CLUSTERD_RESOURCE the guard finds the processes of a resource.
    """
    ours = {"CLUSTERD_RESOURCE": request.instance}
    if request.watch:
        ours["CLUSTERD_WATCH"] = str(settings.watch / file_name(request.instance))
    if request.leased and settings.guard is not None:
        ours["CLUSTERD_GUARD"] = str(settings.guard)
    scratch = {"HA_RSCTMP": str(settings.scratch)}
    whole = {**_BASE_ENVIRONMENT, **scratch, **request.environment, **ours}
    if settings.tools is not None:
        # Agents name the helper commands either way.
        whole["PATH"] = f"{settings.tools}:{whole['PATH']}"
        whole["HA_SBIN_DIR"] = str(settings.tools)
    return whole
