"""JSON output types for `clusterctl fencing`; only types, so that it imports fast."""

from typing import NotRequired, TypedDict


class FenceDeviceDocument(TypedDict):
    """One fence device. `runs_on` lists the nodes that monitor it.

    `hosts` is its static host list; if empty, the device is queried as `check` says.
    `targets` lists the nodes it would fence, and is set only by `fencing device show`.
    `failure` is set if the device has failed and works on no node, and says why.
    """

    name: str
    agent: str
    check: str
    hosts: list[str]
    runs_on: list[str]
    targets: NotRequired[list[str]]
    failure: NotRequired[str]


class FenceStepDocument(TypedDict):
    """One step of a fencing and its timeout; `source` is the setting behind it.

    `counts`: the step must finish before the node counts as fenced.
    """

    level: int
    device: str
    what: str
    seconds: float
    source: str
    counts: bool


class TargetDocument(TypedDict):
    """How a node would be fenced; `problem` is why that would fail, or empty.

    `total` is the worst-case duration and `limit` is `fencing-timeout`, in seconds.
    `reset` is the time from lease expiry until the node's watchdog has reset it; 0
    without a watchdog.
    """

    node: str
    action: str
    links: list[FenceStepDocument]
    total: float
    limit: float
    problem: str
    reset: float


class FencingEntryDocument(TypedDict):
    """One fencing operation. `ended_wall` is 0 while it is in progress."""

    number: int
    target: str
    action: str
    state: str
    reason: str
    requested_by: str
    began_wall: float
    ended_wall: float
    delegate: str
    detail: str


class FencingDocument(TypedDict):
    """The fencing devices, targets, problems and history."""

    enabled: bool
    devices: list[FenceDeviceDocument]
    targets: list[TargetDocument]
    fencings: list[FencingEntryDocument]
    faults: list[str]
    advice: list[str]
    now_wall: float


class MemberDocument(TypedDict):
    """A member's state in the log: `pending`, `online`, `lost` or `offline`.

    `proof` says why an offline node counts as offline: `lease`, `released`, `fenced` or
    `confirmed`; otherwise it is empty. Only the last two cover programs that the
    cluster does not manage. `is_suspended`: the node is in standby or maintenance, or
    the whole cluster is in maintenance.
    """

    name: str
    state: str
    proof: str
    is_suspended: bool


class MembershipDocument(TypedDict):
    """All members; without quorum, as last known."""

    has_quorum: bool
    members: list[MemberDocument]


class TrialDocument(TypedDict):
    """The result of testing one device from one node."""

    device: str
    node: str
    passed: bool
    text: str


class FencingTestDocument(TypedDict):
    """The result of a non-disruptive test of the devices that fence `target`."""

    target: TargetDocument
    trials: list[TrialDocument]
