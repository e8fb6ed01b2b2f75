"""Groups whose records fail: the limits of their dead letters, and share groups, for which Kafka writes them."""

import itertools

from harness.replay_checks.dead_letters import KINDS, write_dead_letter
from harness.simulation.kafka import NewRecord, RefusalError
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.replays.episodes import KEEP
from sluice.api.objects import Key

_DAY_MS = 86_400_000
_LIMITS = {"maxRecords": 3, "maxSeconds": 7200, "maxPerHour": 2}
_SHARE_SETTINGS = {
    "none": ({}, {}),
    "patient": (
        {"deliveryCountLimit": 9, "lockDuration": "1m", "maxLocks": 100, "isolationLevel": "ReadCommitted"},
        {
            "share.delivery.count.limit": "9",
            "share.record.lock.duration.ms": "60000",
            "share.partition.max.record.locks": "100",
            "share.isolation.level": "read_committed",
        },
    ),
    "hasty": (
        {"lockDuration": "15s", "isolationLevel": "ReadUncommitted"},
        {"share.record.lock.duration.ms": "15000", "share.isolation.level": "read_uncommitted"},
    ),
}
"""The fields of ``spec.share``, and the settings in Kafka that the manual's table gives for them."""
_FOREIGN_SETTING = {"share.session.timeout.ms": "50000"}


class FailingGroups(Subject):
    """The ConsumerGroups are in the cluster's namespace, which may see the reasons of all dead letters."""

    name = "failing"

    def prepare(self):
        self._numbers = itertools.count(1)

    def _look_after(self, seconds=60):
        self.simulation.skip(seconds, looks=1)

    @action(2, always=True, kind=KINDS, limits=[*([one] for one in _LIMITS), [*_LIMITS]])
    def exceed_limits(self, kind, limits):
        """Two dead letters arrive, then one more, and another two hours later."""
        simulation, name = self.simulation, f"billing-{next(self._numbers)}"
        key, kafka, letters, arrivals = (
            Key("ConsumerGroup", CLUSTER.namespace, name),
            simulation.kafka,
            f"{name}-dlq",
            [],
        )
        for topic in (name, letters):
            kafka.create_topic(topic, 2, KEEP)
        watched = {"topic": letters, "format": KINDS[kind]} | {limit: _LIMITS[limit] for limit in limits}
        simulation.apply(
            *key, {"clusterRef": CLUSTER_REF, "type": "Consumer", "topics": [name], "deadLetters": watched}
        )
        for count, pause in ((2, 90), (1, 90), (0, 7300), (1, 90)):
            for _ in range(count):
                (record,) = kafka.produce(name, 0, NewRecord(b"key", b"value"))
                kafka.produce(letters, len(arrivals) % 2, NewRecord(*write_dead_letter(kind, name, 0, record)))
                arrivals.append(simulation.now)
            self._look_after(pause)
            ages = [simulation.now - time for time in arrivals]
            measured = {"maxRecords": len(ages), "maxSeconds": ages[0], "maxPerHour": sum(age < 3600 for age in ages)}
            self._check_limits(key, [limit for limit in limits if measured[limit] > _LIMITS[limit]])
        if (status := simulation.get_status(key).get("deadLetters", {})).get("reasons") != ["shop.NoStock"]:
            simulation.violate("a group shows why its records have failed", status)
        simulation.delete(key)
        self._fail_on_old_record(f"{name}-archive", kind)

    def _fail_on_old_record(self, name, kind):
        """The group's topic keeps records for a month, and the Topic of its dead letters sets no retention."""
        simulation, letters = self.simulation, f"{name}-dlq"
        kafka = simulation.kafka
        kafka.create_topic(name, 1, {"retention.ms": str(30 * _DAY_MS)})
        keys = Key("Topic", CLUSTER.namespace, letters), Key("ConsumerGroup", CLUSTER.namespace, name)
        simulation.apply(*keys[0], {"clusterRef": CLUSTER_REF})
        watched = {"topic": letters, "format": KINDS[kind]}
        simulation.apply(*keys[1], {"clusterRef": CLUSTER_REF, "topics": [name], "deadLetters": watched})
        simulation.wait(20)
        now_ms = int(simulation.now * 1000)
        (record,) = kafka.produce(name, 0, NewRecord(b"key", b"value", (), now_ms - 29 * _DAY_MS))
        (letter,) = kafka.produce(letters, 0, NewRecord(*write_dead_letter(kind, name, 0, record)))
        retention_ms = int(kafka.topics[letters].setting("retention.ms"))
        if letter.timestamp + retention_ms < now_ms + 7 * _DAY_MS:
            simulation.violate("the dead letter of an old record lasts for a week", f"{kind}: {retention_ms}")
        for key in keys:
            simulation.delete(key)

    def _check_limits(self, key, exceeded):
        condition = self.simulation.get_condition(key, "DeadLettersWithinLimit")
        named = [limit for limit in _LIMITS if limit in condition.get("message", "")]
        has_event = any(
            one.reason == "TooManyDeadLetters" for one in self.simulation.find_notices(key) if one.source == "event"
        )
        if (condition.get("status"), named) != (str(not exceeded), exceeded) or (exceeded and not has_event):
            self.simulation.violate(
                "exactly the exceeded limits of dead letters are reported", f"{exceeded}: {condition}"
            )

    @action(1.5, always=True, first=("none", "patient"), later=("none", "hasty"), takes_letters=(True, True, False))
    def share_work(self, first, later, takes_letters):
        """A share group gets its settings, keeps them against drift, and loses those that its spec drops."""
        simulation, name = self.simulation, f"thumbnails-{next(self._numbers)}"
        key, kafka, letters = Key("ConsumerGroup", CLUSTER.namespace, name), simulation.kafka, f"dlq.{name}"
        kafka.create_topic(name, 2, KEEP)
        kafka.create_topic(letters, 1, KEEP | {"errors.deadletterqueue.group.enable": str(takes_letters).lower()})
        kafka.set_group_config(name, _FOREIGN_SETTING)
        spec = {"clusterRef": CLUSTER_REF, "type": "Share", "topics": [name], "deadLetters": {"topic": letters}}
        always = _FOREIGN_SETTING | {
            "share.auto.offset.reset": "earliest",
            "share.isolation.level": "read_committed",
            "errors.deadletterqueue.topic.name": letters,
        }
        for fields, settings in (_SHARE_SETTINGS[first], _SHARE_SETTINGS[later]):
            simulation.apply(*key, spec | ({"share": fields} if fields else {}))
            simulation.wait(2)
            kafka.set_group_config(name, {"errors.deadletterqueue.topic.name": "dlq.elsewhere"})
            self._look_after(900)
            if kafka.group_configs.get(name) != always | settings:
                simulation.violate(
                    "a share group has its spec's settings, and keeps others",
                    f"{fields}: {kafka.group_configs.get(name)}",
                )
        if takes_letters:
            simulation.expect_ready(key)
        elif (ready := simulation.get_condition(key)).get("reason") != "DeadLettersDropped":
            simulation.violate("a share group says that Kafka drops its dead letters", ready)
        try:
            kafka.leave(name, kafka.join(name, [name], type="share"))
        except RefusalError as error:
            simulation.violate("share consumers can join their group", error)
        simulation.delete(key)
