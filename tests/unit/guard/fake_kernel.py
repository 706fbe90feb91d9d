"""An in-memory host for the guard: clock, addresses, filter, processes and state."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace

from clusterd.guard.addresses import LeasedAddresses
from clusterd.guard.enforcer import LeaseEnforcer
from clusterd.guard.state_file import GuardState
from clusterd.host.helpers.guard_protocol import (
    Enforcement,
    Hold,
    Lease,
)
from clusterd.netlink.addresses import Address, ConfiguredAddress
from clusterd.netlink.messages import NetlinkError

VIP = Hold(resource="vip", address=Address(ip="192.0.2.9", prefix=24, nic="eth0"))
OTHER = Hold(resource="web", address=Address(ip="2001:db8::9", prefix=64, nic="eth0"))


@dataclass
class FakeKernel:
    """Implements all of the enforcer's dependencies; `log` records the calls."""

    now: float = 100.0
    log: list[str] = field(default_factory=list)
    valid: dict[Address, int] = field(default_factory=dict)
    leased: dict[str, float] = field(default_factory=dict)
    kept: dict[str, float] = field(default_factory=dict)
    errors: dict[str, str] = field(default_factory=dict)
    silenced: set[str] = field(default_factory=set)
    is_flushed: bool = False
    slow: float = 0.0
    slow_filter: float = 0.0
    broken_nic: str = ""
    unkillable: set[str] = field(default_factory=set)
    state: GuardState = field(default_factory=GuardState)
    until: float = 0.0
    port: int = 7
    is_full: bool = False
    is_locked: bool = False
    records: dict[str, int] = field(default_factory=dict)
    """Stop records, by resource."""
    teardown: Mapping[str, object] | None = None
    frozen: set[str] = field(default_factory=set)
    can_disconnect: bool = True
    can_freeze: bool = True
    forcible: set[str] = field(default_factory=set)
    starved_for: tuple[list[str], bool] | None = None
    can_reset: bool = True
    resets: list[tuple[float, list[str]]] = field(default_factory=list)

    def clock(self) -> float:
        """Return the simulated time."""
        return self.now

    def put(self, address: Address, *, valid: int) -> None:
        """Add an address or set its lifetime; takes `slow` seconds."""
        self.now += self.slow
        if address.nic == self.broken_nic:
            raise NetlinkError(19, "No such device")
        self.log.append(f"put {address.ip} {valid}")
        self.valid[address] = valid

    def delete(self, address: Address) -> bool:
        """Remove an address; fails while `is_locked`."""
        if self.is_locked:
            raise NetlinkError(16, "Device or resource busy")
        self.log.append(f"delete {address.ip}")
        return self.valid.pop(address, None) is not None

    def all(self) -> list[ConfiguredAddress]:
        """Return every address."""
        return [
            ConfiguredAddress(address=a, valid=v, mark=0) for a, v in self.valid.items()
        ]

    def locate(self, ip: str, nic: str) -> list[ConfiguredAddress]:
        """Return the address on `nic`, or on any interface but `lo`."""
        found = [each for each in self.all() if each.address.ip == ip]
        if nic:
            return [each for each in found if each.address.nic == nic]
        return [each for each in found if each.address.nic != "lo"]

    def install(
        self, ips: Collection[str], seconds: float, pinned: Collection[str]
    ) -> None:
        """Rebuild the filter."""
        self.is_flushed = False
        self.renew(ips, seconds, pinned)
        self.log.append("install")

    def renew(
        self, ips: Collection[str], seconds: float, pinned: Collection[str]
    ) -> bool:
        """Replace all elements; refused after a flush."""
        self.leased = {}
        self.now += self.slow_filter
        return self.admit(ips, seconds, pinned)

    def admit(
        self, ips: Collection[str], seconds: float, pinned: Collection[str]
    ) -> bool:
        """Add elements; refused after a flush."""
        if self.is_flushed:
            return False
        self.leased.update(dict.fromkeys([*ips, *pinned], seconds))
        return True

    def cut_off(self, ips, pinned, kept, seconds):
        self.kept = {} if self.is_flushed else dict.fromkeys(kept, seconds)
        return self.renew([*ips, *kept], 0.0, pinned)

    def withdraw(self, ips: Iterable[str]) -> None:
        """Remove elements from the filter."""
        for ip in ips:
            self.leased.pop(ip, None)
            self.log.append(f"withdraw {ip}")

    def silence(self, ips):
        self.silenced.update(ips)

    def unsilence(self, ip):
        self.silenced.discard(ip)

    def kill(self, instances: Iterable[str]) -> tuple[str, ...]:
        """Kill the instances; return those in `unkillable`."""
        doomed = tuple(instances)
        self.log += [f"kill {each}" for each in doomed]
        return tuple(each for each in doomed if each in self.unkillable)

    def disconnect(self, instances, seconds):
        if not self.can_disconnect:
            raise OSError(1, "Operation not permitted")
        self.log += [f"disconnect {each}" for each in sorted(instances)]

    def spare(self, instances):
        self.log += [f"thaw {each}" for each in instances if each in self.frozen]
        self.frozen.difference_update(instances)

    def freeze(self, instances, has_time):
        if not self.can_freeze or not has_time():
            raise OSError("a process is outside its cgroup")
        self.frozen.update(instances)

    def thaw(self, addresses):
        self.frozen.clear()
        self.log += [f"announce {each.ip}" for each in addresses]

    def unstopped(self, resources):
        return {each: self.records[each] for each in resources if each in self.records}

    def stop_errors(self, resources):
        return {each: self.errors[each] for each in resources if each in self.errors}

    def announce_connection(self):
        self.log.append("connected")

    def start_teardown(self, steps, start):
        self.teardown = steps
        self.log.append(f"teardown {' '.join(steps)} from {start:g}")

    def is_tearing_down(self):
        return self.teardown is not None

    def ends_by_force(self, instance):
        return instance in self.forcible

    def expect_reset(self, resources, *, is_class_fence):
        self.starved_for = (resources, is_class_fence)

    def reset(self, resources):
        if not self.can_reset:
            raise OSError(1, "Operation not permitted")
        self.resets.append((self.now, resources))

    def end_teardown(self, failed=()):
        for name in self.teardown.keys() - failed:
            del self.records[name]
        self.teardown = None

    def save(self, state: GuardState) -> None:
        """Store the state; fails while `is_full`."""
        if self.is_full:
            raise OSError(28, "No space left on device")
        self.state = state
        self.log.append(f"note {len(state.held)}")

    def save_deadline(self, until: float) -> None:
        """Store the deadline."""
        self.until = until


