"""The storm on two nodes: the rounds, and what each kind of pair promises."""

import random
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from threading import Event, Thread

from scripts.lab.storm import checks, schedule
from scripts.lab.storm.faults import FAULTS, PAIR_FAULTS, Heal
from scripts.lab.storm.inspection import ViolationError, await_clean
from scripts.lab.storm.rounds import LASTING_SECONDS, RoundRunner
from scripts.lab.storm.schedule import ADMINISTRATOR, ROLES, Injection, Placement, Plan
from scripts.lab.storm.workload import APP_PORT, PAIR, value_at

IDLE_LOST, HOLDER_LOST = LOSSES = ("idle-lost", "holder-lost")
"""Rounds without a command, in which one node has everything exclusive."""
_CLEAN = ("reboot", "daemon-stopped")
_DEATHS = ("power-cut", "daemon-frozen")
_UNPLUGGED = ("black-hole", "cable-pulled")
_ALL_LOSSES = (*_CLEAN, *_DEATHS, "partition", *_UNPLUGGED)
_REQUEST_PERIOD = 0.05
_ADMINISTRATOR_PERIOD = 9
"""Every so many rounds belong to `administrator.py`."""


def default_faults(kind: str) -> tuple[str, ...]:
    """Return the faults and the kinds of loss that make sense for this pair."""
    faults = (each for each in FAULTS if each != "share-lost" or kind == "storage")
    return (*faults, *LOSSES, ADMINISTRATOR)


