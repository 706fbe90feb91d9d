"""Look for the cluster that a restored backup came from, at its members' addresses."""

import asyncio
from typing import TypedDict

from clusterd.api.backend import Backend
from clusterd.model.restore import RestoreRecord
from clusterd.net.addresses import links_of
from clusterd.state.documents import HealthCheckDocument

PROBE_SECONDS = 2.0
HEALTH_PROBE_SECONDS = 0.5


class OldMemberDocument(TypedDict):
    """One address of an old member. `running`: a member of another cluster is there.

    `same_ca` tells that it has the CA of the backup; a rotation may have changed that.
    """

    name: str
    address: str
    running: bool
    same_ca: bool
    text: str


async def probe_old_members(
    backend: Backend, record: RestoreRecord, seconds: float = PROBE_SECONDS
) -> list[OldMemberDocument]:
    """Probe every link of the old members that no current member has taken over."""
    support, members = backend.backup_support(), backend.state().full_members
    current = {link: each.name for each in members for link in links_of(each.address)}
    own = support.ca_fingerprint()

    async def probe(name: str, link: str) -> OldMemberDocument:
        found, text = "", f"now the address of {current.get(link)}"
        if link not in current:
            result = await support.probe(link, seconds)
            found, text = result.fingerprint, result.error
        if found == own:
            found, text = "", "a member of this cluster responds"
        elif found == record.fingerprint:
            text = "the old cluster responds"
        elif found:
            text = "clusterd responds, with another CA than that of the backup"
        return {
            "name": name,
            "address": link,
            "running": bool(found),
            "same_ca": bool(found) and found == record.fingerprint,
            "text": text,
        }

    return await asyncio.gather(
        *(probe(e.name, link) for e in record.members for link in links_of(e.address))
    )


async def old_cluster_checks(backend: Backend) -> list[HealthCheckDocument]:
    """Check whether the cluster of a restored backup has come back.

    Only the backup's CA counts, because the addresses may be in other use by now.
    """
    record = backend.state().restored
    if record is None:
        return []
    found = await probe_old_members(backend, record, HEALTH_PROBE_SECONDS)
    running = [f"{e['name']} ({e['address']})" for e in found if e["same_ca"]]
    if not running:
        text = "the cluster of the restored backup does not respond"
        return [{"check": "restore", "verdict": "ok", "text": text, "next": ""}]
    return [
        {
            "check": "restore",
            "verdict": "error",
            "text": "the cluster of the restored backup responds and may run the same"
            f" resources: {', '.join(running)}",
            "next": "power those hosts off, or on each: clusterctl cluster leave"
            " --override quorum --override last-home",
        }
    ]
