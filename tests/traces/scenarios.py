"""Generate the scenarios, and play one on any cluster manager.

The promotable clone `db` runs on three nodes, with its primary on n1. `app` runs with
the primary and starts after the promotion. A trigger leads to the call under test,
which is held while n3 is disturbed, and then succeeds, fails or times out.
"""

from dataclasses import dataclass
from itertools import product
from typing import Protocol

from tests.traces.service import Service

SCORES = {"n1": 100, "n2": 100, "n3": 100}
"""Equal, or Pacemaker 2.1.5 would move running instances to a free node (PLC-94)."""
SHORT_TIMEOUT = 6
"""Seconds, for the action that is to time out. The disturbance must fit into them."""
REACTION_TIME = 1.5
"""Seconds in which a manager may act on a disturbance; above clusterd's debounce."""

CALLS_UNDER_TEST = (
    ("switchover", "demote", "n1"),
    ("switchover", "pre-promote", "n2"),
    ("switchover", "promote", "n2"),
    ("switchover", "post-promote", "n1"),
    ("primary_error", "demote", "n1"),
    ("primary_error", "stop", "n1"),
    ("primary_crash", "post-demote", "n2"),
    ("replica_crash", "stop", "n2"),
    ("replica_crash", "start", "n2"),
    ("idle", "monitor", "n1"),
    ("migration", "migrate_to", "n1"),
    ("migration", "migrate_from", "n2"),
    ("migration", "stop", "n1"),
)
"""The trigger, the action or notification, and its node."""
OUTCOMES = ("success", "failure", "timeout")
DISTURBANCES = ("undisturbed", "score", "standby")

_ACTIONS = ("start", "stop", "promote", "demote", "notify")
_VM_ACTIONS = ("start", "stop", "migrate_to", "migrate_from")
_CIB = """\
<cib validate-with="pacemaker-3.7" admin_epoch="0" epoch="1" num_updates="0">
<configuration>
  <crm_config><cluster_property_set id="options">
    <nvpair id="fencing" name="stonith-enabled" value="false"/>
  </cluster_property_set></crm_config>
  <nodes>
    <node id="1" uname="n1"/><node id="2" uname="n2"/><node id="3" uname="n3"/>
  </nodes>
  <resources>{resources}</resources>
  <constraints>{constraints}</constraints>
</configuration>
<status/>
</cib>
"""
EMPTY_CIB = _CIB.format(resources="", constraints="")
_DATABASE = """
<clone id="dbs">
  <meta_attributes id="dbs-meta">
    <nvpair id="dbs-promotable" name="promotable" value="true"/>
    <nvpair id="dbs-notify" name="notify" value="true"/>
  </meta_attributes>
  <primitive id="db" class="ocf" provider="test" type="Recorder"><operations>
    <op id="db-primary" name="monitor" role="Promoted" interval="1s" timeout="{0}"/>
    <op id="db-replica" name="monitor" role="Unpromoted" interval="2s" timeout="60s"/>
    {1}
  </operations></primitive>
</clone>
<primitive id="app" class="ocf" provider="test" type="Recorder"/>
"""
_CONSTRAINTS = """
<rsc_location id="first" rsc="dbs" role="Promoted" node="n1" score="1000"/>
<rsc_colocation id="with" rsc="app" with-rsc="dbs" with-rsc-role="Promoted"
  score="INFINITY"/>
<rsc_order id="after" first="dbs" first-action="promote" then="app"
  then-action="start"/>
"""
_PREFER_N2 = '<rsc_location id="at" rsc="dbs" role="Promoted" node="n2" score="5000"/>'
_VM = """
<primitive id="vm" class="ocf" provider="test" type="Recorder">
  <meta_attributes id="vm-meta">
    <nvpair id="vm-migrate" name="allow-migrate" value="true"/>
  </meta_attributes>
  <operations>{0}</operations>
</primitive>
"""
_VM_LOCATION = '<rsc_location id="vm-{0}" rsc="vm" node="{0}" score="{1}"/>'


