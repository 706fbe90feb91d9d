"""Hold the start of a RabbitMQ node back until it can lose no queue."""

import json
import os
import time

from clusterd.builtin_agents.rabbitmq.erlang import PortError
from clusterd.builtin_agents.rabbitmq.node import RabbitNode
from clusterd.builtin_agents.rabbitmq.sides import (
    Side,
    dropped_queues,
    name_some,
    queues_needing,
    queues_of,
)
from clusterd.builtin_agents.rabbitmq.start_order import (
    BLANK,
    DATA,
    SERVING,
    Report,
    StartPlan,
    plan_start,
)
from clusterd.ocf.board import Board
from clusterd.ocf.call import Call
from clusterd.ocf.faults import BadArguments, Failed
from clusterd.ocf.journal import log_info, log_warning
from clusterd.ocf.memory import Memory
from clusterd.ocf.process import remove
from clusterd.ocf.safe_files import replace_file

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping
    from typing import NoReturn

POLL_INTERVAL = 0.5
"""Polling interval in seconds for the other members' states."""
REPORT_TIMEOUT = 5.0
"""Seconds for which a node that could start first waits for the others' states."""
_CLAIM = "+"
"""Ends the published list of a node that starts first."""
_FAILED = "!"
"""Ends the published list of a node that was to start first, but could not."""


