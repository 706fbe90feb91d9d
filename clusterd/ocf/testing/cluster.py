"""Fake cluster commands that store node attributes in files, for agents under test.

They implement the options of `attrd_updater`, `crm_attribute`, `crm_master` and
`crm_node` that agents use. The promotion score is stored as an ordinary attribute.
"""

from pathlib import Path

_SCORE = "promotion-score"
_NAMES = ("attrd_updater", "crm_attribute", "crm_master", "crm_node")
_TOOL = f"""#!/bin/sh
node=$OCF_RESKEY_CRM_meta_on_node name={_SCORE} act= value= nodes= quiet=
tool=${{0##*/}}
while [ $# -gt 0 ]; do
    case "$tool $1" in
        "crm_node -n") echo "$node"; exit ;;
        *" -n" | *" --name") name=$2; shift ;;
        *" -N" | *" --node") node=$2; shift ;;
        *" -U" | *" -B" | *" -v" | *" --update") act=set value=$2; shift ;;
        *" -D" | *" --delete") act=delete ;;
        "attrd_updater -Q" | *" -G" | *" --query") act=query ;;
        "attrd_updater -A") nodes="*" ;;
        *" -Q" | *" -q" | *" --quiet") quiet=yes ;;
        *" -d" | *" -l" | *" -t") shift ;;
    esac
    shift
done
cd "$CLUSTER_MEMORY" || exit 102
case "$act" in
    set) mkdir -p "$name" && echo "$value" >"$name/$node" ;;
    delete) rm -f "$name/$node" ;;
    query)
        if [ ! -d "$name" ] || [ ! "$nodes" ] && [ ! -e "$name/$node" ]; then
            echo "$tool: attribute does not exist" >&2
            exit 105
        fi
        for file in "$name"/${{nodes:-"$node"}}; do
            [ -e "$file" ] || continue
            value=$(cat "$file")
            whose="name=\\"$name\\" host=\\"${{file##*/}}\\""
            [ "$quiet" ] || value="$whose value=\\"$value\\""
            echo "$value"
        done ;;
    *) exit 64 ;;
esac
"""


class Cluster:
    """The node attributes of a fake cluster, stored in a shared directory."""

    def __init__(self, folder: Path) -> None:
        """Install the commands in `folder`, keeping any attributes stored there."""
        self._memory = folder / "memory"
        self._tools = folder / "tools"
        for each in (self._memory, self._tools):
            each.mkdir(parents=True, exist_ok=True)
        for name in _NAMES:
            (self._tools / name).write_text(_TOOL)
            (self._tools / name).chmod(0o755)

    def surroundings(self, node: str) -> dict[str, str]:
        """Return the environment in which an agent on `node` finds this cluster."""
        return {
            "HA_SBIN_DIR": str(self._tools),
            "CLUSTER_MEMORY": str(self._memory),
            "OCF_RESKEY_CRM_meta_on_node": node,
        }

    def to_promote(self) -> set[str]:
        """Return the nodes that have a promotion score."""
        return set(self.told(_SCORE))

    def told(self, name: str) -> dict[str, str]:
        """Return the values of an attribute by node."""
        folder = self._memory / name
        files = folder.iterdir() if folder.is_dir() else ()
        return {each.name: each.read_text().strip() for each in files}

    def lose(self, node: str) -> None:
        """Delete a node's attributes, as when it loses power."""
        for each in self._memory.glob(f"*/{node}"):
            each.unlink()
