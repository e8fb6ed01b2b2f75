"""One replay, compared with what the model says of its spec."""

import math
import re
from collections import Counter, defaultdict

from harness.simulation.subjects.copying import model
from harness.simulation.subjects.plan_warnings import list_warned

_LOOK_AHEAD_BYTES = 900_000
"""A little less than the manual's 1 MiB, which also counts the headers of batches."""
_ORDER_CAUSES = re.compile(r"\S+ has newer records|\S+ is compacted|has copied later records")


class CopyRun:
    """The ReplayJobs that continue one replay. ``situation`` is Kafka as the first of them found it."""

    def __init__(self, simulation, name, spec, situation):
        self.name, self.spec, self.situation = name, spec, situation
        self.attempt = None
        self.prediction = model.predict(name, spec, situation)
        self.expired = 0
        """The number of offsets in the plan that were deleted before workers could read them."""
        self.may_have_ended = False
        """Whether its ReplayJob was deleted while it ran. The workers may have reached the end by then."""
        self._simulation = simulation
        self._first_spec, self._as_planned = spec, situation
        self._unread = {}

    def check_refusal(self, message):
        """``message``: that of the API server, or of the ReplayJob."""
        causes = (*self.prediction.refusals, *self.prediction.doubts)
        offered = re.search(r"spec\.accept: \[(.*?)\]", message)
        named = {*(offered[1].split(", ") if offered else ()), *_ORDER_CAUSES.findall(message)}
        # A doubt excuses only its own cause, and not the others that the message names.
        if not causes or named.difference(causes, self.spec.get("accept", ())):
            self._violate("a valid replay isn't refused", message)
        if not any(re.search(cause, message) for cause in causes):
            self._violate("a refusal names its cause", f"{message} has none of {self.prediction.refusals}")

    def check_plan(self):
        attempt = self.attempt
        if self.prediction.refusals:
            self._violate("a replay is refused for the reasons that the manual gives", self.prediction.refusals)
        planned_at = model.read_time(attempt.status["plan"]["plannedAt"])
        if not attempt.applied - 1 <= planned_at <= attempt.planned:
            self._violate("a plan says when it was made", attempt.status["plan"]["plannedAt"])
        self.situation = self._as_planned = self.situation._replace(now=planned_at)
        planned = self.read_plan()
        self._unread = {place: one["unreadFrom"] for place, one in planned.items() if "unreadFrom" in one}
        self.update_prediction()
        for span, copies in self.prediction.copies.items():
            frozen = planned.get(span.place, {"start": 0, "end": 0})
            if missing := [copy.offset for copy in copies if not frozen["start"] <= copy.offset < frozen["end"]]:
                self._violate("a plan has all records of the range", f"{span.place} lacks {missing}: {frozen}")
            if span.place in self._unread:
                self._check_unread(span, self._unread[span.place])

    def read_plan(self):
        """The entries of ``status.plan.partitions``, by topic and partition."""
        entries = self.attempt.status["plan"]["partitions"]
        return {(one.get("topic") or self.spec["source"]["topic"], one["partition"]): one for one in entries}

    def update_prediction(self):
        """Ask the model again, after the spec was changed or records have expired. The range stays valid."""
        spec = self.spec | {"source": self.spec["source"] | {"onExpired": "Skip"}}
        self.prediction = model.predict(self.name, spec, self.situation, self._unread)

    def note_expiry(self, source, partition, start, count):
        """Kafka has deleted the offsets before ``start``, of which ``count`` were in the plan."""
        logs = list(self.situation.sources[source])
        kept = [record for record in logs[partition].records if record.offset >= start]
        logs[partition] = logs[partition]._replace(records=kept)
        self.situation = self.situation._replace(sources=self.situation.sources | {source: logs})
        self.expired = count
        self.update_prediction()

    def list_failure_reasons(self):
        reasons = {reason for failures in self.prediction.failures.values() for _, reason in failures}
        return reasons | ({"RangeLost"} if self.expired and self.spec["source"].get("onExpired") != "Skip" else set())

    def check_dry_run(self, targets):
        self.check_nothing_written(targets, "a dry run copies nothing")
        for sample in self.attempt.status.get("estimate", {}).get("samples", ()):
            place = sample.get("topic") or self.spec["source"]["topic"], sample["partition"]
            records = {record.offset: record for record in self.situation.sources[place[0]][place[1]].records}
            record = records.get(sample["offset"])
            if not (record and any(span.place == place and span.has(record) for span in self.prediction.copies)):
                self._violate("a dry run shows records of its range", sample)

    def check_nothing_written(self, targets, promise):
        for key, target in targets.items():
            if target.partitions != self.situation.targets[key].partitions:
                self._violate(promise, f"{key} has new records")

    def check_end(self, targets):
        attempt, reasons = self.attempt, self.list_failure_reasons()
        if not reasons:
            if attempt.phase != "Completed" and not (attempt.phase == "AlreadyCompleted" and self.may_have_ended):
                self._violate("a valid replay completes", attempt.phase)
            self._check_targets(targets, {})
            if attempt.phase == "Completed":
                self._check_counts()
                self._check_shortfalls()
            return
        reason = self._simulation.get_condition(attempt.key, "Failed").get("reason")
        if attempt.phase != "Failed" or reason not in reasons:
            self._violate("a replay fails at what it can neither copy nor leave out", f"{reason}, and not {reasons}")
        positions = dict(zip(self.read_plan(), attempt.status["progress"]["positions"], strict=True))
        failures = [(span, *failure) for span, found in self.prediction.failures.items() for failure in found]
        if passed := [(span.place, offset) for span, offset, _ in failures if offset < positions[span.place]]:
            self._violate("a replay fails at what it can neither copy nor leave out", f"it has passed {passed}")
        names = (f"{span.source}-{span.partition}, offset {offset}:" for span, offset, _ in failures)
        if reason == "InvalidRecord" and not any(name in attempt.message for name in names):
            self._violate("a replay names the record at which it has failed", failures)
        self._check_targets(targets, positions)

    def check_repeats(self, earlier_runs):
        """``earlier_runs``: the replays that have completed before."""
        own = self._list_copied()
        for other in earlier_runs:
            if other.name != self.name and (common := own & other._list_copied()):
                is_told = (
                    list_warned(self.attempt.status, "CopiedUnlessPresent", "CopiedBefore", "RepeatsPossible")
                    if "skipPresent" in self.spec
                    else "twice" in self.attempt.message
                )
                if not is_told:
                    self._violate("no record is copied twice without a word", f"{other.name} has copied {min(common)}")

    def _list_copied(self):
        return {
            (span.place, one.offset, span.target) for span, copies in self.prediction.copies.items() for one in copies
        }

    def _violate(self, check, details):
        words = self.attempt.words if self.attempt else ""
        self._simulation.violate(
            check, f"{str(details)[:1500]}; {self.name} has the spec {self.spec}, and says: {words}"
        )

    def _check_targets(self, targets, positions):
        """Compare what is new in each partition of each target with the copies before these positions."""
        expected = defaultdict(lambda: defaultdict(list))
        for span, copies in self.prediction.copies.items():
            for copy in copies:
                if copy.offset < positions.get(span.place, math.inf):
                    expected[span.target, copy.partition][span.place].append(copy.content)
        for key, target in targets.items():
            for number, records in enumerate(target.partitions):
                new = records[len(self.situation.targets[key].partitions[number]) :]
                found, wanted = [model.read_content(record, target) for record in new], expected[key, number]
                surplus = Counter(found)
                surplus.subtract(content for contents in wanted.values() for content in contents)
                if any(surplus.values()):
                    details = f"partition {number} of {key} lacks {list(-surplus)}, and shouldn't have {list(+surplus)}"
                    self._violate("a target gets exactly the records that the spec asks for", details)
                for place, contents in wanted.items():
                    rest = iter(found)
                    if not all(content in rest for content in contents):
                        self._violate("a replay keeps the order of a partition", f"{place} in {number} of {key}")

    def _check_counts(self):
        if self.spec.get("select") != self._first_spec.get("select"):
            return  # with another onError, it counts only the rest
        progress, counts = self.attempt.status["progress"], {**self.prediction.counts, "expired": self.expired}
        if wrong := {
            name: (progress.get(name, 0), count) for name, count in counts.items() if progress.get(name, 0) != count
        }:
            self._violate("a replay counts exactly what it has copied and left out", f"shown and true: {wrong}")
        self._check_unevaluated(progress.get("expressionProblems", ()))

    def _check_unevaluated(self, problems):
        promise, by_span = "a replay counts the records that it can't evaluate by cause", self.prediction.unevaluated
        problems = [problem for problem in problems if problem["cause"] != "DifferentTypes"]
        causes = Counter(cause for found in by_span.values() for cause in found.values())
        if {problem["cause"]: problem["records"] for problem in problems} != causes:
            self._violate(promise, f"shown: {problems}, true: {causes}")
        for problem in problems:
            if not any(
                (span.source, span.partition, found.get(problem["offset"]))
                == (problem.get("topic", span.source), problem["partition"], problem["cause"])
                for span, found in by_span.items()
            ):
                self._violate(promise, f"the example of {problem} is another record")
            if not re.search(rf"\b{problem['records']:,} [^,;:]*\({problem['cause']}\)", self.attempt.message):
                self._violate(promise, f"the message lacks {problem}")

    def _check_shortfalls(self):
        """A completed replay names each reason for which records of its range are missing."""
        if self.expired and "source's retention" not in self.attempt.words:
            self._violate("a completed replay says what it lacks", f"{self.expired} offsets have expired")
        for span in self.prediction.copies:
            log, causes = self._as_planned.sources[span.source][span.partition], []
            # If a record that is left is older than a start by time, nobody can tell what the deleted ones were.
            could_know = span.start.by == "offset" or log.first_ms is None or log.first_ms >= span.start.value
            if span.start.value > -math.inf and could_know and any(map(span.has, log.deleted)):
                causes.append("deleted")
            if span.place in self._unread:
                causes.append(f"offset {self._unread[span.place]}")
            if missing := [cause for cause in causes if cause not in self.attempt.message]:
                self._violate("a completed replay says what it lacks", f"nothing about {missing} in {span}")

    def _check_unread(self, span, offset):
        """A plan may stop reading only as "Late records" in docs/reference/replay-behavior.md says."""
        chosen, records = self.spec["source"]["range"], self.situation.sources[span.source][span.partition].records
        late_ms = span.end.value + chosen.get("latenessSeconds", 3600) * 1000
        rest = [record for record in records if record.offset >= offset]
        if span.end.by != "timestamp" or chosen.get("readToEnd") is not False:
            self._violate("a replay reads as far as its spec says", f"{span.place} is unread from {offset}")
        if not any(record.timestamp >= late_ms and record.offset <= offset for record in records):
            self._violate("a replay reads as far as its spec says", f"nothing up to {offset} is late enough")
        if sum(len(record.value or b"") for record in rest) < _LOOK_AHEAD_BYTES:
            self._violate("a replay reads as far as its spec says", f"all from {offset} on fits into the look-ahead")
