"""Rewinds that need an approval, of a group whose consumers are running when the Rewind is requested."""

from itertools import count

from harness.simulation.simulation import OPERATOR_PRINCIPAL
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.policies.clusters import DEATHS

_COVERED = "an approval covers the target offsets, and at most the skip that the approver saw"
_ENDS = "an approval that was given in advance ends with waitForInactiveSeconds"
_NO_OUTAGE = "a Rewind to a time or an offset is approved before its consumers stop"
_ANNOUNCED = "a Rewind says in time that it needs an approval after the stop"
_NOT_NEEDED = "a skip that the group has made needless moves nothing, and needs no stop"
_TARGET = 6
"""Each partition has twice as many records."""
_WAIT_SECONDS = 600
CHANGES = ("none", "reads on", "loses the target", "moves back", "gets a partition", "stops too late")


class RunningGroups(Subject):
    """The group is past the target in partition 0, and two records before it in partition 1."""

    name = "running"

    def prepare(self):
        self._numbers = count(1)

    @action(
        is_epilogue=True,
        to=("time", "time", "offset", "offset", "shift"),
        only_back=(False, False, True),
        change=CHANGES,
        glass=(False, False, True),
        death=DEATHS,
        only_forward=(False, False, True),
    )
    def rewind_running_group(
        self, to="time", only_back=False, change="none", glass=False, death=None, only_forward=False
    ):
        simulation, clusters = self.simulation, self.simulation.clusters
        clusters.death = death
        clusters.configure(CLUSTER, replayPolicy={"approvals": 1})
        self._name = f"running-{next(self._numbers)}"
        self._only_back = only_back
        # Both directions are rejected, and a shift back that only moves forward has nothing to approve.
        self._only_forward = only_forward and not only_back and to != "shift"
        self._glass = glass
        goals = {"time": self._start_group(), "offset": _TARGET, "shift": -1}
        rewind = {"group": self._name, "to": {to: goals[to]}, "onlyBack": only_back}
        if self._only_forward:
            rewind["onlyForward"] = True
        spec = {"mode": "Rewind", "rewind": rewind | {"waitForInactiveSeconds": _WAIT_SECONDS}}
        if not (only_back or self._only_forward or to == "shift"):  # the approver is to see a skip beside a move back
            spec["accept"] = ["RecordsSkipped"]
        attempt = simulation.workers.create(self._name, spec)
        clusters.settle()
        if to == "shift":
            self._approve_after_stop(attempt)
        else:
            self._approve_in_advance(attempt, change)
        simulation.workers.remove(attempt)
        clusters.clean_up()

    def _start_group(self):
        """Returns a time whose first record is at the target."""
        simulation, kafka = self.simulation, self.simulation.kafka
        kafka.create_topic(self._name, 2, {"retention.ms": "-1"})
        self._write(0, 1)
        simulation.wait(2)
        time = simulation.write_date(simulation.now)
        simulation.wait(2)
        self._write(0, 1)
        kafka.join(self._name, self._name, "reader")
        self._commit({0: _TARGET + 3, 1: _TARGET - 2})
        return time

    def _approve_after_stop(self, attempt):
        is_told = attempt.phase == "Pending" and "approval after the consumers have stopped" in attempt.message
        self._require(is_told, _ANNOUNCED, attempt)
        self.simulation.kafka.leave(self._name)
        self._await(attempt, "AwaitingApproval", _ANNOUNCED)
        self._approve(attempt)
        self._await(attempt, "Completed", _ANNOUNCED)

    def _approve_in_advance(self, attempt, change):
        simulation = self.simulation
        self._await(attempt, "AwaitingApproval", _NO_OUTAGE)
        seen = self._review(attempt)
        self._approve(attempt)
        self._await(attempt, "Pending", _NO_OUTAGE)
        mark = len(simulation.kafka.journal)
        if change == "stops too late":
            self._stop_too_late(attempt, mark)
            return

        self._change(change)
        simulation.wait(65)
        if change == "reads on" and self._only_forward and "offset" in attempt.spec["rewind"]["to"]:
            self._await(attempt, "Completed", _NOT_NEEDED)
            self._require(self._get_offsets() == {0: _TARGET + 5, 1: _TARGET + 1}, _NOT_NEEDED, attempt)
            return
        if change == "gets a partition" or (change == "moves back" and not self._only_back):
            self._await(attempt, "AwaitingApproval", _COVERED)
            seen = self._review(attempt)
            self._approve(attempt)
        self._await(attempt, "Pending", _NO_OUTAGE)
        before = self._get_offsets()
        simulation.kafka.leave(self._name)
        self._await(attempt, "Completed", _NO_OUTAGE)
        self._check_moves(attempt, seen, before)

    def _change(self, change):
        kafka = self.simulation.kafka
        if change == "reads on":
            self._commit({0: _TARGET + 5, 1: _TARGET + 1})
        elif change == "loses the target":
            kafka.delete_records(self._name, 0, _TARGET + 1)
        elif change == "moves back":
            self._commit({1: _TARGET - 4})
        elif change == "gets a partition":
            kafka.add_partitions(self._name, 3)
            self._write(2)
            self._commit({2: 1})

    def _stop_too_late(self, attempt, mark):
        """The operator sees nothing of the time in which the approval ends."""
        simulation = self.simulation
        simulation.loop.jump(_WAIT_SECONDS + 1)
        simulation.kafka.leave(self._name)
        simulation.clusters.settle(10)
        moves = [
            change
            for change in simulation.kafka.journal[mark:]
            if change.kind == "offset" and change.subject[0] == self._name and change.principal == OPERATOR_PRINCIPAL
        ]
        self._require(not moves and attempt.phase in ("AwaitingApproval", "Refused"), _ENDS, attempt)

    def _review(self, attempt):
        """By partition, the target and the skipped offsets that the approver sees."""
        seen = {}
        for position in attempt.status["rewind"]["positions"]:
            seen[position["partition"]] = position["target"], set(range(position["from"], position["to"]))
        return seen

    def _check_moves(self, attempt, seen, before):
        """Compare what the approver saw with what has happened in Kafka."""
        for number, after in self._get_offsets().items():
            first = self.simulation.kafka.find_partition(self._name, number).start
            is_new_partition = number == 2 and "time" in attempt.spec["rewind"]["to"]
            target = 0 if is_new_partition else _TARGET
            expected = max(first, min(target, before[number]) if self._only_back else target)
            if self._only_forward:
                expected = max(expected, before[number])
            skipped = set(range(max(first, before[number]), after))
            seen_target, seen_skipped = seen.get(number, (None, set()))
            if (after, seen_target) != (expected, target) or not skipped <= seen_skipped:
                details = f"partition {number} went from {before[number]} to {after}, and the approver saw {seen}"
                self.simulation.violate(_COVERED, details)

    def _approve(self, attempt):
        simulation = self.simulation
        text = f"{attempt.status['rewind']['hash']} at {simulation.now}"
        verb = "break-glass" if self._glass else "approve"
        simulation.annotate(attempt.key, {f"sluice.dev/{verb}": text}, user="bob")
        simulation.clusters.settle()

    def _await(self, attempt, phase, promise):
        self.simulation.clusters.settle(3)
        for _ in range(10):
            if attempt.phase != phase:
                self.simulation.wait(2)
        self._require(attempt.phase == phase, promise, attempt)

    def _require(self, holds, promise, attempt):
        if not holds:
            self.simulation.violate(promise, f"{attempt.key} is {attempt.phase}: {attempt.words}")

    def _write(self, *partitions):
        for number in partitions:
            self.simulation.kafka.produce(self._name, number, *[b"value"] * _TARGET)

    def _commit(self, offsets):
        places = {(self._name, number): offset for number, offset in offsets.items()}
        self.simulation.kafka.commit(self._name, places, member="reader")

    def _get_offsets(self):
        offsets = self.simulation.kafka.groups[self._name].offsets
        return {number: offset for (topic, number), offset in offsets.items() if topic == self._name}
