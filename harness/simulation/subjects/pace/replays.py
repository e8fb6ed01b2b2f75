"""Replays with a pace, several workers, a limit on retries, a deadline and a time to live."""

import asyncio
import hashlib
import itertools
import math
from unittest.mock import patch

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.contracts.model import HASHES
from harness.simulation.subjects.pace.arrivals import check_maximum_rates, list_arrivals
from harness.simulation.subjects.pace.sources import build_headers, build_spec
from harness.simulation.subjects.replays.workers import ENDED
from sluice.kafka.replay_positions import ShardTransactions

_PACES = {
    "records": {"recordsPerSecond": 20},
    "bytes": {"bytesPerSecond": 2500},
    "both": {"recordsPerSecond": 20, "bytesPerSecond": 20_000},
}
_TROUBLES = (None, None, "kill", "suspend", "slow broker", "slow worker", "lower pace")
_HOLD = "a replay waits exactly while its holdWhile says so"
_END_TRANSACTION = ShardTransactions.end


async def _end_late(transactions):
    """The first worker stands still with an open transaction, which keeps consumers from the others' commits."""
    if transactions.transactional_id.endswith("-0"):
        await asyncio.sleep(9)
    return await _END_TRANSACTION(transactions)


class PacedReplays(Subject):
    name = "paces"

    def prepare(self):
        self._numbers = itertools.count(1)

    @action(
        5,
        always=True,
        limit=_PACES,
        way=("Copy", "ByKey", "Redrive"),
        workers=(1, 2),
        codec=("none", "zstd"),
        trouble=_TROUBLES,
    )
    def copy_at_pace(self, limit, way, workers, codec, trouble):
        """Each of two partitions has one large batch."""
        simulation, pace = self.simulation, _PACES[limit]
        source, target = self._create_topics(partitions=2)
        count = 200 if trouble == "slow worker" else 100
        values = [hashlib.sha512(b"%d" % number).digest() for number in range(count)]
        for partition in (0, 1):
            keys = (key for key in (b"%d" % n for n in itertools.count()) if HASHES["Murmur2"](key) % 2 == partition)
            records = [
                NewRecord(next(keys), value, build_headers(target, number % 2, way))
                for number, value in enumerate(values[partition::2])
            ]
            simulation.kafka.produce(source, partition, *records, compression=codec)
        first_pace = {"recordsPerSecond": 40} if trouble == "lower pace" else pace
        attempt = self._create(build_spec(source, target, way) | {"pace": first_pace, "parallelism": workers})
        topic = simulation.kafka.topics[target]
        self._await_records(attempt, topic)
        running = len(simulation.workers.controller.containers)
        since = self._cause_trouble(trouble, attempt, pace)
        self._await_end(attempt, 120)
        arrivals = list_arrivals(topic)
        check_maximum_rates(simulation, [one for one in arrivals if one.time >= since], pace)
        copied = sorted(record.value for log in topic.partitions for record in log.records())
        self._require(copied == sorted(values), "a paced replay copies each record once", attempt, len(copied))
        self._require(running == workers, "a replay has as many workers as its parallelism", attempt, running)
        size = sum(one.size for one in arrivals)
        needed = max(count / pace.get("recordsPerSecond", math.inf), size / pace.get("bytesPerSecond", math.inf))
        took = arrivals[-1].time - arrivals[0].time if arrivals else 0
        self._require(trouble or took <= 1.1 * needed + 1, "a replay isn't slower than its pace", attempt, took)
        simulation.workers.remove(attempt)

    def _cause_trouble(self, trouble, attempt, pace):
        """Returns the time from which ``pace`` holds."""
        simulation, kafka, controller = self.simulation, self.simulation.kafka, self.simulation.workers.controller
        usual_latency, pod = kafka.latency, next(iter(controller.containers), None)

        def is_own_transaction_open():
            index = controller.containers[pod].index if pod in controller.containers else None
            return any(one.partitions and name.endswith(f"-{index}") for name, one in kafka.transactions.items())

        if trouble == "kill":
            kafka.after_change = lambda _: is_own_transaction_open() and controller.kill(pod)
        elif trouble == "slow broker":
            kafka.latency = lambda: 1.2
        elif trouble == "slow worker":
            with patch.object(ShardTransactions, "end", _end_late):
                simulation.wait(1)
        elif trouble == "suspend":
            simulation.command("replay", "suspend", attempt.key.name, "-n", attempt.key.namespace)
        elif trouble == "lower pace":
            self._edit(attempt, {"pace": {"recordsPerSecond": None} | pace})
            return simulation.now + 1.5
        simulation.wait(4 if trouble else 0)
        kafka.latency, kafka.after_change = usual_latency, None
        if trouble == "suspend" and attempt.phase not in ENDED:
            simulation.command("replay", "resume", attempt.key.name, "-n", attempt.key.namespace)
        return 0.0

    @action(always=True, factor=(None, 2, 4), longest_gap=(None, 3, 3))
    def keep_rhythm(self, factor, longest_gap):
        seconds = (0, 2, 18 if longest_gap else 6)
        original = {"factor": factor, "longestGapSeconds": longest_gap}
        attempt, topic = self._replay_records(seconds, {"pace": {"original": _drop_unset(original)}})
        self._await_end(attempt, 30)
        written = [record.appended for record in topic.partitions[0].records()]
        gaps = [later - earlier for earlier, later in itertools.pairwise(written)]
        expected = [min((b - a) / (factor or 1), longest_gap or math.inf) for a, b in itertools.pairwise(seconds)]
        is_kept = len(gaps) == 2 and all(abs(gap - due) < 0.3 for gap, due in zip(gaps, expected, strict=True))
        self._require(is_kept, "records are written as far apart as pace.original says", attempt, (gaps, expected))
        self.simulation.workers.remove(attempt)

    @action(always=True, resume_at=(None, 35, 35), reads_target=(True, False, False))
    def wait_for_group(self, resume_at, reads_target):
        """The group is 50 records behind, then 30, then none."""
        simulation, kafka = self.simulation, self.simulation.kafka
        source, target = self._create_topics()
        read = target if reads_target else f"{target}-enriched"
        if not reads_target:
            kafka.create_topic(read, 1, {})
        kafka.produce(source, 0, b"replayed")
        kafka.produce(read, 0, *[b"live"] * 50)
        kafka.commit(read, {(read, 0): 0})
        rule = {"group": read, "lagAbove": 40, "resumeAt": resume_at, "topics": None if reads_target else [read]}
        pace = {"holdWhile": {"consumerGroup": _drop_unset(rule)}}
        attempt = self._create(build_spec(source, target, "Copy") | {"pace": pace})
        for lag, seconds in ((50, 8), (30, 4), (0, 4)):
            kafka.commit(read, {(read, 0): 50 - lag})
            simulation.wait(seconds)
            has_written = any(one.value == b"replayed" for one in kafka.topics[target].partitions[0].records(False))
            self._require(has_written == (lag <= (resume_at or 20)), _HOLD, attempt, f"at lag {lag}")
            if has_written:
                break
        simulation.workers.remove(attempt)

    @action(0.7, always=True, holds=(True, True, True, False))
    def meet_quota(self, holds):
        """Brokers throttle each write for about a tenth of a second."""
        kafka = self.simulation.kafka
        kafka.produced_bytes_per_second = 1000
        attempt, topic = self._replay_records((0, 0), {"pace": {"holdWhile": {"throttled": True}}} if holds else {})
        self._await_end(attempt, 30)
        kafka.produced_bytes_per_second = math.inf
        written = [record.appended for record in topic.partitions[0].records()]
        self._require(len(written) == 2 and (written[1] - written[0] >= 2) == holds, _HOLD, attempt, written)
        self.simulation.workers.remove(attempt)

    @action(0.7, always=True, limit=(0, 1), extra_kills=(0, 1, 1))
    def kill_workers(self, limit, extra_kills):
        simulation, controller = self.simulation, self.simulation.workers.controller
        attempt, _ = self._replay_records((0, 3600), {"backoffLimit": limit, "pace": {"original": {}}})
        for _ in range(limit + extra_kills):
            self._wait_until(lambda: any(one.worker for one in controller.containers.values()), 60)
            for pod in list(controller.containers):
                controller.kill(pod)
            simulation.wait(1)
        simulation.wait(5)
        check = "a replay fails exactly if its workers fail more often than backoffLimit"
        self._require((attempt.phase == "Failed") == bool(extra_kills), check, attempt, attempt.phase)
        if limit and not extra_kills:
            simulation.wait(15)
            reasons = [one.reason for one in simulation.find_notices(attempt.key, attempt.applied)]
            self._require("WorkersFailing" in reasons, "a replay reports its first failed worker", attempt, reasons)
        simulation.workers.remove(attempt)

    @action(0.7, always=True, deadline=(8, 12), ttl=(None, 10, 30))
    def pass_deadline(self, deadline, ttl):
        simulation = self.simulation
        fields = {"activeDeadlineSeconds": deadline, "ttlSecondsAfterFinished": ttl, "pace": {"original": {}}}
        attempt, _ = self._replay_records((0, 3600), _drop_unset(fields))
        self._await_end(attempt, deadline + 10)
        took = simulation.now - attempt.applied
        has_failed = simulation.get_condition(attempt.key, "Failed").get("reason") == "DeadlineExceeded"
        self._require(has_failed and took >= deadline - 1, "a replay fails when its deadline is over", attempt, took)
        check = "a finished ReplayJob stays for its ttlSecondsAfterFinished"
        simulation.wait((ttl or 10) - 5)
        self._require(simulation.get(attempt.key) is not None, check, attempt, "it is gone")
        simulation.wait(12)
        self._require((simulation.get(attempt.key) is None) == bool(ttl), check, attempt, ttl)
        simulation.workers.remove(attempt)

    def _create_topics(self, partitions=1):
        number = next(self._numbers)
        names = f"source-{number}", f"target-{number}"
        for name in names:
            self.simulation.kafka.create_topic(name, partitions, {"retention.ms": "-1"})
        return names

    def _replay_records(self, seconds, fields):
        """Start a Copy of one batch for each of these times. Returns its Attempt and its target."""
        kafka = self.simulation.kafka
        source, target = self._create_topics()
        for second in seconds:
            kafka.produce(source, 0, NewRecord(timestamp=kafka.now_ms() + (second - 7200) * 1000))
        return self._create(build_spec(source, target, "Copy") | fields), kafka.topics[target]

    def _create(self, spec):
        attempt = self.simulation.workers.create(f"replay-{next(self._numbers)}", spec)
        if attempt is None:
            self.simulation.violate("a valid ReplayJob is accepted", self.simulation.notices[-1].text)
        return attempt

    def _edit(self, attempt, changes):
        self.simulation.kubectl("patch", *attempt.key, {"spec": changes})

    def _await_records(self, attempt, topic):
        self._wait_until(lambda: attempt.phase in ENDED or any(log.end for log in topic.partitions), 20, step=0.25)

    def _await_end(self, attempt, seconds):
        self._wait_until(lambda: attempt.phase in ENDED, seconds)

    def _wait_until(self, condition, seconds, step=1):
        end = self.simulation.now + seconds
        while not condition() and self.simulation.now < end:
            self.simulation.wait(step)

    def _require(self, holds, check, attempt, details):
        if not holds:
            self.simulation.violate(check, f"{details}; {attempt.key.name} says: {attempt.words}")


def _drop_unset(fields):
    return {name: value for name, value in fields.items() if value is not None}
