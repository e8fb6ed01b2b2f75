"""A change of a Topic takes effect exactly if it has the needed confirmation. Classes and holds keep their times."""

import re

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.lifetimes.life import DAY, DEATHS, HOUR, TopicLife

_CONFIRMATION = "a change takes effect exactly if it has the consent that it needs"
_PARTITION_CONFIRMATIONS = {
    "none": {},
    "to this number": {"allowPartitions": 4},
    "to another number": {"allowPartitions": 3},
    "to every increase": {"allowPartitionIncrease": True},
}
_MOSTLY = (True, True, True, False)


class TopicChanges(Subject):
    name = "changes"

    def prepare(self):
        self.simulation.kafka.rolls_every_batch = False  # atMost is a promise about real segments

    @action(
        3,
        always=True,
        confirmation=(*_PARTITION_CONFIRMATIONS, "to this number", "to every increase"),
        is_written=_MOSTLY,
        replicas=(1, 2),
        death=DEATHS,
    )
    def add_partitions(self, confirmation, is_written, replicas, death):
        life = TopicLife(self.simulation, death, has_own_name=True)
        life.create(partitions=2, replicas=replicas, config={"max.message.bytes": "2MiB"})
        has = [len(partition.replicas) for partition in life.topic.partitions], life.topic.number("max.message.bytes")
        life.require(
            has == ([replicas] * 2, 2**21), "a topic has the partitions, replicas and settings of its Topic", has
        )
        if is_written:
            life.write()
        life.edit(partitions=4, **_PARTITION_CONFIRMATIONS[confirmation])
        is_allowed = not is_written or confirmation in ("to this number", "to every increase")
        life.require(
            len(life.topic.partitions) == (4 if is_allowed else 2), _CONFIRMATION, f"partitions, consent {confirmation}"
        )

    @action(always=True, confirmation=(None, "1d", "1d", "2d"), is_written=_MOSTLY, death=DEATHS)
    def shorten_retention(self, confirmation, is_written, death):
        life = TopicLife(self.simulation, death)
        life.create(config={"retention.ms": "5d"})
        if is_written:
            life.write()
        life.edit(config={"retention.ms": "1d"}, allowShorterRetention=confirmation and {"retention.ms": confirmation})
        days = 1 if confirmation == "1d" or not is_written else 5
        life.require(
            life.topic.number("retention.ms") == days * DAY * 1000, _CONFIRMATION, f"retention, consent {confirmation}"
        )

    @action(1.5, always=True, late=(None, "Refuse", "Accept", "Accept"), confirmation=(None, "7d", "7d"), death=DEATHS)
    def live_in_class(self, late, confirmation, death):
        """A record is written every three days, so that Kafka's default segments would outlast ``atMost``."""
        life = TopicLife(self.simulation, death)
        life.set_class(keep="8d", atLeast="6d", atMost="10d", lateRecords=late)
        life.create(retention={"class": life.class_name})
        is_accepted = life.write(age=3 * DAY)
        life.require(
            is_accepted == (late == "Accept"), "a class with atLeast refuses late records, unless it accepts them"
        )
        for count in range(1, 5):
            life.write()
            life.skip(3 * DAY)
            ages = life.list_ages()
            life.require(sum(age < 8 * DAY for age in ages) >= min(count, 2), "records stay for keep", ages)
            life.require(all(age < 10 * DAY for age in ages), "records are gone after atMost", ages)
        life.set_class(keep="7d", allowShorterKeep=confirmation)
        days = 7 if confirmation else 8
        life.require(
            life.topic.number("retention.ms") == days * DAY * 1000, _CONFIRMATION, f"keep, consent {confirmation}"
        )

    @action(always=True, days=(2, 4), death=DEATHS)
    def hold_until(self, days, death):
        simulation, life = self.simulation, TopicLife(self.simulation, death)
        life.create(config={"retention.ms": "1d"})
        life.write()
        last_day, reason = simulation.now + days * DAY, f"case of {days} days"
        spec = {"topics": [life.name], "reason": reason, "until": simulation.write_date(last_day)[:10]}
        simulation.apply("RetentionHold", "billing", life.key.name, spec | {"clusterRef": CLUSTER_REF})
        life.settle()
        life.skip((last_day // DAY + 1) * DAY - HOUR - simulation.now)
        life.require(life.list_ages(), "a hold keeps all records to the end of its last day")
        life.require(re.search(rf"{reason}\b", life.read_audit()), "the audit log has the reason of a hold")
        life.skip(2 * HOUR)
        life.require(not life.list_ages(), "a topic's retention applies again when its hold has ended")
