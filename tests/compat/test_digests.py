"""Operations keep the digests of the latest release, so an upgrade restarts nothing."""

import json
import subprocess
import sys

from tests.compat.release import LATEST, ROOT, released_tree

SCRIPT = """
import json
from dataclasses import replace
from clusterd.model.agent import AgentName
from clusterd.model.cib import Expression
from clusterd.model.configuration import Configuration, OperationDefaults
from clusterd.model.membership import MemberState
from clusterd.model.resource import Clone, Group, OperationSpec as Op, Primitive, Ruled
from tests.unit.policy.cluster import Cluster

def made(name, *operations, agent="ocf:test:Dummy", **more):
    more.setdefault("params", {"v": 'a "b" & \\u00e4', "id": "7"})
    return Primitive(
        name=name, agent=AgentName.parse(agent), operations=operations, **more
    )

def monitor(**more):
    return Op(name="monitor", interval=10.0, **more)

never = Ruled(when=Expression(attribute="x", operation="defined"), params={"v": "x"})
resources = (
    made("bare", params={}),
    made("unset", monitor(timeout=0.0)),
    made("twenty", monitor(timeout=20.0)),
    made("odd", monitor(timeout=1.0005), Op(name="monitor", interval=0.25)),
    made("meta", monitor(timeout=0.0, meta={"timeout": "20s"})),
    made("own", Op(name="start", params={"v": "1"}), monitor(params={"LEVEL": "10"})),
    made("probe", Op(name="monitor", params={"how": "fast"})),
    made("reloadable", monitor(), reloadable=("v",)),
    made("unit", monitor(), agent="systemd:tunnel@10:eth0", params={}),
    made("device", monitor(), agent="fence:fence_dummy"),
    made("ruled", monitor(), rules=(never,)),
    Group(name="group", members=(made("member", monitor()),), params={"v": "unused"}),
    Clone(name="clone", child=made("instance", monitor())),
    Clone(name="named", child=made("template"), copies=(made("named-0", monitor()),)),
)
cluster = Cluster(
    configuration=Configuration(
        resources=resources,
        operation_defaults=OperationDefaults(meta={"record-pending": "true"}),
    ),
    members={"n1": MemberState.ONLINE},
)
seen = {}

def record(each):
    key = f"{each.instance} {each.operation} {each.interval}"
    seen[key] = [each.digest, each.params, round(each.timeout * 1000), each.exclusive]

cluster.fault = record
cluster.settle()
for history in cluster.status.history.values():
    for each in history.recurring.values():
        record(each)
print(json.dumps(seen))
"""


def operations_of(tree):
    """Return the operations that bring a cluster to rest with the code in `tree`."""
    command = [sys.executable, "-c", SCRIPT]
    done = subprocess.run(command, cwd=tree, stdout=subprocess.PIPE, check=True)
    return json.loads(done.stdout)


def test_operations_have_the_digests_parameters_and_timeouts_of_the_release():
    released = operations_of(released_tree(LATEST))

    assert "unset monitor 10.0" in released
    assert operations_of(ROOT) == released
