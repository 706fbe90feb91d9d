"""Fake cluster commands that store node attributes in files, for agents under test.

They implement the options of `attrd_updater`, `crm_attribute`, `crm_master` and
`crm_node` that agents use. The promotion score is stored as an ordinary attribute.
`clusterd_replication` checks the revision, but not which node is the primary.
"""

from pathlib import Path

_SCORE = "promotion-score"
_CLUSTER = "cluster"
"""The node under which a cluster attribute is stored."""
_NAMES = ("attrd_updater", "crm_attribute", "crm_master", "crm_node")
_TOOL = f"""#!/bin/sh
node=$OCF_RESKEY_CRM_meta_on_node name={_SCORE} act= value= nodes= quiet=
tool=${{0##*/}} has_default=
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
        "crm_attribute -d") has_default=yes default=$2; shift ;;
        *" -t") [ "$2" != crm_config ] || node={_CLUSTER}; shift ;;
        *" -d" | *" -l") shift ;;
    esac
    shift
done
cd "${{CLUSTER_MEMORY:-${{0%/*}}/../memory}}" || exit 102
case "$act" in
    set) mkdir -p "$name" && echo "$value" >"$name/$node" ;;
    delete) rm -f "$name/$node" ;;
    query)
        if [ ! -d "$name" ] || [ ! "$nodes" ] && [ ! -e "$name/$node" ]; then
            [ ! "$has_default" ] || exec echo "$default"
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
_REPLICATION = """#!/bin/sh
cd "${0%/*}/../memory" && exec 9>>.lock && flock 9 || exit 102
[ -e .record ] || printf '%s\\n' revision=0 primary= synchronous= copies=1 \\
    connected= required=1 data= >.record
if [ $# = 0 ]; then
    cat .record
    for key in available forced; do echo "$key=$(cat ".$key" 2>/dev/null)"; done
    echo "moves=$(cat .moves 2>/dev/null || echo 0)"
elif grep -qx "$1" .record; then
    revision=$((${1#revision=} + 1)) && shift
    printf '%s\\n' "revision=$revision" "$@" >.record
else
    echo "clusterd_replication: the record has changed meanwhile" >&2
    exit 103
fi
"""


class Cluster:
    """The node attributes of a fake cluster, stored in a shared directory."""

    def __init__(self, folder: Path) -> None:
        """Install the commands in `folder`, keeping any attributes stored there."""
        self._memory = folder / "memory"
        self._tools = folder / "tools"
        for each in (self._memory, self._tools):
            each.mkdir(parents=True, exist_ok=True)
        scripts = dict.fromkeys(_NAMES, _TOOL) | {"clusterd_replication": _REPLICATION}
        for name, text in scripts.items():
            (self._tools / name).write_text(text)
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

    def remembered(self, name: str) -> str:
        """Return the value of a cluster attribute; empty if it is not set."""
        return self.told(name).get(_CLUSTER, "")

    def forget(self, name: str) -> None:
        """Delete a cluster attribute."""
        (self._memory / name / _CLUSTER).unlink(missing_ok=True)

    def set_available(self, *nodes: str, forced: str = "", moves: int = 0) -> None:
        """Set `available`, `forced` and `moves` of the replication record."""
        (self._memory / ".moves").write_text(str(moves))
        (self._memory / ".available").write_text(" ".join(nodes))
        (self._memory / ".forced").write_text(forced)

    def replication(self) -> dict[str, str]:
        """Return the stored fields of the replication record."""
        lines = (self._memory / ".record").read_text().splitlines()
        return dict(each.split("=", 1) for each in lines)

    def lose(self, node: str) -> None:
        """Delete a node's attributes, as when it loses power."""
        for each in self._memory.glob(f"*/{node}"):
            each.unlink()
