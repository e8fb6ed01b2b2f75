"""A group that reads a growing topic, and users who rewind it."""

from tests.simulation.subject import Subject, action
from tests.simulation.subjects.replays.workers import ENDED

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
        self._attempts, self._snapshots, self._before = [], [], {}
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
    )
    def rewind(self, to, named, only_back):
        if to not in GOALS and not self._snapshots:
            return
        if self._attempts and not self.simulation.workers.remove(self._attempts[-1]):
            return
        goal = GOALS.get(to) or {"snapshot": self._snapshots[-1 if "last" in to else 0]}
        rewind = {
            "group": GROUP,
            "to": goal,
            "onlyBack": only_back,
            **({"topics": [{"topic": TOPIC}]} if named else {}),
        }
        self._before = self._get_offsets()
        if attempt := self.simulation.workers.create(
            f"back-{len(self._attempts)}", {"mode": "Rewind", "rewind": rewind}
        ):
            self._attempts.append(attempt)

    def check(self):
        if self.is_idle() or (attempt := self._attempts[-1]).phase not in ENDED:
            return
        attempt.is_judged = True
        after = self._get_offsets()
        journal = self.simulation.kafka.journal
        for change in (one for one in journal if one.kind == "offset" and one.time >= attempt.applied):
            if change.cause == "expiry" and change.subject[0] == GROUP:
                self._before.pop(change.subject[1:], None)
        moves = {place: after[place] - before for place, before in self._before.items() if place in after}
        details = f"it moved {moves}, and says: {attempt.words}"
        if attempt.phase != "Completed":
            if any(moves.values()):
                self.simulation.violate("a Rewind that isn't completed has moved nothing", details)
            return
        rewind, status = attempt.spec["rewind"], attempt.status["rewind"]
        skipped = sum(way for way in moves.values() if way > 0)
        if skipped != status.get("skipped", 0) or (skipped and rewind["onlyBack"]):
            self.simulation.violate("a Rewind counts each record that the group skips", details)
        if moves.get((INTERNAL, 0)):
            self.simulation.violate("a Rewind leaves internal topics of Kafka Streams as they are", details)
        if "snapshot" in rewind["to"]:
            taken = next(
                one
                for one in self._attempts
                if one.status.get("rewind", {}).get("snapshot") == rewind["to"]["snapshot"]
            )
            newer = [
                f"{topic}-{number}" for topic, number in moves if topic == TOPIC and (topic, number) not in taken.before
            ]
            if newer and newer[0] not in attempt.words:
                self.simulation.violate("a Rewind names the partitions that it passes over", details)
        if status.get("snapshot"):
            attempt.before = self._before
            self._snapshots.append(status["snapshot"])

    def _get_offsets(self):
        group = self.simulation.kafka.groups.get(GROUP)
        return dict(group.offsets) if group else {}

    def _read(self, topic, count):
        """Write records, and have the group read as many."""
        kafka, offsets = self.simulation.kafka, self._get_offsets()
        for number in range(len(kafka.topics[topic].partitions)):
            kafka.produce(topic, number, *[b"booking"] * count)
            kafka.commit(GROUP, {(topic, number): offsets.get((topic, number), 0) + count})
