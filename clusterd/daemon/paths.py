"""Where the daemon keeps what is its own."""

from dataclasses import dataclass
from pathlib import Path

from clusterd.host.agent_files import DEFAULT_AGENT_DIRECTORIES
from clusterd.host.secret_files import SECRETS_DIRECTORY


@dataclass(frozen=True, slots=True, kw_only=True)
class Paths:
    """`data` survives a reboot, `run` must not (a tmpfs)."""

    data: Path = Path("/var/lib/clusterd")
    run: Path = Path("/run/clusterd")
    agents: tuple[Path, ...] = DEFAULT_AGENT_DIRECTORIES
    cgroup: Path | None = None
    """The cgroup in which each resource gets one of its own; None: they get none."""
    watchdog: Path | None = None
    """The device that resets this machine when its guard stands still."""

    secrets: Path = SECRETS_DIRECTORY
    """What parameters `secret:NAME` stand for."""

    @property
    def identity(self) -> Path:
        """Who this node is, in which cluster."""
        return self.data / "node.json"

    @property
    def keys(self) -> Path:
        """Certificates and keys."""
        return self.data / "tls"

    @property
    def log(self) -> Path:
        """The replicated log."""
        return self.data / "log.db"

    @property
    def transitions(self) -> Path:
        """The inputs of the last transitions decided here."""
        return self.data / "transitions"

    @property
    def boot_blocks(self) -> Path:
        """The files that `clusterd-boot-block.service` installs at boot."""
        return self.data / "boot-blocks"

    @property
    def api_socket(self) -> Path:
        """The local API socket."""
        return self.run / "api.sock"

    @property
    def runner(self) -> Path:
        """The runner's socket."""
        return self.run / "runner.sock"

    @property
    def tools(self) -> Path:
        """The folder of the helper commands that agents call.

        Not below `run`: Debian lets nothing be executed there.
        """
        return self.data / "tools"

    @property
    def guard(self) -> Path:
        """The guard's socket."""
        return self.run / "guard.sock"
