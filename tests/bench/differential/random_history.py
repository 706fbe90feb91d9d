"""Generate a random CIB with node states, operation histories and failures."""

import subprocess
from collections.abc import Callable
from pathlib import Path
from random import Random
from xml.etree import ElementTree as ET
from xml.etree.ElementTree import Element, SubElement

from tests.bench.differential.draft import Draft, pairs
from tests.bench.differential.random_config import configuration, text

INSTANT = 1_700_000_000
"""When everything happened, in seconds since 1970."""

_IMPLIED = "internal_rsc"


class OracleError(Exception):
    """`crm_simulate` failed on the input, so there is nothing to compare."""


def random_cib(seed: int, directory: Path, *, rare: bool = False) -> bytes:
    """Return the CIB of `seed`: configuration, history and events.

    The history is what `crm_simulate` itself would have done, so that parameter
    digests and call ids are those of a real cluster.
    """
    rng = Random(seed)  # noqa: S311  # Reproducible on purpose.
    draft = configuration(rng, rare=rare)
    _node_states(draft)
    cib = text(draft.cib)
    if not draft.chance(0.15):
        cib = _run(directory, cib, "-S", "-O")
    later = ET.fromstring(cib)  # noqa: S314  # Our own document.
    draft.cib = later
    for change in _changes(draft):
        change(draft)
    cib = _run(directory, text(later), *_events(draft), "-R", "-I")
    cib = _dated(cib, rng.choice((30, 70, 4000)))
    return _interrupted(cib, rng) if rare else cib


def _dated(cib: bytes, age: int) -> bytes:
    """Let everything have happened at one fixed instant, `age` seconds ago.

    A seed is the same input on every day, and a failure may have expired.
    """
    root = ET.fromstring(cib)  # noqa: S314  # Our own document.
    for each in root.iter("lrm_rsc_op"):
        if each.get("last-rc-change") is not None:
            each.set("last-rc-change", str(INSTANT))
    for each in root.iter("nvpair"):
        if (each.get("name") or "").startswith("last-failure-"):
            each.set("value", str(INSTANT))
    root.set("execution-date", str(INSTANT + age))
    return ET.tostring(root)


def _interrupted(cib: bytes, rng: Random) -> bytes:
    """Let the result of an operation still be missing, now and then."""
    root = ET.fromstring(cib)  # noqa: S314  # Our own document.
    done = [each for each in root.iter("lrm_rsc_op") if each.get("interval") == "0"]
    if done and rng.random() < 0.1:
        one = rng.choice(done)
        one.attrib |= {"op-status": "-1", "rc-code": "193", "call-id": "-1"}
        one.set("transition-magic", f"-1:193;{one.get('transition-key')}")
    return ET.tostring(root)


def _run(directory: Path, cib: bytes, *arguments: str) -> bytes:
    source, result = directory / "life-in.xml", directory / "life-out.xml"
    source.write_bytes(cib)
    result.unlink(missing_ok=True)
    done = subprocess.run(
        ["crm_simulate", "-Q", "-x", source, *arguments, result],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        timeout=60,
        check=False,
    )
    if done.returncode < 0 or not result.exists():
        raise OracleError(done.stderr.decode(errors="replace")[-300:])
    return _without_implied(result.read_bytes())


def _without_implied(cib: bytes) -> bytes:
    """Remove the connections of guests: `crm_simulate` writes what it implied."""
    root = ET.fromstring(cib)  # noqa: S314  # Our own document.
    resources = root.find("configuration/resources")
    implied = root.findall("configuration/resources/primitive/meta_attributes/nvpair")
    if resources is None or not any(each.get("name") == _IMPLIED for each in implied):
        return cib
    for each in list(resources):
        names = {pair.get("name") for pair in each.findall("meta_attributes/nvpair")}
        if _IMPLIED in names:
            resources.remove(each)
    return ET.tostring(root)


def _node_states(draft: Draft) -> None:
    status = draft.section("status")
    for number, name in enumerate(draft.nodes, start=1):
        if draft.chance(0.03):
            continue
        online = draft.chance(0.95)
        state = SubElement(
            status,
            "node_state",
            {
                "id": str(number),
                "uname": name,
                "in_ccm": "true" if online else "false",
                "crmd": "online" if online else "offline",
                "join": "member" if online else "down",
                "expected": "member" if online or draft.chance(0.5) else "down",
            },
        )
        lrm = SubElement(state, "lrm", {"id": str(number)})
        SubElement(lrm, "lrm_resources")
        scores = {
            f"master-{each.get('id')}": draft.rng.choice(("5", "10", "100", "-1"))
            for each in draft.section("configuration/resources").iter("primitive")
            if each.get("type") == "Stateful" and draft.chance(0.7)
        }
        if scores:
            pairs(
                draft,
                SubElement(state, "transient_attributes", {"id": str(number)}),
                "instance_attributes",
                scores,
            )


