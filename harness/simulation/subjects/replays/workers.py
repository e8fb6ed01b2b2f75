"""The pods of replays, and the ReplayJobs that users have created."""

from dataclasses import dataclass, field
from unittest.mock import patch

from harness.simulation.jobs import JobController
from harness.simulation.processes import Process
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from sluice.api.objects import Key
from sluice.engine.replay.planning import estimate
from sluice.worker.dry_run import DryRunInput, DryRunResult, run_trial

ENDED = ("Completed", "AlreadyCompleted", "Refused", "Failed", "Cancelled", "Undone")


@dataclass(eq=False)
class Attempt:
    """One ReplayJob object. Its range was frozen between ``applied`` and ``planned``, or for an earlier one."""

    key: Key
    uid: str
    spec: dict
    applied: float
    planned: float | None = None
    has_begun: bool = False
    is_judged: bool = False
    status: dict = field(default_factory=dict)

    @property
    def phase(self):
        return self.status.get("phase")

    @property
    def message(self):
        """Its outcome, or else what Ready says: after the end, that may be a fault in cleaning up."""
        conditions = {one["type"]: one for one in self.status.get("conditions", ())}
        outcomes = [conditions.get(name, {}) for name in ("Complete", "Failed")]
        return next((one for one in outcomes if one.get("status") == "True"), conditions.get("Ready", {})).get(
            "message", ""
        )

    @property
    def words(self):
        """The condition, and the warnings of the plan."""
        plan = self.status.get("plan") or self.status.get("rewind") or {}
        return "; ".join([self.message, *plan.get("warnings", ())])

    @property
    def run(self):
        return self.key.name, self.spec.get("runId")


async def _run_trial_here(trial):
    """A dry run's trial, without a process of its own."""
    return DryRunResult.from_json(run_trial(DryRunInput.from_json(trial.to_json())).to_json())


class ReplayWorkers(Subject):
    name = "workers"
    namespace = "shop"

    def prepare(self):
        simulation = self.simulation
        self.controller = JobController(simulation.loop, simulation.kubernetes, lambda: simulation.now)
        self._attempts, self._awaited = {}, None
        Process(simulation.loop).start(self.controller.run())
        simulation.kubernetes.watch(self._note_status, {"ReplayJob"})
        simulation.keep(patch.object(estimate, "_run_trial_process", _run_trial_here))

    def create(self, name, spec):
        """Create a ReplayJob that no GitOps tool knows; returns its Attempt, or None if it is refused."""
        key, applied = Key("ReplayJob", self.namespace, name), self.simulation.now
        body = self.simulation.apply(*key, {"clusterRef": CLUSTER_REF, **spec})
        if body is None:
            return None
        del self.simulation.manifests[key]
        attempt = self._attempts[body["metadata"]["uid"]] = Attempt(key, body["metadata"]["uid"], spec, applied)
        return attempt

    def create_by_command(self, name, spec, *arguments):
        """Run a command that should create a ReplayJob like ``spec``; returns its result, and the Attempt or None."""
        attempt = self._awaited = Attempt(Key("ReplayJob", self.namespace, name), "", spec, self.simulation.now)
        result = self.simulation.command(*arguments, ctrl_c=30)
        self._awaited = None
        return result, attempt if attempt.uid else None

    def remove(self, attempt):
        """Delete a ReplayJob, and wait a while as kubectl does; whether it is gone, with its pods."""
        for _ in range(4):
            if self.simulation.get(attempt.key) is not None:
                self.simulation.delete(attempt.key)
            elif not any(name.startswith(f"{attempt.key.name}-") for name in self.controller.containers):
                return True
            self.simulation.wait(2)
        return False

    @action(3, how=("kill", "evict"), when=lambda workers, how: workers.controller.containers)
    def end_pod(self, how):
        getattr(self.controller, how)(next(iter(self.controller.containers)))

    def notice_restore(self, backup_time, with_statuses):
        self.controller.notice_restore()

    def check(self):
        for error in self.controller.crashes:
            self.simulation.violate("a worker meets no error that it didn't foresee", repr(error))

    def _note_status(self, _, body):
        if (awaited := self._awaited) and awaited.key.name == body["metadata"]["name"]:
            awaited.uid = body["metadata"]["uid"]
            self._attempts[awaited.uid] = awaited
        if attempt := self._attempts.get(body["metadata"]["uid"]):
            attempt.status = body.get("status") or {}
            attempt.has_begun |= attempt.phase in ("Running", "Completed")
            if attempt.planned is None and (attempt.status.get("plan") or attempt.phase in ENDED):
                attempt.planned = self.simulation.now
