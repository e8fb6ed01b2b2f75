"""A group that reads a growing topic, and users who rewind it."""

from harness.simulation.simulation import INTERRUPTED
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.plan_warnings import list_warned
from harness.simulation.subjects.replays.workers import ENDED

GROUP, TOPIC = "totals", "bookings"
INTERNAL = f"{GROUP}-by-key-repartition"
GOALS = {
    "the start": {"at": "Earliest"},
    "the end": {"at": "Latest"},
    "offset 2": {"offset": 2},
    "2 back": {"shift": -2},
}


class Rewinds(Subject):
    """The group's consumers rest while a Rewind is under way."""

    name = "rewinds"

    def prepare(self):
        self._attempts, self._snapshots, self._before, self._mark = [], {}, {}, 0
        self.simulation.kafka.create_topic(TOPIC, 2, {"retention.ms": "-1"})
        self._read(TOPIC, 4)

    def is_idle(self, **_):
        return not self._attempts or self._attempts[-1].is_judged

    @action(6, when=is_idle, count=(1, 3))
    def consume(self, count):
        self._read(TOPIC, count)

    @action(2, when=is_idle)
    def add_partition(self):
        kafka = self.simulation.kafka
        kafka.add_partitions(TOPIC, len(kafka.topics[TOPIC].partitions) + 1)
        self._read(TOPIC, 2)

    @action(0.5, when=is_idle)
    def aggregate_with_streams(self):
        if INTERNAL not in self.simulation.kafka.topics:
            self.simulation.kafka.create_topic(INTERNAL, 1, {"retention.ms": "-1"})
        self._read(INTERNAL, 2)

    @action(
        3,
        always=True,
        when=is_idle,
        to=(*GOALS, "the last snapshot", "the first snapshot"),
        named=(False, True),
        only_back=(False, False, True),
        by_command=(False, False, True),
    )
    def rewind(self, to, named, only_back, by_command=False):
        if to not in GOALS and not self._snapshots:
            return
        if self._attempts and not self.simulation.workers.remove(self._attempts[-1]):
            return
        goal = GOALS.get(to) or {"snapshot": list(self._snapshots)[-1 if "last" in to else 0]}
        rewind = {
            "group": GROUP,
            "to": goal,
            "onlyBack": only_back,
            **({"topics": [{"topic": TOPIC}]} if named else {}),
        }
        self._before, self._mark = self._get_offsets(), len(self.simulation.kafka.journal)
        name, spec = f"back-{len(self._attempts)}", {"mode": "Rewind", "rewind": rewind}
        if attempt := (self._rewind_by_command if by_command else self.simulation.workers.create)(name, spec):
            self._attempts.append(attempt)

    def _rewind_by_command(self, name, spec):
        simulation, rewind = self.simulation, spec["rewind"]
        [(kind, goal)] = rewind["to"].items()
        prefix = "snapshot:" if kind == "snapshot" else ""
        flags = [f"--to={prefix}{goal}", "--name", name, "--yes", "-n", "shop"]
        flags += ["--cluster", "kafka/demo"]
        if rewind["onlyBack"]:
            flags.append("--only-back")
        if "topics" in rewind:
            flags += ["--topic", TOPIC]
        result, attempt = simulation.workers.create_by_command(name, spec, "group", "rewind", GROUP, *flags)
        if result.exit_code != INTERRUPTED and (result.exit_code == 0) != bool(
            attempt and attempt.phase == "Completed"
        ):
            simulation.violate("group rewind has exit code 0 if the group has moved", result.output)
        if attempt is None and self._read_journal()[0]:
            simulation.violate("a Rewind that isn't completed has moved nothing", result.output)
        return attempt

    def check(self):
        if self.is_idle() or (attempt := self._attempts[-1]).phase not in ENDED:
            return
        attempt.is_judged = True
        commits, expired = self._read_journal()
        details = f"it moved {commits}, and says: {attempt.words}"
        if attempt.phase != "Completed":
            if any(before != after for place, (before, after) in commits.items() if place in self._get_offsets()):
                self.simulation.violate("a Rewind that isn't completed has moved nothing", details)
            return
        rewind, status = attempt.spec["rewind"], attempt.status["rewind"]
        # A position that had expired at the commit may have been there for the plan.
        least = sum(max(0, after - before) for before, after in commits.values() if before is not None)
        most = sum(max(0, after - self._before.get(place, after)) for place, (_, after) in commits.items())
        may_skip = not rewind["onlyBack"] and ("snapshot" in rewind["to"] or rewind["to"] == GOALS["the end"])
        if least and not may_skip:
            self.simulation.violate("a Rewind skips no record unless its request says so", details)
        if not least <= status.get("skipped", 0) <= most:
            self.simulation.violate("a Rewind counts each record that the group skips", details)
        if (INTERNAL, 0) in commits:
            self.simulation.violate("a Rewind leaves internal topics of Kafka Streams as they are", details)
        if "snapshot" in rewind["to"]:
            taken = self._snapshots[rewind["to"]["snapshot"]]
            newer = [f"{topic}-{number}" for topic, number in self._before.keys() - expired - taken if topic == TOPIC]
            passed_over = " ".join(list_warned(attempt.status, "OffsetsNotMoved"))
            if newer and not any(name in passed_over for name in newer):
                self.simulation.violate("a Rewind names the partitions that it passes over", details)
        if status.get("snapshot"):
            self._snapshots[status["snapshot"]] = set(self._before)

    def _read_journal(self):
        """Since the last Rewind was applied: the offsets before and after each last commit, and what has expired."""
        commits, expired = {}, set()
        for change in self.simulation.kafka.journal[self._mark :]:
            if change.kind == "offset" and change.subject[0] == GROUP and change.subject[1] in (TOPIC, INTERNAL):
                if change.cause == "expiry":
                    expired.add(change.subject[1:])
                else:
                    commits[change.subject[1:]] = change.before, change.after
        return commits, expired

    def _get_offsets(self):
        group = self.simulation.kafka.groups.get(GROUP)
        return dict(group.offsets) if group else {}

    def _read(self, topic, count):
        """Write records, and have the group read as many."""
        kafka, offsets = self.simulation.kafka, self._get_offsets()
        for number in range(len(kafka.topics[topic].partitions)):
            kafka.produce(topic, number, *[b"booking"] * count)
            kafka.commit(GROUP, {(topic, number): offsets.get((topic, number), 0) + count})
