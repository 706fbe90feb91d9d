"""Run resources on this node: its operations, their results and the lease they need.

Full members and remote members share this component. They differ in where the state
comes from and in how results reach the Raft log.
"""

from collections.abc import Callable
from dataclasses import replace
from math import inf
from typing import TypeAlias

from clusterd.executor import effects as executor_effects
from clusterd.executor.inputs import (
    AgentExited,
    Begin,
    Noticed,
    Pause,
    RunnerAttached,
    RunnerLost,
    Wake,
)
from clusterd.executor.inputs import Input as ExecutorInput
from clusterd.executor.machine import ExecutorMachine
from clusterd.executor.reports import logged_id
from clusterd.executor.results import result_without_agent
from clusterd.membership.renewals import Renewals
from clusterd.model.exclusive import release_of, release_setting
from clusterd.model.format_changes import (
    FREEZE_FAILURE_FORMAT,
    MONITOR_EVIDENCE_FORMAT,
    OBSERVED_STOPS_FORMAT,
    PROMOTE_EVIDENCE_FORMAT,
    RECORDED_KILLS_FORMAT,
    REPAIR_REPORT_FORMAT,
    THAW_REPORT_FORMAT,
)
from clusterd.model.helper import Helper
from clusterd.model.membership import MemberState, machine_boot_id
from clusterd.model.names import ResourceName, history_name
from clusterd.model.note import Level, Note
from clusterd.model.reset_rule import ignores_failed_stop
from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import Operation
from clusterd.node.deleted_resources import DeletedResources
from clusterd.node.effects import Effect, LogNote
from clusterd.node.file_gate import FileGate
from clusterd.node.helper_watch import REPORT_AFTER, RUNNER_OUTAGE_MAX, RunnerWatch
from clusterd.node.inputs import (
    FilesWritten,
    GuardAttached,
    GuardFrozen,
    GuardOverdue,
    GuardReleased,
    GuardStalled,
    SecretsInstalled,
)
from clusterd.node.lease import LeaseHolder
from clusterd.node.operations import OperationInbox
from clusterd.node.reset_reports import ResetReports
from clusterd.node.secret_gate import SecretGate
from clusterd.node.settings import NodeSettings
from clusterd.node.supervisor import restartable_primitive
from clusterd.safety.lease import Voters
from clusterd.state.command import Command, ReportRepair, ReportThaw
from clusterd.state.formats import FORMAT_2
from clusterd.state.protection import fail_unleased_address
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import Presence, presence

THAW_GRACE = 5.0
"""Seconds after a thaw in which the freeze is blamed for a failed monitor."""

RunnerInput: TypeAlias = AgentExited | Noticed | RunnerAttached | RunnerLost
GuardInput: TypeAlias = (
    GuardAttached | GuardStalled | GuardReleased | GuardFrozen | GuardOverdue
)
ResultSink: TypeAlias = Callable[[OperationResult, float, int], None]
"""Takes a result, the current time and the number of agents that are still running."""

_STOP_OVERRIDDEN = "OCF_RESKEY_CRM_meta_stop_overridden"
"""For an agent whose monitor knows only its own record; see `ocf.call.Call`."""


