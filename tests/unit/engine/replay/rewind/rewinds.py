"""A group that is moved, marked, joined and left."""

from sluice.journal import ledger
from sluice.journal.rewind_positions import MARK
from sluice.plan.kafka_types import TopicPartition
from tests.unit.engine.replay.replays import add_source

GROUP = "billing"


def place(number):
    return TopicPartition("orders", number)


class RewoundGroup:
    """The group of a Rewind. Three partitions have the records 10 to 99, and it has read them all.

    ``did`` names the operator's commits and the kinds of its entries in the ledger.
    """

    def __init__(self, world):
        self._job, self._kafka, self.did = world.job, world.kafka, []
        for number in range(3):
            self._kafka.delete_records("orders", number, 10)
        self.join()
        self.commit(100, 100, 100)
        self.leave()
        self._kafka.after_write = self._note_write

    def apply(self, to=None, uid="1", wait=0, only_forward=False, **spec):
        """Create the Rewind."""
        rewind = {"group": GROUP, "to": to or {"offset": 40}, "waitForInactiveSeconds": wait}
        if only_forward:
            rewind["onlyForward"] = True
        self._job.apply(uid=uid, mode="Rewind", rewind=rewind, **spec)

    def commit(self, *offsets):
        """Have consumers commit, for each partition in turn; None leaves one out."""
        member = next(iter(self._kafka.groups[GROUP].members), None) if GROUP in self._kafka.groups else None
        self._kafka.commit(GROUP, {place(n): at for n, at in enumerate(offsets) if at is not None}, member=member)

    def join(self):
        self._kafka.client_host = "10.0.0.7"
        self._kafka.join(GROUP, "orders", "billing-1-abc", client_id="billing-1")

    def leave(self):
        self._kafka.leave(GROUP)

    @property
    def moves(self):
        return self.did.count("moved")

    @property
    def marked(self):
        return MARK in self._kafka.groups[GROUP].offsets

    def list_offsets(self):
        """The group's offsets."""
        return [self._kafka.groups[GROUP].offsets[place(n)] for n in range(3)]

    async def complete(self, **spec):
        """Create the Rewind, and see it done."""
        self.apply(**spec)
        await self._job.reconcile_until("Completed")

    def _note_write(self, call):
        for change in call.changes[:1]:
            if change.kind == "append" and change.subject[0] == ledger.TOPIC:
                self.did.append(change.records[0].key.decode().partition(":")[0])
            elif change.kind == "offset":
                self.did.append("moved" if change.cause == "commit" else "unmarked")


def add_rewind(world):
    """Give a world of replays the topic ``orders`` and ``world.rewind``; returns the world."""
    add_source(world, "orders")
    world.rewind = RewoundGroup(world)
    return world
