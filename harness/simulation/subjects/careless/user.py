"""The careless user, who applies a request, and applies it again with its risks accepted if Sluice refuses it."""

import itertools
import random

from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.careless.harms import COUNTED, DELETED_BY_CLIENT, PROMISES, Inspection
from harness.simulation.subjects.careless.refusals import (
    RETENTION_CHECK_SECONDS,
    Outcome,
    count_outcome,
    read_causes,
    write_exceptions,
)
from harness.simulation.subjects.careless.requests import list_requests
from harness.simulation.subjects.careless.situations import complete_situation, draw_situation
from harness.simulation.subjects.careless.topics import DAY, TopicPair
from harness.simulation.subjects.replays.workers import ENDED

_HARMS_OF_CAUSE = {
    "ShortRetention": {"expired"},
    "StartDeleted": {"deleted", DELETED_BY_CLIENT},
    "UndatedRecords": {"undated"},
    "EmptyUndatedRange": {"undated"},
    "KeysSplit": {"misplaced", "reordered"},
    **{cause: {"repeated", "reordered"} for cause in ("CopiedBefore", "runId")},
    **{code: {"altered"} for code in ("FieldsDropped", "ValuesUnconverted", "SchemaIdsUnchanged")},
    "ordering": {"reordered"},
}
"""What a user agrees to by overriding each cause of a refusal."""
_TRANSACTION_SECONDS = 10
_PATIENCE_STEPS = 200


