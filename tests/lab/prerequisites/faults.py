"""The ways in which a prerequisite gets lost on a node."""

import shlex

from tests.lab.prerequisites.model import Fault

_FILES_OF = "dpkg -L {} | grep -E '^/(usr/)?(s?bin|lib)/' | while read -r f; do"
_RELOAD = "systemctl daemon-reload"


def removed(path):
    return Fault(f"mv {path} {path}.away", f"rm -rf {path}; mv {path}.away {path}")


def edited(path, command):
    """Change a file with a command, which gets the path as its last argument."""
    return Fault(
        f"cp -a {path} {path}.away; {command} {path}",
        f"cp -a {path}.away {path}; rm {path}.away",
    )


def uninstalled(package):
    """Take the programs, libraries and units of a package away.

    dpkg itself would lock out the other services' cases.
    """
    each = _FILES_OF.format(package)
    return Fault(
        f'{each} [ ! -f "$f" ] || [ -L "$f" ] || mv "$f" "$f.away"; done; {_RELOAD}',
        f'{each} [ ! -f "$f.away" ] || mv "$f.away" "$f"; done; {_RELOAD}',
    )


def closed(port, hook="input", protocol="tcp"):
    """Drop new connections to a port; as in most firewalls, open ones go on."""
    table = f"inet closed_{hook}_{port}"
    new = "tcp flags & (syn | ack) == syn" if protocol == "tcp" else ""
    side = "iifname" if hook == "input" else "oifname"
    rules = (
        f"table {table} {{ chain rules {{ type filter hook {hook} priority 0;"
        f' {side} != "lo" {protocol} dport {port} {new} drop; }}; }}'
    )
    return Fault(
        f"nft {shlex.quote(rules)}", f"nft add table {table}; nft delete table {table}"
    )


def deleted_user(name):
    return Fault(
        f"sed -i 's/^{name}:/former-{name}:/' /etc/passwd",
        f"sed -i 's/^former-{name}:/{name}:/' /etc/passwd",
    )


def unresolved(*names):
    """Change the lines of /etc/hosts, but not that of the node's own name."""
    pattern = "|".join(names)
    return Fault(
        f'sed -i -E "/ $(hostname)$/! s/ ({pattern})$/ former-\\1/" /etc/hosts',
        f"sed -i -E 's/ former-({pattern})$/ \\1/' /etc/hosts",
    )


def lost_secret(name):
    """Delete the node's copy of a secret. The node may fetch it again by itself."""
    path = f"/etc/clusterd/secrets/{name}"
    return Fault(f"mv {path} /srv/{name}", f"mv /srv/{name} {path}")


def then(fault, command):
    """Run a command after the fault and after its repair, to make them take effect."""
    return Fault(f"{fault.cause}\n{command}", f"{fault.repair}\n{command}")
