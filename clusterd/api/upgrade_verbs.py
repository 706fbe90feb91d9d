"""`upgrade`, `upgrade-finalize`: from when on older versions may take part no more."""

from clusterd.api.asked import Asked
from clusterd.api.config_verbs import reread_declarations
from clusterd.api.faults import RequestRefused
from clusterd.api.protocol import Exit, Fault, Json
from clusterd.state.command import Finalize
from clusterd.state.formats import FORMAT


async def show(asked: Asked) -> Json:
    """Return which version each member runs, and whether older ones may come back."""
    versions, own = await _versions(asked), asked.door.live().version
    return {
        "version": own,
        "finalized": asked.state().format >= FORMAT,
        "behind": [node for node, version in versions.items() if version != own],
        "nodes": [{"name": n, "version": version} for n, version in versions.items()],
    }


async def finalize(asked: Asked) -> Json:
    """Let the log hold what only this version and newer ones read."""
    versions, own = await _versions(asked), asked.door.live().version
    behind = [
        f"{node} {f'runs {version}' if version else 'does not answer'}"
        for node, version in versions.items()
        if version != own
    ]
    if behind:
        hint = "upgrade those; who is gone for good: clusterctl node remove"
        text = f"not every member runs {own}: {', '.join(behind)}"
        fault = Fault(code="E-VERSIONS", text=text, hint=hint, exit=Exit.NOT_SAFE)
        raise RequestRefused(fault)
    if asked.state().format >= FORMAT:
        return {"changed": False, "version": own}
    await asked.commit(
        Finalize(
            format=FORMAT,
            version=own,
            author=asked.request.author,
            wall=asked.door.now_wall(),
        )
    )
    await reread_declarations(asked)
    return {"changed": True, "version": own}


async def _versions(asked: Asked) -> dict[str, str]:
    """Ask every member what it runs; empty: it does not answer."""
    asked.state()
    found = await asked.within(asked.door.examine(), "the nodes did not answer")
    return {str(e.node): e.vitals.version if e.vitals else "" for e in found}