class CarelessUser(Subject):
    """Each act has its own topics. ``outcomes`` has an entry for each request of the last act."""

    name = "careless"

    def prepare(self):
        self._numbers = itertools.count(1)
        self.chance = random.Random(f"situations {self.simulation.seed}")  # noqa: S311 - only the draw of acts uses it
        self.outcomes = []
        for kafka in self.simulation.kafkas:
            kafka.rolls_every_batch = False  # Kafka deletes whole segments, so newer records can protect older ones

    @action(always=True, situation=lambda user: [draw_situation(user.chance)])
    def copy(self, situation, secretly=None):
        """``secretly``: changes of each spec that the checks don't know of, with which tests switch off a guard."""
        simulation = self.simulation
        chance = random.Random(f"records {simulation.seed} {situation}")  # noqa: S311 - it has to be repeatable
        self._situation, self._secret = complete_situation(situation), secretly or {}
        self._topics = TopicPair(simulation, f"orders-{next(self._numbers)}", self._situation, chance)
        self._attempts, self.outcomes = {}, []
        self._has_committed = self._has_waited = False
        for request in list_requests(self._topics, self._situation, simulation.now):
            outcome = self._request(request)
            self.outcomes.append(outcome)
            count_outcome(simulation.tallies, outcome, _HARMS_OF_CAUSE)
            if outcome.phase != "Completed" or outcome.harms:
                break  # a second replay couldn't be judged by itself
        self._topics.end_transaction()

    def _request(self, request):
        simulation, causes, first = self.simulation, frozenset(), None
        while True:
            inspection = Inspection(simulation, self._topics, self._situation, request)
            attempt = self._run(request, causes)
            if attempt.phase != "Refused":
                break
            if inspection.list_written():
                self._violate("a refused replay has written nothing", attempt)
            if self._is_impossible():
                return Outcome(causes, "Refused", {})
            listed, first = self._read_causes(attempt, causes), first or inspection
            # A new runId makes it another replay, and causes can arise while time passes.
            if causes and not ("runId" in causes or self._was_planned or first.has_source_lost_records()):
                self._violate("a refusal lists all its causes at once", attempt)
            causes |= listed
        if attempt.phase not in ("Completed", "AlreadyCompleted"):
            if not inspection.has_source_lost_records():
                self._violate("a replay completes, or is refused", attempt)
            return Outcome(causes, attempt.phase, {})
        self._topics.end_transaction()
        simulation.skip(RETENTION_CHECK_SECONDS, looks=1)
        harms = inspection.find_harms()
        agreed = {harm for cause in causes for harm in _HARMS_OF_CAUSE.get(cause, ())}
        for harm in sorted(harms.keys() - agreed - COUNTED):
            self._violate(PROMISES[harm], attempt, f"{harm}: the records {harms[harm][:10]}; ")
        return Outcome(causes, "Completed", harms)

    def _is_impossible(self):
        """Whether the request needs a partition that the target doesn't have, or a partitioner that Sluice doesn't."""
        situation, topics = self._situation, self._topics
        if topics.target_count < situation.partitions and (not situation.by_key or topics.is_elsewhere):
            return True
        return situation.by_key and topics.target_partitioner == "Custom" and "target" in situation.declared

    def _read_causes(self, attempt, overridden):
        """The causes of a refusal, which must offer a way forward."""
        listed = read_causes(attempt.message)
        if not listed - overridden:
            self._violate("a possible replay runs if its risks are accepted", attempt)
        if "ShortRetention" in listed and self._situation.commit == "raises the retention":
            self._violate("one commit can raise a retention and add a replay", attempt)
        return listed

    def _run(self, request, causes):
        """Apply the ReplayJob in place of an earlier one of its name, and play everybody's part until it has ended."""
        simulation, situation = self.simulation, self._situation
        spec = request.write_spec(self._topics, situation) | write_exceptions(causes)
        if (previous := self._attempts.get(request.name)) and not simulation.workers.remove(previous):
            self._violate("a ReplayJob can be deleted", previous)
        attempt = self._attempts[request.name] = self._commit(request.name, merge_patch(spec, self._secret))
        if isinstance(situation.fault, int):
            simulation.operator.writes_left = situation.fault
        self._was_planned, ends, may_kill = False, None, situation.fault == "worker"
        for _ in range(_PATIENCE_STEPS):
            simulation.wait(1)
            if attempt.phase in ENDED:
                simulation.operator.writes_left = None
                return attempt
            self._was_planned |= "plan" in attempt.status
            if attempt.phase == "AwaitingApproval":
                self._approve(attempt)
            if attempt.planned and simulation.now > attempt.planned + _TRANSACTION_SECONDS:
                self._topics.end_transaction()
            if may_kill and simulation.workers.controller.containers:
                ends = ends if ends is not None else self._topics.list_target_ends()
                if self._topics.list_target_ends() != ends:
                    simulation.workers.end_pod(how="kill", then=0)
                    may_kill = False
        return self._violate("a replay ends", attempt)

    def _commit(self, name, spec):
        """Create the ReplayJob, and the first time also what else its commit contains."""
        simulation, situation = self.simulation, self._situation
        has_topic, self._has_committed = situation.commit and not self._has_committed, True
        if has_topic and not situation.job_first:
            self._topics.apply_target()
        attempt = simulation.workers.create(name, spec)
        if attempt is None:
            simulation.violate("a valid replay is accepted", f"{spec}: {simulation.notices[-1].text}")
        if has_topic and situation.job_first:
            self._topics.apply_target()
        return attempt

    def _approve(self, attempt):
        simulation, situation = self.simulation, self._situation
        if not self._has_waited:
            self._has_waited = True
            self._topics.end_transaction()
            if situation.fault == "operator":
                simulation.start_operator()
            simulation.skip(2 * DAY if situation.approval == "late" else 60, looks=1)
            if situation.before_approval == "a producer starts":
                self._topics.write_to_target(simulation.now)
            elif situation.before_approval == "the target grows":
                self._topics.grow_target()
        if attempt.phase == "AwaitingApproval":
            simulation.annotate(attempt.key, {"sluice.dev/approve": attempt.status["plan"]["hash"]}, user="bob")

    def _violate(self, check, attempt, details=""):
        self.simulation.violate(check, f"{details}{attempt.spec} is {attempt.phase}: {attempt.words}")