def draw(
    kind: str,
    seed: int,
    number: int,
    placement: Placement,
    choices: tuple[Sequence[str], Sequence[str]],
) -> Plan:
    """Return a round from these commands and faults. Every second one is a loss."""
    commands, names = choices
    faults = [each for each in names if each in FAULTS]
    losses = [each for each in names if each in LOSSES]
    is_due = number % _ADMINISTRATOR_PERIOD == 0 or not (faults or losses)
    if ADMINISTRATOR in names and is_due:
        only = [ADMINISTRATOR]
        return schedule.draw(seed, number, placement, commands, only, nodes=PAIR)
    if act := schedule.database_act(number, names):
        return schedule.draw(seed, number, placement, commands, [act], nodes=PAIR)
    if losses and not (faults and number % 2):
        turn = (number // 2 - 1 if faults else number - 1) % len(losses)
        return _draw_loss(kind, losses[turn], f"{seed}/{number}", placement, faults)
    # Those of a pair are the point here, so they come more often.
    faults += 2 * [each for each in faults if each in PAIR_FAULTS]
    plan = schedule.draw(seed, number, placement, commands, faults, nodes=PAIR)
    # What survives a lasting fault depends on the command; the losses check that.
    injections = [
        replace(
            each,
            duration=LASTING_SECONDS if each.duration is None else each.duration,
            delay=abs(each.delay) if index else each.delay,  # One node has power.
        )
        for index, each in enumerate(plan.injections)
    ]
    return replace(plan, injections=tuple(injections))


def _draw_loss(
    kind: str, loss: str, seed: str, placement: Placement, faults: Sequence[str]
) -> Plan:
    rng = random.Random(seed)  # noqa: S311
    holder = placement["office"]
    (idle,) = set(PAIR) - {holder}
    node, peer = (idle, holder) if loss == IDLE_LOST else (holder, idle)
    # With `on-doubt: start`, an idle node that lives on takes the address too.
    must_end = kind == "available" and loss == IDLE_LOST
    possible = (*_CLEAN, *_DEATHS) if must_end else _ALL_LOSSES
    names = [rng.choice([each for each in possible if each in faults] or possible)]
    if loss == IDLE_LOST and "share-lost" in faults and rng.random() < 0.3:
        names.insert(0, "share-lost")
    return Plan(
        command=loss,
        node=holder,
        other=idle,
        client=rng.choice(PAIR),
        position=0.0,
        injections=tuple(
            Injection(fault=each, node=node, peer=peer, delay=0.0, duration=None)
            for each in names
        ),
    )


def must_serve(kind: str, fault: str) -> bool:
    """Tell whether the clients must be served while the holder has this fault."""
    if fault in _DEATHS:
        return kind != "bare"
    # An unplugged holder still reaches the lab's share and its power switch.
    return kind in ("available", "witness") or fault not in _UNPLUGGED


def check_fenced(fenced: Sequence[str], injections: Sequence[Injection]) -> list[str]:
    """Check that a node was fenced only after a fault; a reboot is none."""
    faults = [each for each in injections if each.fault != "reboot"]
    if schedule.silenced_nodes(faults):
        return []
    return [f"{node} was fenced for no reason" for node in sorted(set(fenced))]


class PairRunner(RoundRunner):
    """Runs the rounds on two nodes."""

    def run(self, plan: Plan, label: str) -> None:
        """Run the round of a command or a loss. Raises ViolationError."""
        if plan.command not in LOSSES:
            super().run(plan, label)
            return
        self.arrange({**dict.fromkeys(ROLES, plan.node), "coordinator": plan.client})
        with self.checked_round(plan):
            if plan.command == IDLE_LOST:
                with self._uninterrupted(plan.node):
                    self._lose_node(plan, is_served=True)
            else:
                is_served = must_serve(self.site.pair, plan.injections[-1].fault)
                self._lose_node(plan, is_served=is_served)

    def check_losses(self, plan: Plan, lost: Sequence[str]) -> list[str]:
        """Let the silence of one node cost either its lease or its power."""
        found = check_fenced(self.site.fenced, plan.injections)
        if schedule.silenced_nodes(plan.injections):
            return found
        return found + checks.check_losses(lost, (), ())

    def inject(self, injection: Injection) -> Heal:
        """Begin a fault now; with `on-doubt: start`, it may excuse two holders."""
        separations = self.site.observer.separations
        if FAULTS[injection.fault].can_separate:
            separations.add(injection)
        heal = super().inject(injection)

        def heal_and_forget() -> None:
            heal()
            separations.discard(injection)

        return heal_and_forget

    def _lose_node(self, plan: Plan, *, is_served: bool) -> None:
        heals = [self.inject(each) for each in plan.injections]
        time.sleep(LASTING_SECONDS)
        if is_served:
            await_clean(
                self.site,
                f"during {plan.injections[-1].fault}",
                self._unserved,
                timeout=self.timeout,
            )
        for heal in reversed(heals):
            heal()
        self.await_recovery("after the loss", hold=1.0)

    def _addresses(self) -> tuple[str, str]:
        """Return the addresses of the group and the load balancer."""
        config = self.site.last_committed["config"]
        paths = ("resources/vip/params/ip", "load-balancers/web/address")
        return value_at(config, paths[0]), value_at(config, paths[1])

    def _unserved(self) -> list[str]:
        office, web = self._addresses()
        path = "config/load-balancers/web/listeners/http/port"
        ports = {office: APP_PORT, web: value_at(self.site.last_committed, path)}
        database = self.site.postgres
        is_stalled = database is not None and not database.is_served
        return ["not served: no row is written"] * is_stalled + [
            f"not served: a request to {address} failed"
            for address, port in ports.items()
            if self.site.observer.request(address, port) is None
        ]

    @contextmanager
    def _uninterrupted(self, holder: str) -> Iterator[None]:
        """Check that the holder answers every request, and keeps both addresses.

        The load balancer gets no requests here, because the lost node is a member.
        """
        observer, ended = self.site.observer, Event()
        office, web = self._addresses()
        found: set[str] = set()

        def watch() -> None:
            while not ended.wait(_REQUEST_PERIOD):
                response = observer.request(office, APP_PORT)
                view = observer.view(in_full=False).get(holder)
                if response is None or response.host != holder:
                    found.add(f"interrupted: {holder} did not answer on {office}")
                    self.log(f"the request to {office} got {response}")
                if view is None or web not in view.addresses:
                    found.add(f"interrupted: {holder} did not keep {web}")

        thread = Thread(target=watch, daemon=True)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            thread.join()
        if found:
            raise ViolationError(*sorted(found))
