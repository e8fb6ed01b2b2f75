"""The stage of unit tests of Rewinds: a group that is moved, marked, joined and left."""

from sluice.journal import ledger
from sluice.journal.rewind_positions import MARK
from sluice.plan.kafka_types import TopicPartition
from tests.unit.engine.replay.replay_stage import stage

GROUP = "billing"


def place(number):
    return TopicPartition("orders", number)


class RewindStage:
    """A ReplayJob of mode Rewind. Three partitions have the records 10 to 99, and a group has read them all.

    ``did`` names the operator's commits and the kinds of its entries in the ledger.
    """

    def __init__(self, stage):
        self.stage, self.kafka, self.traces, self.did = stage, stage.kafka, stage.traces, []
        stage.add_source("orders")
        for number in range(3):
            self.kafka.delete_records("orders", number, 10)
        self.join()
        self.commit(100, 100, 100)
        self.leave()
        self.kafka.after_write = self._note_write

    def apply(self, to=None, uid="1", wait=0, **spec):
        rewind = {"group": GROUP, "to": to or {"offset": 40}, "waitForInactiveSeconds": wait}
        self.stage.apply(uid=uid, mode="Rewind", rewind=rewind, **spec)

    def commit(self, *offsets):
        """Have consumers commit, for each partition in turn; None leaves one out."""
        member = next(iter(self.kafka.groups[GROUP].members), None) if GROUP in self.kafka.groups else None
        self.kafka.commit(GROUP, {place(n): at for n, at in enumerate(offsets) if at is not None}, member=member)

    def join(self):
        self.kafka.client_host = "10.0.0.7"
        self.kafka.join(GROUP, "orders", "billing-1-abc", client_id="billing-1")

    def leave(self):
        self.kafka.leave(GROUP)

    @property
    def phase(self):
        return self.stage.status.get("phase")

    @property
    def moves(self):
        return self.did.count("moved")

    @property
    def marked(self):
        return MARK in self.kafka.groups[GROUP].offsets

    def message(self, type_="Ready"):
        return self.stage.world.message(self.stage.job, type_)

    def at(self):
        """The group's offsets."""
        return [self.kafka.groups[GROUP].offsets[place(n)] for n in range(3)]

    async def until(self, phase):
        """Reconcile until a phase is reached."""
        for _ in range(10):
            await self.stage.reconcile()
            if self.phase == phase:
                return
        raise AssertionError(f"no {phase}: {self.stage.status}")

    async def completed(self, **spec):
        """Apply it, and see it done."""
        self.apply(**spec)
        await self.until("Completed")

    def _note_write(self, call):
        for change in call.changes[:1]:
            if change.kind == "append" and change.subject[0] == ledger.TOPIC:
                self.did.append(change.records[0].key.decode().partition(":")[0])
            elif change.kind == "offset":
                self.did.append("moved" if change.cause == "commit" else "unmarked")


def rewind_stage(monkeypatch):
    return RewindStage(stage(monkeypatch))
