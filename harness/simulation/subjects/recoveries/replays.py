"""Finished Rewinds and Copies that stay in Git, and a group that goes on reading."""

import itertools
from dataclasses import dataclass

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import action
from harness.simulation.subjects.recoveries.archive import PREFIX
from harness.simulation.subjects.recoveries.moves import Survivor
from harness.simulation.subjects.replays.workers import ENDED
from sluice.api.objects import Key

ORDERS, GROUP = f"{PREFIX}orders", "billing"
_PLACE = ORDERS, 0
_GOALS = {"the end": {"at": "Latest"}, "the start": {"at": "Earliest"}, "1 back": {"shift": -1}}
_NOT_AGAIN = "a finished Rewind doesn't run again"


@dataclass
class FinishedRewind:
    """The group was at the offset ``before`` in ``kafka``. ``is_lost``: the cluster came back as of an earlier time."""

    key: Key
    kafka: object
    before: int
    is_lost: bool = False


def create_shifted_topic(kafka, name):
    """A topic whose first records are deleted, so that a restore gives the others lower offsets."""
    kafka.create_topic(name, 1, {"retention.ms": "-1"})
    kafka.produce(name, 0, b"deleted", b"deleted")
    kafka.delete_records(name, 0, 2)


def await_end(simulation, key):
    """Wait for the end of a ReplayJob, and return its status."""
    if not simulation.moves.wait_until(lambda: simulation.get_status(key).get("phase") in ENDED, 60):
        simulation.violate("a replay ends", f"{key}: {simulation.get_condition(key)}")
    return simulation.get_status(key)


def list_values(kafka, name):
    return [record.value for record in kafka.topics[name].partitions[0].records()]


class FinishedReplays(Survivor):
    name = "finished"

    def prepare(self):
        self._numbers = itertools.count(1)
        self._rewinds, self._copies, self._with_offsets = [], {}, []
        self._unread = None

    def is_unused(self):
        return ORDERS not in self.simulation.kafka.topics

    @action(5, always=True, to=_GOALS)
    def rewind(self, to):
        simulation = self.simulation
        before = self._write_and_read()
        key = self._apply("rewind", {"mode": "Rewind", "rewind": {"group": GROUP, "to": _GOALS[to]}})
        if await_end(simulation, key)["phase"] != "Completed":
            simulation.violate("a valid Rewind is completed", simulation.get_condition(key))
        self._rewinds.append(FinishedRewind(key, simulation.kafka, before))
        self._write_and_read()

    @action(1)
    def copy(self):
        simulation, target = self.simulation, self.simulation.moves.make_name(f"{PREFIX}copy")
        self._write_and_read()
        simulation.kafka.create_topic(target, 1, {"retention.ms": "-1"})
        key = self._apply("copy", {"source": {"topic": ORDERS}, "target": {"topic": target}})
        await_end(simulation, key)
        self._copies[key] = target, list_values(simulation.kafka, ORDERS)

    @action(3, always=True, when=lambda finished: finished._rewinds and finished.simulation.moves.count)
    def undo(self):
        """In the Kafka of the Rewind, the group goes back. After a restore, its old offset names another record."""
        simulation, rewind = self.simulation, self._rewinds.pop(0)
        at = simulation.kafka.groups[GROUP].offsets[_PLACE]
        result = simulation.command("replay", "undo", rewind.key.name, "-n", rewind.key.namespace, ctrl_c=30)
        simulation.wait(2)
        is_possible = rewind.kafka is simulation.kafka
        is_undone = simulation.get_status(rewind.key).get("phase") == "Undone"
        now_at = simulation.kafka.groups[GROUP].offsets[_PLACE]
        if (is_undone, now_at) != (is_possible, rewind.before if is_possible else at):
            simulation.violate("an undo moves the group back, or is refused", f"{at} to {now_at}: {result.output}")

    def _apply(self, prefix, spec):
        moves = self.simulation.moves
        key = Key("ReplayJob", "shop", moves.make_name(prefix))
        self.simulation.apply(*key, {"clusterRef": moves.reference, **spec})
        return key

    def _write_and_read(self):
        """Write three records, and have the group read all but the last. Returns its offset."""
        kafka = self.simulation.kafka
        if ORDERS not in kafka.topics:
            create_shifted_topic(kafka, ORDERS)
        values = (b"order %d" % number for number in itertools.islice(self._numbers, 3))
        offset = kafka.produce(ORDERS, 0, *(NewRecord(b"key", value) for value in values))[-1].offset
        kafka.commit(GROUP, {_PLACE: offset})
        return offset

    def _list_unread(self):
        kafka = self.simulation.kafka
        offset = kafka.groups[GROUP].offsets[_PLACE]
        return [record.value for record in kafka.topics[ORDERS].partitions[0].records() if record.offset >= offset]

    def notice_point(self):
        self._unread = None if self.is_unused() else self._list_unread()

    def act_after_point(self):
        if self._unread is not None:
            self.rewind(to="the start", then=0)
            self._rewinds[-1].is_lost = True

    def act_during_outage(self):
        """Somebody goes by the offsets of the lost Kafka."""
        if self._unread is not None:
            source = {"topic": ORDERS, "range": {"from": {"offset": 3}}}
            self._with_offsets += [
                self._apply("rewind", {"mode": "Rewind", "rewind": {"group": GROUP, "to": {"offset": 3}}}),
                self._apply("copy", {"source": source, "target": {"topic": "notes"}}),
            ]

    def check_move(self, move):
        simulation = self.simulation
        while self._with_offsets:
            if await_end(simulation, key := self._with_offsets.pop())["phase"] != "Refused":
                simulation.violate("offsets from before a restore aren't used", simulation.get_condition(key))
            simulation.delete(key)
            del simulation.manifests[key]
        if move.is_renamed:
            for rewind in self._rewinds:
                phase, said = (
                    await_end(simulation, rewind.key)["phase"],
                    simulation.get_condition(rewind.key)["message"],
                )
                if phase == "Completed":
                    simulation.violate(_NOT_AGAIN, f"{rewind.key}: {said}")
                if rewind.is_lost and move.is_restored and rewind is self._rewinds[-1] and phase != "Refused":
                    simulation.violate("a Rewind that a restore has lost says so", f"{rewind.key}: {said}")
        if self._unread is not None and self._list_unread() != self._unread:
            details = f"{self._list_unread()}, not {self._unread}"
            simulation.violate("a group resumes at the first record that it hasn't read", details)
        for key, (target, values) in self._copies.items():
            await_end(simulation, key)
            if list_values(simulation.kafka, target) != values:
                simulation.violate("a finished replay doesn't run again", f"{key}: {simulation.get_condition(key)}")
        self._rewinds = [rewind for rewind in self._rewinds if not rewind.is_lost]