@dataclass(frozen=True)
class Scenario:
    trigger: str
    action: str
    node: str
    outcome: str
    disturbance: str

    def __str__(self):
        return f"{self.trigger}.{self.action}.{self.outcome}.{self.disturbance}"

    @property
    def resource(self):
        """The resource of the call under test."""
        return "vm" if self.trigger == "migration" else "db"

    def cib(self, *, prefers_n2=False):
        """Return the configuration, which Pacemaker loads and clusterd imports."""
        resources = _DATABASE.format(
            self._timeout("monitor"), self._operations("db", _ACTIONS)
        )
        constraints = _CONSTRAINTS
        if self.resource == "vm":
            resources += _VM.format(self._operations("vm", _VM_ACTIONS))
            constraints += _VM_LOCATION.format("n1", 100)
            if prefers_n2:
                constraints += _VM_LOCATION.format("n2", 5000)
        elif prefers_n2:
            constraints += _PREFER_N2
        return _CIB.format(resources=resources, constraints=constraints)

    def _operations(self, resource, actions):
        # Only the replica's failed stop has the default, which clusterd repeats.
        blocks = self.action == "stop" and self.trigger != "replica_crash"
        on_fail = {"stop": 'on-fail="block"'} if blocks else {}
        return "".join(
            f'<op id="{resource}-{each}" name="{each}" interval="0"'
            f' timeout="{self._timeout(each)}" {on_fail.get(each, "")}/>'
            for each in actions
        )

    def _timeout(self, action):
        tested = "notify" if self.action.startswith(("pre-", "post-")) else self.action
        is_short = self.outcome == "timeout" and action == tested
        return f"{SHORT_TIMEOUT}s" if is_short else "60s"


SCENARIOS = tuple(
    Scenario(*call, outcome, disturbance)
    for call, outcome, disturbance in product(CALLS_UNDER_TEST, OUTCOMES, DISTURBANCES)
)


class Manager(Protocol):
    """A cluster of n1, n2 and n3, whose agents call `service`."""

    service: Service

    def reset(self, cib):
        """Start these resources with `SCORES` and without a history, and settle."""

    def change_constraints(self, cib):
        """Apply a configuration that differs only in its constraints."""

    def set_score(self, node, score):
        """Set a promotion score as the agent would."""

    def standby(self, node):
        """Put a node in standby, without waiting for its resources."""

    def run(self, seconds):
        """Let time pass."""

    def until(self, what, condition):
        """Let time pass until the condition holds."""

    def settle(self):
        """Let time pass until nothing runs and nothing is planned."""


def play(scenario, manager):
    """Return the calls that the agents get from the trigger on."""
    service = manager.service
    manager.reset(scenario.cib())
    assert service.nodes_of("db") == ["n1", "n2", "n3"]
    assert service.nodes_of("db", "promoted") == service.nodes_of("app") == ["n1"]

    service.record(hold=(scenario.resource, scenario.action, scenario.node))
    match scenario.trigger:
        case "switchover" | "migration":
            manager.change_constraints(scenario.cib(prefers_n2=True))
        case "primary_error":
            service.fail_next_monitor("db", "n1")
        case "primary_crash":
            service.crash("db", "n1")
        case "replica_crash":
            service.crash("db", "n2")
    manager.until("the call under test", lambda: service.held)

    if scenario.disturbance == "score":
        manager.set_score("n3", SCORES["n3"] - 10)
    elif scenario.disturbance == "standby":
        manager.standby("n3")
    if scenario.disturbance != "undisturbed":
        manager.run(REACTION_TIME)
    assert not service.held.ended, "the call ended before the disturbance took effect"

    service.held.outcome = scenario.outcome
    manager.until("the end of the call under test", lambda: service.held.ended)
    manager.settle()
    return list(service.calls)
