"""Topics with ``untilConsumedBy`` that get a new object, and RetentionHolds that are replaced."""

from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.renames.tool import DEATHS, PACES
from sluice.api.objects import Key

_GOES_ON = "a Topic with untilConsumedBy goes on under a new object"
_KEEPS_UNREAD = "a new object deletes no unread record without a confirmation"


class RenamedTopics(Subject):
    name = "topics"

    def prepare(self):
        self.simulation.cluster.spec["retention"] = {"classes": [{"name": "standard", "keep": "7d"}]}
        self.simulation.kafka.add_acl("monitor", "Describe", "Cluster")

    @action(3, always=True, how=(*PACES, "revert", "revert"), drops_group=(False, False, True), death=DEATHS)
    def replace_object(self, how, drops_group, death):
        """Of three records, the group ``fast`` has read two, and the group ``slow`` one."""
        simulation = self.simulation
        tool = self.simulation.tool
        kafka = self.simulation.kafka
        name = tool.choose_name()
        old = Key("Topic", "shop", name)
        fast = f"{name}-fast"
        slow = f"{name}-slow"
        retention = {"class": "standard", "untilConsumedBy": {"groups": [fast, slow], "atMost": "14d"}}
        tool.create(old, partitions=1, retention=retention, deletionPolicy="Retain" if how == "revert" else "Delete")
        kafka.produce(name, 0, b"first", b"second", b"third")
        changes = {"retention": {"untilConsumedBy": {"groups": [fast]}}} if drops_group else {}
        if how == "revert":
            simulation.delete(old)
            simulation.wait(30)
            simulation.edit(old, changes)
            tool.settle(death)
            new = old
        else:
            new = tool.rename(old, how, death, changes=changes)
        simulation.skip(to_seconds("4d"), looks=1)
        kafka.commit(fast, {(name, 0): 2})
        kafka.commit(slow, {(name, 0): 1})
        simulation.skip(to_seconds("4d"), looks=1)
        simulation.wait(65)

        first_offset = kafka.find_partition(name, 0).start
        tool.require(first_offset <= 1, _KEEPS_UNREAD, new, first_offset)
        if not drops_group:
            tool.require(first_offset == 1 and simulation.is_ready(new), _GOES_ON, new, first_offset)
        tool.remove(new)

    @action(1, always=True, death=DEATHS)
    def replace_hold(self, death):
        """A hold can't be pruned before it is released."""
        simulation = self.simulation
        tool = self.simulation.tool
        kafka = self.simulation.kafka
        name = tool.choose_name()
        old = Key("RetentionHold", CLUSTER.namespace, name)
        new = old._replace(name=f"renamed-{name}")
        kafka.create_topic(name, 1, {"retention.ms": "3600000", "segment.ms": "3600000"})
        kafka.produce(name, 0, b"evidence")
        tool.create(old, topics=[name], reason="a case")
        simulation.skip(to_seconds("1d"), looks=1)
        start = len(kafka.journal)

        simulation.apply(*new, simulation.manifests[old]["spec"])
        simulation.annotate(old, {"sluice.dev/release": "renamed"})
        tool.settle(death)
        tool.remove(old)
        simulation.skip(to_seconds("1d"), looks=1)

        changes = [one for one in kafka.journal[start:] if one.kind in ("acl", "topic config") and name in str(one)]
        is_held = not changes and bool(kafka.find_partition(name, 0).records())
        tool.require(is_held, "a topic stays held while its hold is replaced", new, changes)
        simulation.annotate(new, {"sluice.dev/release": "closed"})
        tool.settle()
        tool.require(kafka.topics[name].setting("cleanup.policy") == "delete", "a released topic expires again", new)
        tool.remove(new)
