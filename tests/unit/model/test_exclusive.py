"""Which resources are exclusive, and their release classes."""

import pytest

from clusterd.model.agent import AgentName
from clusterd.model.configuration import Configuration, NoQuorumPolicy, Properties
from clusterd.model.exclusive import release_in_force, release_of
from clusterd.model.names import InstanceName, NodeName, ResourceName
from clusterd.model.resource import (
    Clone,
    Group,
    Meta,
    OnDoubt,
    Primitive,
    Release,
    Resource,
)
from clusterd.model.status import NodeHistory, Operation

AGENT = AgentName("ocf", "clusterd", "Dummy")
DB = ResourceName("db")
KEEP, STOP = Meta(on_doubt=OnDoubt.KEEP), Meta(on_doubt=OnDoubt.STOP)
KILLED, FENCE = Meta(release=Release.PROCESS), Meta(release=Release.FENCE)
NOTHING = Meta()


def _db(meta: Meta = NOTHING) -> Primitive:
    return Primitive(name=DB, agent=AGENT, meta=meta)


def _group(meta: Meta, own: Meta = NOTHING) -> Group:
    return Group(name=ResourceName("all"), members=(_db(own),), meta=meta)


def _release(resource: Resource, defaults: Meta = NOTHING) -> Release | None:
    configuration = Configuration(resources=(resource,), resource_defaults=defaults)
    return release_of(configuration, DB)


def test_primitive_is_exclusive_by_default() -> None:
    assert _release(_db()) is Release.PROCESS


def test_clone_instances_are_not_exclusive() -> None:
    clone = Clone(name=ResourceName("db-clone"), child=_db(STOP))

    assert _release(clone) is None


def test_single_instance_clone_is_exclusive() -> None:
    clone = Clone(name=ResourceName("db-clone"), child=_db(), maximum=1)

    assert _release(clone) is Release.PROCESS


def test_cloned_group_members_are_not_exclusive() -> None:
    clone = Clone(name=ResourceName("all-clone"), child=_group(KILLED))

    assert _release(clone) is None


def test_on_doubt_keep_has_no_release_class() -> None:
    assert _release(_db(KEEP)) is None


def test_removed_resource_is_exclusive() -> None:
    assert release_of(Configuration(), DB) is Release.PROCESS


@pytest.mark.parametrize(
    ("policy", "meta", "expected"),
    [
        pytest.param(NoQuorumPolicy.STOP, NOTHING, Release.PROCESS, id="stop"),
        pytest.param(NoQuorumPolicy.DEMOTE, KILLED, Release.PROCESS, id="demote"),
        pytest.param(NoQuorumPolicy.FREEZE, KILLED, Release.FENCE, id="freeze"),
        pytest.param(NoQuorumPolicy.IGNORE, KILLED, None, id="ignore"),
        pytest.param(NoQuorumPolicy.FENCE, KILLED, Release.FENCE, id="fence"),
        pytest.param(NoQuorumPolicy.IGNORE, STOP, Release.PROCESS, id="own stop"),
        pytest.param(NoQuorumPolicy.FENCE, KEEP, None, id="own keep"),
    ],
)
def test_no_quorum_policy_is_the_default_for_on_doubt(
    policy: NoQuorumPolicy, meta: Meta, expected: Release | None
) -> None:
    properties = Properties(no_quorum_policy=policy)

    found = release_of(Configuration(resources=(_db(meta),), properties=properties), DB)

    assert found is expected


@pytest.mark.parametrize(
    ("resource", "defaults", "expected"),
    [
        pytest.param(_db(KILLED), FENCE, Release.PROCESS, id="own before default"),
        pytest.param(_db(), FENCE, Release.FENCE, id="default"),
        pytest.param(_group(KILLED), FENCE, Release.PROCESS, id="group before default"),
        pytest.param(
            _group(KILLED, FENCE), NOTHING, Release.FENCE, id="own before group"
        ),
        pytest.param(
            _db(STOP), KEEP, Release.PROCESS, id="own stop beats default keep"
        ),
        pytest.param(_group(KEEP, STOP), NOTHING, Release.PROCESS, id="so in a group"),
        pytest.param(_group(KEEP), NOTHING, None, id="a group's keep holds for all"),
    ],
)
def test_most_specific_meta_attribute_wins(
    resource: Resource, defaults: Meta, expected: Release | None
) -> None:
    assert _release(resource, defaults) is expected


def _start(release: Release | None) -> Operation:
    return Operation(
        operation_id="2.1",
        node=NodeName("n1"),
        session=1,
        instance=InstanceName(DB),
        operation="start",
        exclusive=release is not None,
        release=release.value if release is not None else "",
    )


def _history(*pending: Operation, started: Operation | None = None) -> NodeHistory:
    return NodeHistory(
        node=NodeName("n1"),
        instance=InstanceName(DB),
        pending=pending,
        started=started,
    )


@pytest.mark.parametrize(
    ("history", "expected"),
    [
        pytest.param(None, Release.PROCESS, id="never looked for: as configured"),
        pytest.param(_history(), Release.PROCESS, id="not started: as configured"),
        pytest.param(
            _history(started=_start(Release.KERNEL)), Release.KERNEL, id="as started"
        ),
        pytest.param(
            _history(_start(Release.FENCE)), Release.FENCE, id="as it is being started"
        ),
        pytest.param(
            _history(started=_start(None)),
            Release.FENCE,
            id="started without a lease, so nobody there takes it away",
        ),
    ],
)
def test_running_resource_keeps_the_class_it_started_with(
    history: NodeHistory | None, expected: Release | None
) -> None:
    configuration = Configuration(resources=(_db(),))

    assert release_in_force(configuration, DB, history) is expected


@pytest.mark.parametrize(
    ("agent", "wanted", "expected"),
    [
        ("clusterd:VIP", None, Release.KERNEL),
        ("clusterd:VIP", Release.PROCESS, Release.PROCESS),
        ("heartbeat:IPaddr2", None, Release.KERNEL),
        ("heartbeat:Dummy", Release.KERNEL, Release.PROCESS),
        ("heartbeat:Filesystem", None, Release.FENCE),
        ("heartbeat:Filesystem", Release.PROCESS, Release.PROCESS),
        ("clusterd:Filesystem", None, Release.FENCE),
        ("heartbeat:VirtualDomain", None, Release.FENCE),
        ("systemd:cinder-volume", None, Release.PROCESS),
        ("systemd:srv-data.mount", None, Release.FENCE),
        ("acme:Server", None, Release.PROCESS),
    ],
)
def test_agent_determines_the_release_class(
    agent: str, wanted: Release | None, expected: Release
) -> None:
    db = Primitive(name=DB, agent=AgentName.parse(agent), meta=Meta(release=wanted))

    assert _release(db) is expected
