"""A share group's dead letters, which point to offsets, and the users who send them back."""

import itertools
from typing import NamedTuple

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import action
from harness.simulation.subjects.plan_warnings import list_warned
from harness.simulation.subjects.recoveries.archive import ARCHIVE, PREFIX
from harness.simulation.subjects.recoveries.moves import Survivor
from harness.simulation.subjects.recoveries.replays import await_end, create_shifted_topic, list_values
from sluice.api.objects import Key

JOBS, DEAD_LETTERS = f"{PREFIX}jobs", f"{PREFIX}jobs-dlq"


class Failure(NamedTuple):
    """A record that has failed, with the id that its topic had then."""

    value: bytes
    offset: int
    topic_id: str


class Pointers(Survivor):
    name = "pointers"

    def prepare(self):
        self._numbers = itertools.count(1)
        self._failures = []

    def is_unused(self):
        return not self._failures

    @action(4, always=True)
    def fail(self):
        """The first of three records fails."""
        kafka = self.simulation.kafka
        if JOBS not in kafka.topics:
            create_shifted_topic(kafka, JOBS)
            kafka.create_topic(DEAD_LETTERS, 1, {"retention.ms": "-1"})
        values = (b"charge order %d" % number for number in itertools.islice(self._numbers, 3))
        record = kafka.produce(JOBS, 0, *(NewRecord(b"key", value) for value in values))[0]
        origin = {"topic": JOBS, "partition": 0, "offset": record.offset, "group": "workers"}
        headers = tuple((f"__dlq.errors.{name}", str(value).encode()) for name, value in origin.items())
        kafka.produce(DEAD_LETTERS, 0, NewRecord(None, None, headers))
        self._failures.append(Failure(record.value, record.offset, kafka.topics[JOBS].id))

    def check_move(self, move):
        """Another record fails. Then all dead letters, also those that were sent, go to a topic of their own."""
        if not self._failures:
            return
        simulation = self.simulation
        self.fail(then=0)
        source = {"topic": DEAD_LETTERS}
        status, sent = self._replay(
            lambda target: {
                "mode": "Redrive",
                "accept": ["CopiedBefore"],
                "source": source,
                "redrive": {"format": "ShareGroup", "topics": [{"origin": JOBS, "target": target}]},
                "provenance": "Headers",
            }
        )
        if strays := set(sent) - {failure.value for failure in self._failures}:
            simulation.violate("a Redrive sends only records that have failed", f"{sorted(strays)}: {status['phase']}")
        left = [failure for failure in self._failures if failure.value not in sent]
        if any(failure.topic_id == simulation.kafka.topics[JOBS].id for failure in left):
            simulation.violate("a Redrive sends each record that it selects once", f"{sent}: {status}")
        is_warned = bool(list_warned(status, "PointersOutdated"))
        if (status["progress"].get("unresolvable", 0), is_warned) != (len(left), bool(left)):
            simulation.violate("a Redrive tells which dead letters it leaves out", f"{left}: {status}")
        if left and simulation.seed % 2:
            self._fetch_from_archive(left[0])

    def _fetch_from_archive(self, failure):
        """The remedy that the plan names."""
        archive = {"name": ARCHIVE.name, "topicId": failure.topic_id}
        offsets = {"from": {"offset": failure.offset}, "to": {"offset": failure.offset + 1}}
        source = {"topic": JOBS, "archive": archive, "range": offsets}
        status, copied = self._replay(lambda target: {"source": source, "target": {"topic": target}})
        if copied != [failure.value]:
            self.simulation.violate("an archive has a record under its former id and offset", f"{copied}: {status}")

    def _replay(self, make_spec):
        """Run a ReplayJob into a new topic; returns its last status, and the values that it has sent."""
        simulation = self.simulation
        key = Key("ReplayJob", ARCHIVE.namespace, simulation.moves.make_name("retry"))
        target = f"{PREFIX}{key.name}"
        spec = {"clusterRef": simulation.moves.reference, "partitions": 1, "residency": ["eu"]}
        simulation.apply("Topic", key.namespace, target, spec)  # what comes from the archive stays in its regions
        simulation.moves.wait_until(lambda: target in simulation.kafka.topics)
        simulation.apply(*key, {"clusterRef": simulation.moves.reference, **make_spec(target)})
        status = await_end(simulation, key)
        simulation.delete(key)
        del simulation.manifests[key]
        return status, list_values(simulation.kafka, target)
