"""`python -m tests.lab.storm`: play rounds of random faults, and judge each."""

import argparse
import random
import sys
import time

from clusterd.safety.timing import PROFILES
from tests.lab.demo import privileges
from tests.lab.demo.screen import Row, Screen
from tests.lab.demo.stage import LIMIT, Stage, boot_now, stage, switched, wall_now
from tests.lab.demo.trial import SLACK
from tests.lab.host import LabFault
from tests.lab.power import PowerSwitch
from tests.lab.probe import LIMIT as REQUEST_LIMIT
from tests.lab.storm.blows import BY_NAME
from tests.lab.storm.ledger import Ledger
from tests.lab.storm.verdict import Round, outages, wrongly_fenced, wrongly_lost
from tests.lab.storm.weather import Strike, besiege, draw
from tests.lab.traffic import outage

HEAD = ("round", "outage", "healed after", "what struck", "what broke")


def main() -> int:
    """Play; return 0 only if every promise was kept in every round."""
    parser = argparse.ArgumentParser(prog="scripts/storm", description=__doc__)
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument(
        "--blows", metavar="A,B", help=f"only these: {', '.join(BY_NAME)}"
    )
    parser.add_argument(
        "--siege",
        type=float,
        metavar="SECONDS",
        help="one round instead: all nodes are starved of CPU for so long",
    )
    parser.add_argument(
        "--timing", choices=PROFILES, default="", help="of `clusterctl cluster init`"
    )
    parser.add_argument(
        "--fencing", action="store_true", help="the cluster can switch its nodes off"
    )
    options = parser.parse_args()
    names = options.blows.split(",") if options.blows else list(BY_NAME)
    if unknown := set(names) - set(BY_NAME):
        parser.error(f"no blow is named {', '.join(sorted(unknown))}")
    blows = [BY_NAME[each] for each in names]
    privileges.ensure("tests.lab.storm", sys.argv[1:])
    rounds: list[Round] = []
    dice = random.Random(options.seed)  # noqa: S311  # The weather, not a secret.
    screen = Screen(HEAD, on_stderr=False)
    with (
        screen,
        stage(screen, keep=False, timing=options.timing) as built,
        switched(built, is_known=options.fencing) as switch,
    ):
        ledger = Ledger(built.cluster)
        try:
            nodes = [each.name for each in built.lab.nodes]
            weather = (
                [besiege(BY_NAME["cpu-starved"], nodes, options.siege)]
                if options.siege
                else (draw(dice, blows, nodes) for _ in range(options.rounds))
            )
            for number, strikes in enumerate(weather, start=1):
                rounds.append(play(built, switch, ledger, number, strikes))
                screen.add(_row(rounds[-1]))
                if rounds[-1].breaches:
                    break  # The next round would begin with a broken cluster.
        finally:
            ledger.stop()
    for name, count, middle, worst in outages(rounds):
        screen.say(f"{name:16} {count:4}  median {middle:6.2f} s  worst {worst:6.2f} s")
    screen.say(f"acknowledged writes: {ledger.acknowledged}")
    if options.fencing:
        screen.say(f"nodes switched off by the cluster: {len(switch.log)}")
    screen.say("a promise was BROKEN" if rounds[-1].breaches else "no promise broken")
    return 1 if rounds[-1].breaches else 0


def play(
    built: Stage,
    switch: PowerSwitch,
    ledger: Ledger,
    number: int,
    strikes: tuple[Strike, ...],
) -> Round:
    """Strike and heal by the clock, wait until all is well, and judge."""
    wall, start = wall_now(), boot_now()
    built.struck_at = start
    breaches = []
    switched_before = len(switch.log)
    healed = recovered = start
    built.screen.doing(f"round {number}: {_names(strikes)}")
    try:
        _follow(built, switch, strikes, start)
        healed = boot_now()
        built.cluster.wait(
            "everything runs everywhere", lambda: _is_back(built, switch), LIMIT
        )
        recovered = boot_now()
        built.cluster.ctl(built.lab.nodes[0], "cleanup", "--yes", "--no-wait")
        built.cluster.wait(
            "the failures are forgotten",
            lambda: built.is_whole() and not _failures(built),
            LIMIT,
        )
    except LabFault as lack:
        breaches.append(str(lack))
    time.sleep(REQUEST_LIMIT + SLACK)  # A failed request is known at its time limit.
    doubles = built.holders.double_seconds(start)
    if doubles:
        breaches.append(f"two holders for {doubles:.3f} s")
    if not breaches:  # Else nobody may be there to be asked.
        breaches += [f"{name} was acknowledged and is gone" for name in ledger.audit()]
    fenced = [node for _, _, node in switch.log[switched_before:]]
    innocent = wrongly_fenced(fenced, strikes)
    breaches += [f"{node} was fenced for no reason" for node in innocent]
    history = built.cluster.history(wall)
    lost = wrongly_lost(history, strikes, len(built.lab.nodes))
    breaches += [f"{node} was declared lost for no reason" for node in lost]
    return Round(
        number=number,
        strikes=strikes,
        outage_s=outage(built.traffic.since(start)).seconds,
        healed_s=recovered - healed,
        breaches=tuple(breaches),
    )


def _is_back(built: Stage, switch: PowerSwitch) -> bool:
    """Switch on who was fenced, as an operator would; tell whether all runs."""
    for node in built.lab.nodes:
        with switch.lock:
            if not node.is_up:
                BY_NAME["power-cut"].heal(built, node)
    return built.is_whole()


def _failures(built: Stage) -> int:
    status = built.cluster.status()
    return len(status["failures"]) if status is not None else 0


def _follow(
    built: Stage, switch: PowerSwitch, strikes: tuple[Strike, ...], start: float
) -> None:
    """Do what the weather says, when it says so."""
    begins = [(each.begin, each, each.blow.strike) for each in strikes]
    ends = [(each.end, each, each.blow.heal) for each in strikes]
    for at, strike, act in sorted([*begins, *ends], key=lambda each: each[0]):
        time.sleep(max(0.0, start + at - boot_now()))
        node = built.lab.node(strike.node)
        with switch.lock:
            # Whatever else struck a node has ended with its power.
            if node.is_up or strike.blow.name == "power-cut":
                act(built, node)


def _names(strikes: tuple[Strike, ...]) -> str:
    return ", ".join(
        f"{each.node} {each.blow.name} {each.begin:.1f}-{each.end:.1f} s"
        for each in strikes
    )


def _row(played: Round) -> Row:
    return Row(
        cells=(
            str(played.number),
            f"{played.outage_s:.2f} s",
            f"{played.healed_s:.2f} s",
            _names(played.strikes).replace(", ", "\n"),
            "\n".join(played.breaches),
        ),
        is_bad=bool(played.breaches),
    )


if __name__ == "__main__":
    sys.exit(main())
