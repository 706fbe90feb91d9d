"""Disks that are slow or full, and heal."""

from clusterd.sim.computers import Computer
from clusterd.sim.dice import SeededDice
from clusterd.sim.fault import Fault


def slow_disk(victim: Computer, dice: SeededDice) -> Fault:
    """Let every save take much longer."""
    victim.disk.slowness = dice.pick((20.0, 200.0, 1000.0))
    text = f"disk of {victim.name} {victim.disk.slowness:g} times slower"

    def heal() -> None:
        victim.disk.slowness = 1.0

    return Fault(text=text, heal=heal)


def full_disk(victim: Computer) -> Fault:
    """Let the next save fail; somebody makes room and starts the daemon again."""
    victim.disk.is_full = True

    def heal() -> None:
        victim.disk.is_full = False
        victim.start_daemon()
        # One that has yet to hear of a failed save ends only then.
        victim.world.after(victim.disk.habits.fastest, victim.start_daemon)

    return Fault(text=f"disk of {victim.name} is full", heal=heal)