def make_enforcer(
    kernel: FakeKernel, *, with_nft: bool = True, watchdog: float = 0.0
) -> LeaseEnforcer:
    """Return an enforcer that runs on `kernel`."""
    return LeaseEnforcer(
        addresses=LeasedAddresses(kernel, kernel if with_nft else None, kernel.clock),
        store=kernel,
        enforcement=Enforcement.NFT if with_nft else Enforcement.KERNEL_LIFETIME,
        host=kernel,
        clock=kernel.clock,
        watchdog=watchdog,
    )


def lease(
    enforcer: LeaseEnforcer, until: float, session: int = 1, **exclusive: str
) -> None:
    """Send a lease; the keywords map instances to their release classes."""
    longer = Lease(until=until, session=session, exclusive=exclusive)
    assert enforcer.handle(longer) is None


def after(seconds, kernel, enforcer):
    """Advance the clock and run the enforcer's tick."""
    kernel.now += seconds
    enforcer.tick()


def restarted(kernel):
    kernel.teardown = None
    enforcer = make_enforcer(kernel, watchdog=kernel.state.watchdog)
    until = replace(kernel.state.lease, until=kernel.until)
    enforcer.resume(replace(kernel.state, lease=until))
    return enforcer


def events(enforcer):
    return [each["event"] for each in enforcer.events]
