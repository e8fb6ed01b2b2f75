"""Renamed ConsumerGroups, and backpressure that lasts while its group or its User is renamed."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.renames.tool import DEATHS, PACES
from sluice.api.objects import Key

_LOWEST_RATE = 2500
_VALUE = bytes(8000)
_RATE = "producer_byte_rate"
_NOTHING_SKIPPED = "a renamed ConsumerGroup keeps its offsets, and skips no record"
_STAYS_SLOWED = "a rename doesn't release a slowed producer"


class RenamedGroups(Subject):
    """While there is a ``_busy`` topic, its producer writes faster than its consumer reads."""

    name = "groups"
    tick_seconds = 2
    _busy = None

    @action(2, always=True, policy=("Retain", "Delete"), pace=PACES, death=DEATHS)
    def rename(self, policy, pace, death):
        """The topic gets another partition at the same time, and records arrive there before any consumer."""
        simulation = self.simulation
        tool = self.simulation.tool
        kafka = self.simulation.kafka
        name = tool.choose_name()
        topic = Key("Topic", "shop", name)
        old = Key("ConsumerGroup", "shop", name)
        tool.create(topic, partitions=1)
        tool.create(old, topics=[name], startPosition={"from": "Latest"}, deletionPolicy=policy)
        kafka.produce(name, 0, b"read", b"unread")
        kafka.commit(name, {(name, 0): 1})
        is_remembered = policy == "Delete" or pace == "two commits"
        if is_remembered and pace != "operator away":
            simulation.edit(topic, {"partitions": 2, "allowPartitions": 2})
            simulation.wait(1)
            kafka.produce(name, 1, b"unread")
        new = tool.rename(old, pace, death)
        simulation.wait(60)

        offsets = kafka.groups[name].offsets if name in kafka.groups else {}
        is_kept = offsets.get((name, 0)) == 1 and offsets.get((name, 1), 0) == 0
        tool.require(is_kept, _NOTHING_SKIPPED, new, offsets)
        simulation.expect_ready(new)
        tool.remove(new, topic)

    @action(2, always=True, renamed=("group", "user", "user, and the reference first"), pace=PACES, death=DEATHS)
    def rename_under_backpressure(self, renamed, pace, death):
        simulation = self.simulation
        tool = self.simulation.tool
        kafka = self.simulation.kafka
        group, user = self._slow_producer()
        name = group.name
        start = len(kafka.journal)
        principal = next(login for login in kafka.quotas if str(login).startswith(name))

        def refer_to(new):
            simulation.edit(group, {"backpressure": {"users": [{"name": new.name}]}})

        old = group if renamed == "group" else user
        if renamed == "group":
            group = tool.rename(group, pace, death)
        else:
            user = tool.rename(user, pace, death, between=(lambda _: None) if renamed == "user" else refer_to)
            refer_to(user)
        simulation.wait(35)

        quotas = [one.after for one in kafka.journal[start:] if one.kind == "quota" and one.subject == principal]
        rates = [quota.get(_RATE) for quota in [*quotas, kafka.quotas.get(principal, {})]]
        tool.require(set(rates) == {_LOWEST_RATE}, _STAYS_SLOWED, group, rates)
        tool.require(simulation.get(old) is None, "the old object goes when its successor has taken over", old)
        self._busy = None
        tool.remove(group)
        tool.require(principal not in kafka.quotas, "a User has its own quotas when its limit ends", user)
        tool.remove(user)

    def _slow_producer(self):
        simulation = self.simulation
        tool = self.simulation.tool
        kafka = self.simulation.kafka
        name = tool.choose_name()
        group = Key("ConsumerGroup", "shop", name)
        user = Key("User", "shop", name)
        kafka.create_topic(name, 1, {"retention.ms": "-1"})
        kafka.commit(name, {(name, 0): 0})
        acls = [{"resource": "Topic", "name": name, "operations": ["Write"]}]
        tool.create(user, authentication="SCRAM-SHA-512", acls=acls)
        backpressure = {"users": [{"name": name}], "minBytesPerSecond": _LOWEST_RATE, "after": "30s"}
        tool.create(group, topics=[name], lagObjective={"maxRecords": 10}, backpressure=backpressure)
        self._busy = name
        simulation.wait(180)
        rates = [quotas.get(_RATE) for login, quotas in kafka.quotas.items() if str(login).startswith(name)]
        tool.require(rates == [_LOWEST_RATE], "a producer is slowed for a group that is behind", group, rates)
        return group, user

    def tick(self, seconds):
        if self._busy is None:
            return
        kafka = self.simulation.kafka
        place = (self._busy, 0)
        kafka.produce(*place, *[_VALUE] * 2)
        kafka.commit(self._busy, {place: kafka.groups[self._busy].offsets[place] + 1})
