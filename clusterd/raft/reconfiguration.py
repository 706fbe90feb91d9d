"""Apply simple and joint configuration changes (Raft thesis, chapter 4).

The functions never modify their arguments. They return a new configuration with new
progress records, or raise InvalidConfChangeError.
"""

import copy
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass

from clusterd.raft.conf_change import Change, ChangeKind, ConfChange
from clusterd.raft.entry import NOBODY, ConfState
from clusterd.raft.progress import Progress

ProgressFactory = Callable[[bool], Progress]
"""Creates the progress of a new member; the argument is `is_learner`."""


class InvalidConfChangeError(ValueError):
    """The change is not valid for the current configuration, which is kept."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TrackerConfig:
    """A Raft configuration with the progress of each member."""

    conf_state: ConfState
    progress: Mapping[int, Progress]


class _Draft:
    """A mutable copy of a configuration that is being changed."""

    def __init__(self, config: TrackerConfig, new_progress: ProgressFactory) -> None:
        conf_state = config.conf_state
        self.incoming = set(conf_state.voters)
        self.outgoing = set(conf_state.voters_outgoing)
        self.learners = set(conf_state.learners)
        self.learners_next = set(conf_state.learners_next)
        # Copies, because a change that fails halfway must leave no trace.
        self.progress = {
            node: copy.copy(progress) for node, progress in config.progress.items()
        }
        self._new_progress = new_progress

    def apply(self, changes: Iterable[Change]) -> None:
        for change in changes:
            if change.node != NOBODY:
                self._apply_one(change.kind, change.node)
        if not self.incoming:
            raise InvalidConfChangeError("removed all voters")

    def _apply_one(self, kind: ChangeKind, node: int) -> None:
        match kind:
            case ChangeKind.ADD_NODE:
                self._make_voter(node)
            case ChangeKind.ADD_LEARNER:
                self._make_learner(node)
            case ChangeKind.REMOVE_NODE:
                self._remove(node)
            case ChangeKind.UPDATE_NODE:
                pass

    def _make_voter(self, node: int) -> None:
        if node not in self.progress:
            self.progress[node] = self._new_progress(False)  # noqa: FBT003  # Callable
        self.progress[node].is_learner = False
        self.learners.discard(node)
        self.learners_next.discard(node)
        self.incoming.add(node)

    def _make_learner(self, node: int) -> None:
        progress = self.progress.get(node)
        if progress is None:
            self.progress[node] = self._new_progress(True)  # noqa: FBT003  # Callable
            self.learners.add(node)
            return
        if progress.is_learner:
            return
        self._remove(node)
        self.progress[node] = progress
        # Voters and learners are disjoint: an outgoing voter is demoted later.
        if node in self.outgoing:
            self.learners_next.add(node)
        else:
            progress.is_learner = True
            self.learners.add(node)

    def _remove(self, node: int) -> None:
        self.incoming.discard(node)
        self.learners.discard(node)
        self.learners_next.discard(node)
        if node not in self.outgoing:
            self.progress.pop(node, None)

    def leave_joint(self) -> None:
        for node in self.learners_next:
            self.progress[node].is_learner = True
        self.learners |= self.learners_next
        self.learners_next.clear()
        for node in self.outgoing - self.incoming - self.learners:
            del self.progress[node]
        self.outgoing.clear()

    def finish(self, *, auto_leave: bool = False) -> TrackerConfig:
        voters = self.incoming | self.outgoing
        assert not self.learners & voters, "voters and learners overlap"
        assert self.learners_next <= self.outgoing, "learners_next is not outgoing"
        assert self.outgoing or not auto_leave, "auto_leave without joint config"
        assert set(self.progress) == voters | self.learners, "progress mismatch"
        return TrackerConfig(
            conf_state=ConfState(
                voters=tuple(sorted(self.incoming)),
                learners=tuple(sorted(self.learners)),
                voters_outgoing=tuple(sorted(self.outgoing)),
                learners_next=tuple(sorted(self.learners_next)),
                auto_leave=auto_leave,
            ),
            progress=self.progress,
        )


def simple(
    config: TrackerConfig, changes: Iterable[Change], new_progress: ProgressFactory
) -> TrackerConfig:
    """Change at most one voter, in one step: old and new majorities overlap.

    Raises InvalidChange.
    """
    if config.conf_state.voters_outgoing:
        raise InvalidConfChangeError("can't apply simple config change in joint config")
    draft = _Draft(config, new_progress)
    draft.apply(changes)
    if len(draft.incoming.symmetric_difference(config.conf_state.voters)) > 1:
        raise InvalidConfChangeError(
            "more than one voter changed without entering joint config"
        )
    return draft.finish()


def enter_joint(
    config: TrackerConfig,
    changes: Iterable[Change],
    new_progress: ProgressFactory,
    *,
    auto_leave: bool,
) -> TrackerConfig:
    """Enter a joint configuration, which may change any number of voters.

    Raises InvalidConfChangeError.
    """
    if config.conf_state.voters_outgoing:
        raise InvalidConfChangeError("config is already joint")
    if not config.conf_state.voters:
        raise InvalidConfChangeError("can't make a zero-voter config joint")
    draft = _Draft(config, new_progress)
    draft.outgoing = set(draft.incoming)
    draft.apply(changes)
    return draft.finish(auto_leave=auto_leave)


def leave_joint(config: TrackerConfig, new_progress: ProgressFactory) -> TrackerConfig:
    """Leave the joint configuration by dropping the outgoing voters.

    Raises InvalidChange if there is none.
    """
    if not config.conf_state.voters_outgoing:
        raise InvalidConfChangeError("can't leave a non-joint config")
    draft = _Draft(config, new_progress)
    draft.leave_joint()
    return draft.finish()


def change(
    config: TrackerConfig, wanted: ConfChange, new_progress: ProgressFactory
) -> TrackerConfig:
    """Apply a configuration change from the log.

    Raises InvalidConfChangeError.
    """
    if wanted.leaves_joint:
        return leave_joint(config, new_progress)
    if wanted.enters_joint:
        return enter_joint(
            config, wanted.changes, new_progress, auto_leave=wanted.auto_leave
        )
    return simple(config, wanted.changes, new_progress)


def restore(conf_state: ConfState, new_progress: ProgressFactory) -> TrackerConfig:
    """Build the configuration recorded in a snapshot."""
    learners = {*conf_state.learners, *conf_state.learners_next}
    voters = {*conf_state.voters, *conf_state.voters_outgoing}
    members = {node: node in conf_state.learners for node in learners | voters}
    return TrackerConfig(
        conf_state=conf_state,
        progress={
            node: new_progress(is_learner) for node, is_learner in members.items()
        },
    )