class ResourceHost:
    """Connects the operation inbox, the executor and the lease of one node.

    Call `set_time` before each input, and `renew_lease` after each input of the guard.
    """

    def __init__(
        self,
        settings: NodeSettings,
        renewals: Renewals,
        state: Callable[[], Replicated],
        submit_result: ResultSink,
        now: float,
    ) -> None:
        """`state` returns the current state; `settings.timing` is this node's own."""
        self._name = settings.name
        self._renewals = renewals
        self._state = state
        self._submit_result = submit_result
        self._executor = ExecutorMachine(
            settings.name, cores=settings.cores, may_repair=self._may_repair
        )
        self.operations = OperationInbox(settings.name)
        self._deleted = DeletedResources(settings.name)
        self._files = FileGate()
        self._secrets = SecretGate()
        self.lease = LeaseHolder(settings.name, settings.timing, now)
        self._paused: frozenset[ResourceName] = frozenset()
        self._frozen_at: float | None = None
        self._thawed_at = -inf
        self._events: list[Command] = []
        """The history entries to propose."""
        self._reset_reports = ResetReports(settings.name)
        self._executor_at: float | None = None
        self._runner = RunnerWatch(now)
        self._guard_overdue_at = inf if settings.is_witness else now + REPORT_AFTER
        self._now = now
        self._wall = 0.0

    def set_time(self, now: float, wall: float) -> None:
        """Set the boot-time clock and the wall clock, in seconds."""
        self._now, self._wall = now, wall

    def deadline(self) -> float | None:
        """Return when `tick` must be called next, or None."""
        return self._executor_at

    def tick(self) -> list[Effect]:
        """Run the monitors and timeouts that are due."""
        if self._executor_at is None or self._now < self._executor_at:
            return []
        return self.feed_executor(Wake())

    def on_runner(self, event: RunnerInput) -> list[Effect]:
        """Process an input from the runner."""
        match event:
            case RunnerAttached(boot=boot):
                self._renewals.boot = boot
                self._runner.on_attached(boot, self._now)
            case RunnerLost():
                self._runner.on_lost(self._now)
            case AgentExited():
                event = self.operations.with_corrected_time(event)
            case Noticed(instance=instance):
                if self.lease.is_over(self._now) and self.lease.is_leased(instance):
                    return []  # The guard stopped it; this is not a resource failure.
        return self.feed_executor(event)

    def on_guard(self, event: GuardInput) -> None:
        """Record an input from the guard."""
        self._guard_overdue_at = self._now if isinstance(event, GuardStalled) else inf
        match event:
            case GuardAttached():
                self._renewals.has_filter = event.has_filter
                self._renewals.watchdog = event.watchdog
                self._renewals.watchdog_caveat = event.watchdog_caveat
                self._reset_reports.ability = event.reset_ability
                self.lease.on_guard_attached(event, self._state().member(self._name))
            case GuardStalled():
                # Kernel lease timers are no longer renewed: give up the session so that
                # another node takes over.
                self.forfeit_session()
            case GuardReleased(session=session, asked=asked):
                self.lease.on_guard_released(session, asked)
            case GuardOverdue(session=session):
                self._reset_reports.overdue_session = session
            case GuardFrozen():
                self.lease.on_guard_frozen(event, self._now)

    def on_stored(self, event: FilesWritten | SecretsInstalled) -> None:
        """Record which managed files or secrets the daemon has stored."""
        if isinstance(event, FilesWritten):
            self._files.record(event)
        else:
            self._secrets.report = event

    def forfeit_session(self) -> None:
        """Give up the current session; `renew_lease` then releases its resources."""
        self.lease.forfeit(self._renewals.session)

    def renew_lease(self, voters: Voters, *, alone: bool = False) -> list[Effect]:
        """Extend the lease from the acknowledgements, or release an ended session."""
        notes = self._check_helpers()
        holds = self.lease.renew(
            self._renewals, voters, self._state(), self._now, alone=alone
        )
        self._renewals.forfeited = self.lease.forfeited
        self._renewals.released = self.lease.released
        effects: list[Effect] = [*notes, *holds, *self._log_freeze()]
        for each in self.operations.cancel_notifications(
            self._state(), is_lease_over=self.lease.is_over(self._now)
        ):
            effects += self.feed_executor(each)
        if (paused := self.lease.paused) != self._paused:
            self._paused = paused
            effects += self.feed_executor(Pause(resources=paused))
        return effects

    def _log_freeze(self) -> list[Effect]:
        if self.lease.is_frozen == (self._frozen_at is not None):
            return []
        if self._frozen_at is None:
            self._frozen_at, name = self._now, "lease-frozen"
            text = (
                "this node's lease has ended; the resources that must not run twice"
                " are frozen until a majority responds"
            )
        else:
            lasted, self._frozen_at = self._now - self._frozen_at, None
            name, text = "lease-resumed", f"resources thawed after {lasted:.1f} s"
            if self.lease.is_over(self._now):
                name = "lease-ended"
                text = f"stopping the resources that were frozen for {lasted:.1f} s"
            elif self._paused and self._state().format >= THAW_REPORT_FORMAT:
                wall = self.operations.correct_wall_time(self._wall)
                thaw = ReportThaw(node=self._name, seconds=lasted, wall=wall)
                self._events.append(thaw)
                self._thawed_at = self._now
        return [LogNote(note=Note(name=name, level=Level.WARNING, text=text))]

    def take_reports(self) -> list[Command]:
        """Return, once, the commands to propose after `renew_lease`."""
        events, self._events = self._events, []
        reports = self._reset_reports.take(self._state(), self.lease, self._now)
        return [*reports, *events]

    def _check_helpers(self) -> list[Effect]:
        """Report overdue helpers; give up the session if nothing can be executed.

        Recovery would otherwise wait for this node's operations without a bound.
        """
        now, runner, notes = self._now, self._runner, list[Effect]()
        if runner.is_exhausted(now) and self._delays_others():
            self.forfeit_session()
            if runner.give_up():
                text = (
                    "the process that runs resource agents has been unusable for"
                    f" {RUNNER_OUTAGE_MAX:g} s; ending this node's lease, so that its"
                    " resources fail over"
                )
                note = Note(name="runner-unusable", level=Level.ERROR, text=text)
                notes.append(LogNote(note=note))
        report = self._renewals.set_overdue
        report(Helper.RUNNER, is_overdue=runner.is_overdue(now))
        report(Helper.GUARD, is_overdue=now >= self._guard_overdue_at)
        return notes

    @property
    def needs_no_log(self) -> bool:
        """Whether the lease is valid, and there is nothing to execute or to report."""
        histories = self._state().status.histories_on(self._name)
        return (
            self.lease.may_start(self._now)
            and self._is_runner_admitted(self._state())
            and not self._executor.has_unrecorded_results
            and not any(each.pending for each in histories)
        )

    def _delays_others(self) -> bool:
        """Tell whether operations are pending here, and another node is online."""
        state = self._state()
        return any(e.pending for e in state.status.histories_on(self._name)) and any(
            e.name != self._name and e.state is MemberState.ONLINE for e in state.hosts
        )

    @property
    def has_unblocked_operations(self) -> bool:
        """Whether the lease or the admission that an operation waits for is there."""
        return self.operations.is_unblocked(
            lease_valid=self.lease.may_start(self._now),
            is_admitted=self._is_runner_admitted(self._state()),
        )

    @property
    def is_admitted(self) -> bool:
        """Whether the log shows this node as online, with its current runner."""
        state = self._state()
        own = state.member(self._name)
        is_online = own is not None and own.state is MemberState.ONLINE
        return is_online and self._is_runner_admitted(state)

    def _is_runner_admitted(self, state: Replicated) -> bool:
        own = state.member(self._name)
        return own is not None and own.boot == self._renewals.boot

    def dispatch_operations(
        self, must_wait: Callable[[Operation], bool] | None = None
    ) -> list[Effect]:
        """Pass the scheduled operations to the executor, except those to hold back."""
        state = self._state()
        effects = self.dispatch_from(self.operations, state, must_wait)
        for each in self._deleted.take(state):
            self._executor.forget(each.instance)
            effects.append(each)
        return effects

    def dispatch_from(
        self,
        inbox: OperationInbox,
        state: Replicated,
        must_wait: Callable[[Operation], bool] | None = None,
    ) -> list[Effect]:
        """Do that for the operations of a private state (`no_quorum.isolation`)."""
        has_files = self._files.is_open(state)

        def waits(operation: Operation) -> bool:
            # A stop must not delay a failover, and uses the files of its start.
            return (
                (not has_files and operation.operation != "stop")
                or self._secrets.must_wait(state, operation)
                or bool(must_wait and must_wait(operation))
            )

        ready = inbox.take_ready(
            state,
            lease_valid=self.lease.may_start(self._now),
            is_admitted=self._is_runner_admitted(state),
            must_wait=waits,
        )
        effects: list[Effect] = []
        for each in ready:
            if isinstance(each, Begin) and (
                reason := self._files.failure_reason(state, each.operation)
                or self._secrets.failure_reason(state, each.operation)
            ):
                operation, code = each.operation, ExitCode.GENERIC_ERROR
                result = result_without_agent(operation, operation.node, code, 0.0)
                self._report(replace(result, reason=reason))
            else:
                effects.extend(self.feed_executor(each))
        return effects

    def feed_executor(self, event: ExecutorInput) -> list[Effect]:
        """Pass an input to the executor, and submit the results that follow from it."""
        limit = self._state().configuration.properties.node_action_limit
        self._executor.use_default_limit(is_enabled=not limit)
        done = self._executor.handle(event, self._now)
        self._executor_at = self._executor.deadline()
        effects: list[Effect] = []
        for each in done:
            match each:
                case executor_effects.Report(result=result):
                    self._deleted.on_result(result)
                    self._report(result)
                case executor_effects.Repaired():
                    effects.append(self._report_repair(each))
                case executor_effects.LogNote(note=note):
                    effects.append(LogNote(note=note))
                case executor_effects.RunAgent():
                    self._deleted.on_run(each.instance, each.action)
                    effects.append(self._bind_to_lease(self._add_settings(each)))
                case _:
                    effects.append(each)
        return effects

    def _may_repair(self, monitor: Operation) -> bool:
        """Tell whether the log has the resource running here, under a valid lease."""
        state, name = self._state(), history_name(monitor.instance)
        history, member = state.status.of(self._name, name), state.member(self._name)
        if history is None or member is None or history.pending:
            return False
        ordered = {each.operation_id for each in history.recurring.values()}
        return (
            self.lease.may_start(self._now)
            and self._is_runner_admitted(state)
            and presence(history, member) is Presence.ACTIVE
            and logged_id(monitor.operation_id) in ordered
            and restartable_primitive(state, self._name, name) is not None
        )

    def _report_repair(self, repaired: executor_effects.Repaired) -> Effect:
        if self._state().format >= REPAIR_REPORT_FORMAT:
            report = ReportRepair(
                node=self._name,
                instance=repaired.instance,
                cause=repaired.cause,
                wall=self.operations.correct_wall_time(self._wall),
            )
            self._events.append(report)
        text = f"{repaired.instance} was put back: {repaired.cause}"
        return LogNote(note=Note(name="repaired", level=Level.WARNING, text=text))

    def _is_caused_by_freeze(self, result: OperationResult) -> bool:
        """Tell whether a service may have died of a freeze, as by `WatchdogSec=`."""
        return (
            self._now < self._thawed_at + THAW_GRACE
            and bool(result.interval)
            and result.is_failure
            and self.lease.is_leased(result.instance)
            and self._state().format >= FREEZE_FAILURE_FORMAT
        )

    def _report(self, result: OperationResult) -> None:
        if self._is_caused_by_reboot(result):
            return  # The admission begins with a probe.
        if self._is_caused_by_release(result):
            if result.operation == "monitor":
                return  # The next session begins with a probe.
            # A change may have taken effect, and the log needs its evidence.
            why = result.reason or f"exit {result.code.value}"
            reason = f"interrupted by the end of the node's lease ({why})"
            result = replace(result, outcome=Outcome.LOST, reason=reason)
        state = self._state()
        # A result without an agent run has no timestamp yet.
        at = result.finished_wall or self.operations.correct_wall_time(self._wall)
        result = replace(result, finished_wall=at)
        if state.format < FORMAT_2:
            result = replace(result, evidence=None, evidence_detail="")
        if state.format < OBSERVED_STOPS_FORMAT:
            result = replace(result, leftovers=None)
        if state.format < RECORDED_KILLS_FORMAT:
            result = replace(result, after_kill=False)
        if self._is_caused_by_freeze(result):
            result = replace(result, after_kill=True)
        result = fail_unleased_address(state, result)
        self._submit_result(result, self._now, self._executor.active_count)

    def _is_caused_by_reboot(self, result: OperationResult) -> bool:
        """Return whether a monitor from before the machine's reboot has failed."""
        if not (result.interval and result.is_failure):
            return False
        state, boot = self._state(), self._renewals.boot
        member = state.member(self._name)
        if member is None or machine_boot_id(member.boot) == machine_boot_id(boot):
            return False
        # The monitors of an isolated node are not in this state.
        history = state.status.of(self._name, history_name(result.instance))
        known = history.recurring.values() if history else ()
        return any(each.operation_id == result.operation_id for each in known)

    def _is_caused_by_release(self, result: OperationResult) -> bool:
        """Return whether an operation may have failed only because the lease ended."""
        return (
            (result.may_be_crash if result.is_probe else result.is_failure)
            and result.outcome is not Outcome.LOST
            and self.lease.is_over(self._now)
            and self.lease.is_leased(result.instance)
        )

    def _add_settings(
        self, run: executor_effects.RunAgent
    ) -> executor_effects.RunAgent:
        """Tell the runner what to check, by the present configuration and class."""
        state, name = self._state(), history_name(run.instance)
        history = state.status.of(self._name, name)
        record = None if history is None else history.protection
        if run.action == "promote" and state.format >= PROMOTE_EVIDENCE_FORMAT:
            is_wanted = record is not None and record.lacks_process_evidence
            run = replace(run, inspect=is_wanted)
        if run.recheck:
            is_wanted = record is not None and record.relies_on_known_processes
            run = replace(
                run, recheck=is_wanted and state.format >= MONITOR_EVIDENCE_FORMAT
            )
        if history is not None and history.is_stop_waived and history.last is None:
            environment = {**run.environment, _STOP_OVERRIDDEN: "true"}
            run = replace(run, waives_failed_stop=True, environment=environment)
        primitive = state.configuration.primitive(name)
        if primitive is None:
            return run  # A removed resource keeps its last settings.
        if not run.leased:
            if release_of(state.configuration, name) is None:
                return run
            # Under `freeze` it is exclusive without a lease, so its stop counts too.
            pending = history.pending if history is not None else ()
            finds_evidence = any(
                e.operation_id == run.run and e.finds_evidence for e in pending
            )
            run = replace(run, inspect=finds_evidence)
        release, is_explicit = release_setting(state.configuration, name)
        return replace(
            run,
            release=release.value if release and is_explicit else "",
            ignores_failed_stop=ignores_failed_stop(state.configuration, primitive),
        )

    def _bind_to_lease(
        self, run: executor_effects.RunAgent
    ) -> executor_effects.RunAgent:
        """Limit a start to the present lease; keep maintenance out of the lease."""
        if run.exclusive:
            session = {"CLUSTERD_SESSION": str(self._renewals.session)}
            return replace(
                run,
                not_after=self.lease.reserve_start_deadline(),
                environment={**run.environment, **session},
            )
        if run.action == "monitor" and self.lease.is_suspended(run.instance):
            return replace(run, leased=False, inspect=False, recheck=False)
        return run
