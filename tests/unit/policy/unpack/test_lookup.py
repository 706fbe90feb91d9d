"""Looking up resources by id, history name and template."""

from clusterd.policy.unpack.lookup import find_referenced, find_resource, named_members
from tests.unit.policy.unpack.builders import primitive, unpacked


def test_resource_is_found_by_history_name() -> None:
    """INP-107."""
    w = unpacked(f'<clone id="c">{primitive("r")}</clone>')
    instance = w.by_id["r:1"]

    assert find_resource(w, "r") is None
    w.by_history["r"] = [instance]

    assert find_resource(w, "r") is instance
    assert find_resource(w, "r:0") is w.by_id["r:0"]


def test_instance_reference_resolves_to_clone_below_bundle() -> None:
    """INP-107."""
    w = unpacked(
        f'<clone id="c">{primitive("r")}</clone>{primitive("s")}'
        '<bundle id="b"><docker image="i"/><network control-port="1"/>'
        f"{primitive('t')}</bundle>"
    )

    assert find_referenced(w, "r:1") is w.by_id["c"]
    assert find_referenced(w, "s") is w.by_id["s"]
    assert find_referenced(w, "t:0") is w.by_id["b-clone"]
    assert find_referenced(w, "b-docker-0") is w.by_id["b-docker-0"]


def test_template_resolves_to_its_users() -> None:
    """INP-107."""
    template = '<template id="t" class="ocf" provider="pacemaker" type="Dummy"/>'
    w = unpacked(
        f'{template}<primitive id="a" template="t"/><group id="g">'
        '<primitive id="b" template="t"/></group>'
    )

    assert named_members(w, "t") == ("a", "b")
    assert named_members(w, "a") is None
