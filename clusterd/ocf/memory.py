"""Let the cluster remember where a resource has had data, and what its agent detected.

The values are cluster attributes. They outlast reboots and the loss of a node's disks,
and clusterd deletes them with the resource.
"""

from clusterd.ocf.agent import write_file
from clusterd.ocf.call import Call
from clusterd.ocf.cluster_tool import require_tool, this_node
from clusterd.ocf.faults import Failed
from clusterd.ocf.journal import log_warning
from clusterd.ocf.process import read_text

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable


class Memory:
    """The lasting facts about one resource.

    Reading runs a program, so do it only before a start. Writing an unchanged value is
    cheap enough for every monitor, which also covers an instance that was adopted.
    """

    def __init__(self, call: Call) -> None:
        self._call = call
        self._prefix = f"memory-{call.instance.partition(':')[0]}-"

    def setting(self, parameter: str) -> str:
        """Return the value that this node last ran with, if any. Raises Failed."""
        return self._read(f"{parameter}-{this_node(self._call)}")

    def keep_setting(self, parameter: str, value: str) -> None:
        """Remember the value of a parameter with which the local instance runs."""

        def store() -> None:
            self._write(f"{parameter}-{this_node(self._call)}", value)

        self._store_once(parameter, value, store)

    def data_locations(self) -> list[str]:
        """Return where the resource has had data, as `NODE:DIRECTORY`. Raises Failed.

        An agent must not create an empty database unless this list is empty.
        """
        return [each for each in self._read("data").split(", ") if each]

    def keep_data_location(self, directory: str) -> None:
        """Remember that the local instance has data in this directory."""

        def store() -> None:
            node = this_node(self._call)
            others = (e for e in self.data_locations() if e.partition(":")[0] != node)
            self._write("data", ", ".join(sorted((*others, f"{node}:{directory}"))))

        self._store_once("data", directory, store)

    def missing_data(self) -> str:
        """Return why no empty database may be created; empty if one may.

        Raises Failed.
        """
        if not (locations := self.data_locations()):
            return ""
        return (
            f"no member has data, but there was some in {', '.join(locations)}; mount"
            f" or restore it, or allow an empty database with: {self.forget_command}"
        )

    @property
    def forget_command(self) -> str:
        """The command with which an operator accepts that missing data is lost."""
        name = f"{self._prefix}data"
        return (
            f"clusterctl node attr unset {this_node(self._call)} {name} --kind cluster"
        )

    def _store_once(self, key: str, value: str, store: "Callable[[], None]") -> None:
        """Call `store`, except in a recurring monitor after it has succeeded."""
        path = self._call.file(f"memory-{key}")
        if self._call.interval and read_text(path) == value:
            return
        try:
            store()
        except Failed as error:  # The next monitor tries again.
            log_warning(str(error))
            value = ""
        write_file(path, value)

    def _read(self, key: str) -> str:
        return self._run(key, "-G", "-q", "-d", "").removesuffix("\n")

    def _write(self, key: str, value: str) -> None:
        self._run(key, "-v", value)

    def _run(self, key: str, *words: str) -> str:
        name = self._prefix + key
        return require_tool("crm_attribute", "-t", "crm_config", "-n", name, *words)