def _changes(draft: Draft) -> list[Callable[[Draft], None]]:
    choices = (
        _role,
        _standby,
        _parameter,
        _location,
        _stop_managing,
        _remove,
        _stickiness,
    )
    return draft.rng.sample(choices, draft.rng.choice((0, 0, 0, 1, 1, 2)))


def _some_resource(draft: Draft) -> Element:
    resources = draft.section("configuration/resources")
    return draft.rng.choice(
        [each for each in resources if each.get("class") != "stonith"]
    )


def _set_meta(draft: Draft, resource: Element, name: str, value: str) -> None:
    block = resource.find("meta_attributes")
    if block is None:
        block = Element("meta_attributes", {"id": draft.unique("late")})
        resource.insert(0, block)
    for each in block:
        if each.get("name") == name:
            each.set("value", value)
            return
    SubElement(
        block, "nvpair", {"id": draft.unique("nv"), "name": name, "value": value}
    )


def _role(draft: Draft) -> None:
    _set_meta(draft, _some_resource(draft), "target-role", "Stopped")


def _stop_managing(draft: Draft) -> None:
    _set_meta(draft, _some_resource(draft), "is-managed", "false")


def _stickiness(draft: Draft) -> None:
    _set_meta(draft, _some_resource(draft), "resource-stickiness", "100")


def _standby(draft: Draft) -> None:
    nodes = draft.section("configuration/nodes")
    pairs(
        draft, draft.rng.choice(list(nodes)), "instance_attributes", {"standby": "on"}
    )


def _parameter(draft: Draft) -> None:
    resource = _some_resource(draft)
    inner = next(resource.iter("primitive"), resource)
    late = Element("instance_attributes", {"id": draft.unique("late")})
    SubElement(
        late, "nvpair", {"id": draft.unique("nv"), "name": "fake", "value": "new"}
    )
    inner.insert(0, late)


def _location(draft: Draft) -> None:
    SubElement(
        draft.section("configuration/constraints"),
        "rsc_location",
        {
            "id": draft.unique("late"),
            "rsc": _some_resource(draft).get("id", ""),
            "node": draft.rng.choice(draft.nodes),
            "score": draft.rng.choice(("INFINITY", "-INFINITY", "200")),
        },
    )


def _remove(draft: Draft) -> None:
    resources = draft.section("configuration/resources")
    if len(resources) < 3 or not draft.chance(0.5):
        return
    gone = _some_resource(draft)
    names = {each.get("id") for each in gone.iter()}
    resources.remove(gone)
    constraints = draft.section("configuration/constraints")
    for each in list(constraints):
        named = {value for part in each.iter() for value in part.attrib.values()}
        if named & names:
            constraints.remove(each)


def _events(draft: Draft) -> list[str]:
    rng = draft.rng
    arguments: list[str] = []
    for _ in range(rng.choice((0, 0, 1, 1, 1, 2))):
        kind = rng.choice(("down", "fail", "up", "operation", "operation", "operation"))
        if kind == "operation":
            arguments += _failure(draft)
        else:
            arguments += [f"--node-{kind}", rng.choice(draft.nodes)]
    if draft.chance(0.03):
        arguments += ["--quorum", "0"]
    return arguments


def _failure(draft: Draft) -> list[str]:
    """Return the arguments that inject a failure of a recorded operation."""
    known = [
        (state.get("uname", ""), entry.get("id", ""), each.get("operation", ""), each)
        for state in draft.cib.findall("status/node_state")
        for entry in state.iter("lrm_resource")
        for each in entry.findall("lrm_rsc_op")
    ]
    if not known:
        return []
    node, resource, task, entry = draft.rng.choice(known)
    interval = entry.get("interval", "0")
    code = draft.rng.choice(("1", "5", "7", "2", "1"))
    if task not in ("monitor", "start", "stop", "promote", "demote"):
        return []
    return ["--op-inject", f"{resource}_{task}_{interval}@{node}={code}"]
