"""Let an OCF agent publish one value per node and read the values of all nodes.

The clone instances of a resource share their state this way, through a transient node
attribute.

The value disappears when its node reboots or leaves the cluster.
"""

from clusterd.ocf.agent import write_file
from clusterd.ocf.call import Call
from clusterd.ocf.cluster_tool import require_tool, run_tool
from clusterd.ocf.faults import Failed
from clusterd.ocf.journal import log_warning
from clusterd.ocf.process import read_text, remove


class Board:
    """One value per node for this resource; `topic` prefixes the attribute name.

    Each further board of an agent needs its own `suffix`, that of its state file.
    """

    def __init__(self, call: Call, topic: str, *, suffix: str = "told") -> None:
        self._name = f"{topic}-{call.instance.partition(':')[0]}"
        self._path = call.file(suffix)
        self._is_probe = call.is_probe

    @property
    def told(self) -> str:
        """The value that this node published last; empty if none."""
        return read_text(self._path)

    def tell(self, word: str) -> None:
        """Publish this node's value. Raises Failed.

        An unchanged value is sent again only in a probe, because the cluster may have
        cleared the attribute by then.
        """
        if word != self.told or self._is_probe:
            require_tool("attrd_updater", "-n", self._name, "-U", word)
            write_file(self._path, word)

    def withdraw(self) -> None:
        """Delete this node's value.

        A failure is only logged: the cluster clears the attributes of a lost node.
        """
        try:
            self.delete()
        except Failed as error:
            log_warning(str(error))
            remove(self._path)

    def delete(self) -> None:
        """Delete this node's value. Raises Failed, and `told` then still has it."""
        require_tool("attrd_updater", "-n", self._name, "-D")
        remove(self._path)

    def read(self) -> dict[str, str]:
        """Return the published values by node name. Raises Failed."""
        code, output = run_tool("attrd_updater", "-n", self._name, "-Q", "-A")
        if code and "does not exist" not in output:
            raise Failed(f"cannot read attribute `{self._name}`: {output.strip()}")
        found = {}
        for line in output.splitlines():
            # name="galera-db" host="n1" value="serving"
            words = line.split('"')
            if len(words) >= 6 and words[2].strip() == "host=" and words[5]:
                found[words[3]] = words[5]
        return found