class Admission:
    """The checks and the wait before one start of the local node.

    `nodes` has the RabbitMQ node of each member. `stored_queues` returns the JSON of
    the queues in its data. `sides` are the views of the running nodes that it joins.
    """

    def __init__(
        self,
        call: Call,
        node: RabbitNode,
        nodes: "Mapping[str, str]",
        stored_queues: "Callable[[], str]",
    ) -> None:
        self._call = call
        self._node = node
        self._nodes = nodes
        self._stored_queues = stored_queues
        self._here = next(each for each in nodes if nodes[each] == node.name)
        self._states = Board(call, "rabbitmq")
        self._orders = Board(call, "rabbitmq-order", suffix="order")
        self._unshared_file = f"{node.directory}.unshared-queues"
        self._drop_file = f"{node.directory}.drop-queues"
        self._was_refused = os.access(self._unshared_file, os.F_OK)
        self._is_blank = not node.has_data
        self._ran_with = self._read_ran_with()
        self._has_ended_together = False
        self._has_forced = False
        self._may_be_new = False
        self.sides: dict[str, Side] = {}

    def await_turn(self, *, has_lost: bool) -> StartPlan:
        """Wait until the node may start, and return how. Raises Failed, BadArguments.

        `has_lost`: its data lists nodes that are no longer members.
        """
        self._orders.withdraw()
        self._publish_order(has_claim=False)
        self._states.tell(BLANK if self._is_blank else DATA)
        until, told = time.monotonic() + REPORT_TIMEOUT, ""
        while (plan := self._plan(has_lost=has_lost, until=until)).wait:
            if plan.needs_operator:
                self._refuse_with_all(plan.wait)
            self._publish_order(has_claim=plan.is_first)
            if not self._call.remaining(reserve=2.0):
                raise Failed(plan.wait)
            if plan.wait != told:
                log_info(told := plan.wait)
            time.sleep(POLL_INTERVAL)
        if self.sides:
            self._require_safe_join()
        elif plan.is_first and self._ran_with and len(self._nodes) > 1:
            self._force_load()
        remove(self._unshared_file)
        remove(self._drop_file)
        return plan

    def finish(self, *, has_started: bool) -> None:
        """After a failed start, let another node start first."""
        if not self._has_forced:
            return
        remove(self._node.force_load)
        if not has_started:
            try:
                self._orders.tell(",".join(self._ran_with) + _FAILED)
            except Failed as error:
                log_warning(str(error))

    def _read_ran_with(self) -> list[str]:
        """Return the members that ran when this node ended; empty if unknown."""
        if not (nodes := self._node.ran_with()):
            return []
        if os.access(self._node.force_load, os.F_OK):
            return [self._here]
        if self._was_refused:  # The others have served on without it.
            return list(self._nodes)
        return [e for e in self._nodes if e == self._here or self._nodes[e] in nodes]

    def _publish_order(self, *, has_claim: bool) -> None:
        if self._ran_with:
            self._orders.tell(",".join(self._ran_with) + (_CLAIM if has_claim else ""))

    def _plan(self, *, has_lost: bool, until: float) -> StartPlan:
        # An order is published before its state and outlasts it, so none is missed.
        states, orders = self._states.read(), self._orders.read()
        states[self._here] = BLANK if self._is_blank else DATA
        silent = self._ask_members(states)
        if self.sides:
            return StartPlan()
        if silent:
            member, why = next(iter(silent.items()))
            is_apart = self._is_apart_from(silent)
            # Such a node would start with its own tables, and serve beside the others.
            if self._is_blank or (is_apart and any(silent.values())):
                return StartPlan(wait=f"waiting for {member}: {why or 'it is paused'}")
            return StartPlan()
        reports = {
            name: _parse_report(state, orders.get(name, ""))
            for name, state in states.items()
            if state != SERVING
        }
        if all(states.get(each) == BLANK for each in self._nodes):
            self._require_no_former_data()
        for name, each in reports.items():
            if name != self._here and each.has_claim and self._here in each.ran_with:
                self._has_ended_together = True
        return plan_start(
            self._here,
            list(self._nodes),
            reports,
            failed={
                name: _parse_report(DATA, order)
                for name, order in orders.items()
                if order.endswith(_FAILED) and name not in states
            },
            has_lost=has_lost,
            is_patient=time.monotonic() < until,
        )

    def _ask_members(self, states: "Mapping[str, str]") -> dict[str, str]:
        """Fill `sides`; return the members that are said to serve but give no view.

        Each has the error of its query, or none if it is paused.
        """
        silent = {}
        asked = [each for each in self._nodes if states.get(each) == SERVING]
        # The cluster has no state of a broker that runs on a node without its daemon.
        if not asked and self._ran_with:
            asked = [each for each in self._nodes if each not in states]
        for each in asked:
            try:
                side = self._node.side(self._nodes[each])
            except OSError as error:
                if each in states and not _is_stopped(error):
                    silent[each] = str(error)
                continue
            if side.running:
                self.sides[self._nodes[each]] = side
            elif each in states:
                silent[each] = ""
        return silent

    def _require_safe_join(self) -> None:
        node, sides = self._node, self.sides.values()
        is_member = any(node.name in each.members for each in sides)
        if self._is_blank:
            needing = {q for each in sides for q in queues_needing(node.name, each)}
            if is_member and needing:
                raise BadArguments(
                    f"{node.directory} is empty, but queues need this node's data:"
                    f" {name_some(sorted(needing))}. Mount or restore it; to give them"
                    f" up, run `rabbitmqctl forget_cluster_node {node.name}` on another"
                    " node"
                )
        elif not is_member:
            raise BadArguments(
                f"the data in {node.directory} does not belong to the RabbitMQ cluster"
                f" of {', '.join(self.sides)}; move it away to let this node join them"
            )
        elif self._may_be_ahead():
            self._require_shared_queues()

    def _may_be_ahead(self) -> bool:
        """Return whether this node may know queues that the running nodes never had.

        Otherwise a queue that they lack was deleted while this node was stopped. After
        a power failure of several nodes, each has only its own changes for certain.
        """
        running = [name for name, node in self._nodes.items() if node in self.sides]
        return self._is_apart_from(running) or self._has_ended_together

    def _is_apart_from(self, members: "Iterable[str]") -> bool:
        """Return whether this node is known to have run on without these members."""
        ran_with = set(self._ran_with)
        return self._was_refused or (bool(ran_with) and ran_with.isdisjoint(members))

    def _require_shared_queues(self) -> None:
        if os.access(self._drop_file, os.F_OK):
            log_warning(
                f"joining without comparing the queues: {self._drop_file} exists"
            )
            return
        own = queues_of(json.loads(self._stored_queues()))
        sides = self.sides.values()
        if dropped := sorted({q for each in sides for q in dropped_queues(own, each)}):
            listed = "".join(f"{each}\n" for each in dropped)
            replace_file(self._unshared_file, listed, durable=True)
            others = ", ".join(k for k, v in self._nodes.items() if v in self.sides)
            resource = self._call.instance.partition(":")[0]
            raise BadArguments(
                f"joining {others} would drop queues that only this node has:"
                f" {name_some(dropped)}. To keep them, run the action `force-boot` here"
                f" and stop RabbitMQ on {others}, which loses the newer users and"
                f" bindings there; to give them up, run `touch {self._drop_file}`."
                f" Then run `clusterctl cleanup {resource}`"
            )

    def _require_no_former_data(self) -> None:
        if self._may_be_new:
            return
        if problem := Memory(self._call).missing_data():
            self._refuse_with_all(problem)
        self._may_be_new = True

    def _refuse_with_all(self, why: str) -> "NoReturn":
        """Fail once the others have seen this node's state, and so the same cause."""
        time.sleep(min(4 * POLL_INTERVAL, self._call.remaining(reserve=2.0)))
        raise BadArguments(why)

    def _force_load(self) -> None:
        """Keep Mnesia from waiting for the nodes that now wait for this one."""
        if not os.access(self._node.force_load, os.F_OK):
            self._has_forced = True
            replace_file(self._node.force_load, "")


def _parse_report(state: str, order: str) -> Report:
    ran_with = [each for each in order.rstrip(_CLAIM + _FAILED).split(",") if each]
    return Report(state, ran_with, has_claim=order.endswith(_CLAIM))


def _is_stopped(error: OSError) -> bool:
    """Return whether a query has failed because the host runs no such node."""
    if isinstance(error, PortError):
        return error.is_refused
    return isinstance(error, ConnectionRefusedError)
