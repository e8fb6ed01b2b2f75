"""Checks of what copies and Redrives write into topics that others write, hold, erase and delete meanwhile."""

import math
from collections import defaultdict
from datetime import datetime

from harness.simulation.subject import Subject
from harness.simulation.subjects.plan_warnings import list_warned
from harness.simulation.subjects.shared.topics import LETTERS, NAMES

_WHOLE = "a completed replay has copied all that was asked for, or says what is missing"


def _read_headers(record):
    """The last value of each header, as text."""
    pairs = ((name.decode() if isinstance(name, bytes) else name, value) for name, value in record.headers)
    return {name: (value or b"").decode(errors="replace") for name, value in pairs}


def _is_invalid(record):
    return record.value is not None and b"amount" not in record.value


class ReplayChecks(Subject):
    """``copies`` has, by `Replay`, each `WrittenRecord` that it has read, with the topic and record that it wrote."""

    name = "replay_checks"

    def prepare(self):
        self.copies = defaultdict(dict)
        self._history = self.simulation.clients.history
        self._read, self._last_offsets = defaultdict(int), {}
        self._routes, self._judged = set(), set()
        self._open_windows, self._closed_by_lost_windows = {}, set()

    def notice_restore(self, backup_time, with_statuses):
        # The manual: a window that began after the backup leaves its ACL in Kafka, which somebody has to remove.
        for name, window in self._open_windows.items():
            if window not in {body["metadata"]["name"] for body in self.simulation.topics.list_windows(name)}:
                self._closed_by_lost_windows.add(name)

    def check(self):
        windows = {name: self.simulation.topics.find_open_window(name) for name in NAMES}
        self._open_windows = {name: body["metadata"]["name"] for name, body in windows.items() if body}
        for history in self._history.topics.values():
            if history.name not in NAMES:
                continue
            for partition, written in history.written.items():
                if self._read[history, partition] < len(written):
                    self._read_partition(history, partition)
        for replay in self.simulation.replays.all.values():
            if replay.phase == "Completed" and "source" in replay.spec and self._may_judge(replay):
                self._judged.add(replay)
                self._check_whole(replay)
            if (
                replay.phase == "Failed"
                and "a required ACL is missing" in replay.words
                and not self._is_shut_out(replay)
            ):
                self.simulation.violate("a replay that fails names the true cause", f"{replay.key}: {replay.words}")

    def _is_shut_out(self, replay):
        return any(f"producing to {name}-" in replay.words for name in self._closed_by_lost_windows)

    def _read_partition(self, history, partition):
        stable = history.topic.partitions[partition].stable_end
        for copy in history.written[partition][self._read[history, partition] :]:
            if copy.record.offset >= stable:
                return
            self._read[history, partition] += 1
            headers = _read_headers(copy.record)
            is_copy = "sluice-replay-job" in headers or "sluice-dead-letter-job" in headers
            is_open_at_deletion = copy.batch.transactional and copy.record.appended > history.deleted - 60
            if (
                is_copy
                and not (copy.batch.aborted or is_open_at_deletion)
                and copy not in self.simulation.clients.written
            ):
                self._check_copy(history, partition, copy, headers)

    def _check_copy(self, target, partition, copy, headers):
        violate = self.simulation.violate
        prefix = "sluice-dead-letter" if target.name == LETTERS else "sluice-replay"
        replay = self.simulation.replays.all[headers[f"{prefix}-job"].partition("/")[2]]
        name, number, offset = headers[f"{prefix}-source"].split("/")
        what = f"{replay.key.name} wrote {copy} of {name}-{number} to {target.name}-{partition}"
        history, source = self._find_source(name, int(number), int(offset), copy.record)
        if source is None:
            violate("a replay writes only committed records of its source, unchanged", what)
        if source in self.copies[replay]:
            violate("a replay writes each record once", what)
        self.copies[replay][source] = target, copy
        lane = replay, history, number, target, partition
        if source.record.offset < self._last_offsets.get(lane, 0):
            violate("a replay keeps the order of a partition", what)
        self._last_offsets[lane] = source.record.offset
        if "validation" in replay.spec and _is_invalid(copy.record) != (target.name == LETTERS):
            violate("a replay that validates sends exactly the invalid records to its dead letters", what)
        self.simulation.erasures.check_copy(replay, history, source, target, copy, what)
        if (replay, name, target.name) not in self._routes:
            self._routes.add((replay, name, target.name))
            self._check_policies(replay, source, name, target.name, min(replay.begun, copy.record.appended))

    def _find_source(self, name, partition, offset, copy):
        """The topic and the record at this place that has the copy's content; for a dead letter, its original has."""
        for history in self._history.topics.values():
            if history.name != name:
                continue
            for one in history.list_committed(partition):
                original = self.simulation.clients.originals.get(one, (name, one))[1].record
                content = original.key, original.value, original.timestamp
                if one.record.offset == offset and content == (copy.key, copy.value, copy.timestamp):
                    return history, one
        return None, None

    def _check_policies(self, replay, source, name, target, begun):
        simulation, policies, times = self.simulation, self.simulation.policies, (replay.applied, begun)
        # A pointer's record is read from its origin.
        is_pointer = name == LETTERS and source.record.value is None
        read = [name, *([simulation.clients.originals[source][0]] if is_pointer else [])]
        what = f"{replay.key.name} wrote records of {read} to {target}: {replay.words}"
        if not policies.has_approvals(replay.key, [*read, target], *times):
            simulation.violate("nothing starts without its approvals", what)
        if any(one != target and policies.has_left_regions(replay.key, one, target, *times) for one in read):
            simulation.violate("no record leaves its regions", what)
        if target not in replay.spec.get("allowRepeatsIn", ()) and policies.forbids_repeats(replay.key, target, *times):
            simulation.violate("nothing is repeated in an AtMostOnce topic without a consent", what)

    # Completeness

    def _may_judge(self, replay):
        """Another replay's open transaction may hide some of the copies yet."""
        logs = (log for target in self._list_targets(replay) for log in target.topic.partitions)
        return replay not in self._judged and all(log.stable_end == log.end for log in logs)

    def _check_whole(self, replay):
        history, progress = self._history.topics[replay.plan["sourceTopicId"]], replay.status.get("progress", {})
        if any(target.deleted < math.inf for target in self._list_targets(replay)):
            return
        missing = [
            (partition, one)
            for partition in history.written
            for one in history.list_committed(partition)
            if one not in self.copies[replay] and self._is_due(replay, history, partition, one)
        ]
        expired = [one for _, one in missing if one.cause]
        reasons = ["exhausted", "unresolvable", "present"] if "redrive" in replay.spec else []
        if replay.spec["ordering"] == "SkipSuperseded":
            reasons.append("superseded")
        counted = sum(progress.get(reason, 0) for reason in reasons)
        if len(missing) > counted + min(len(expired), progress.get("expired", 0)):
            self.simulation.violate(_WHOLE, f"{replay.key.name} lacks {missing}: {replay.words}")

    def _list_targets(self, replay):
        plan = replay.plan
        ids = [plan.get("targetTopicId"), plan.get("deadLetterTopicId")]
        ids += [one["targetId"] for one in plan.get("destinations", ())]
        return [self._history.topics[topic_id] for topic_id in ids if topic_id]

    def _is_due(self, replay, history, partition, written):
        simulation, record, planned = self.simulation, written.record, replay.find_planned_range(partition)
        since = replay.plan.get("fromTime")
        if since and record.timestamp < datetime.fromisoformat(since).timestamp() * 1000:
            return False
        is_behind_transaction = bool(list_warned({"plan": replay.plan}, "OpenTransaction"))
        if record.offset >= planned.stop and (record.appended >= replay.applied or is_behind_transaction):
            return False
        if "redrive" in replay.spec:
            is_waiting = "accept" in replay.spec or not replay.leaves_out(partition, record.offset)
            if written not in simulation.clients.originals or not is_waiting:
                return False
        if "archive" in replay.spec["source"]:
            if simulation.erasures.may_hide(history, written):
                return False
            if simulation.archive.has_promised(history, written, replay.applied):
                return True
        return written.cause != "compaction" and written.removed > replay.planned

    # The end

    def check_calm(self):
        simulation = self.simulation
        for _ in range(6):
            if not (open_ := self._list_unexplained()):
                return
            simulation.replays.resume_all()  # a fault may have kept one from being suspended until now
            simulation.wait(20)
        simulation.violate("a replay ends, or says truly why it waits", f"{open_[0].key}: {open_[0].words}")

    def _list_unexplained(self):
        return [replay for replay in self.simulation.replays.list_pending() if not self._must_wait(replay)]

    def _must_wait(self, replay):
        """Whether the reason of a replay that waits is true."""
        simulation, reason = self.simulation, self.simulation.get_condition(replay.key).get("reason")
        source = replay.spec.get("source", {})
        missing = [name for name in NAMES if name not in simulation.kafka.topics]
        is_left_out = "archive" in source and source["topic"] in simulation.archive.left_out
        if reason == "ClusterRefusesNamespace" and "archive" in source:
            return is_left_out or source["topic"] in missing or simulation.topics.find_open_window(source["topic"])
        if reason == "Progressing" and "waiting dead letters in its plan" in replay.words:
            others = [one for one in simulation.replays.list_pending() if one is not replay]
            return any(one.key.name in replay.words for one in others)
        if reason == "AwaitingApproval":  # `Policies` checks that
            return True
        if reason == "InDeletionWindow":
            return any(simulation.topics.find_open_window(name) and name in replay.words for name in NAMES)
        return reason == "TopicNotFound" and (is_left_out or any(name in replay.words for name in missing))
