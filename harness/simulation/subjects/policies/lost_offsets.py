"""Groups whose offsets vanish, in topics that forbid repeats and in others."""

import re

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.policies.clusters import DEATHS
from sluice.api.objects import Key

_NO_REPEATS = "Sluice by itself never has a group repeat records of an AtMostOnce topic"
_AS_USUAL = "a group without offsets gets its saved ones"
_PERSON = "a group waits for a person if it may neither repeat nor skip records"
_SAVED, _READ, _END = 1, 3, 5
"""The group's offset at its last snapshot, its last commit, and the end of each partition."""
_DAY = 86_400


class LostOffsets(Subject):
    name = "lost"

    @action(
        3,
        always=True,
        delivery=(None, "AtLeastOnce", *["AtMostOnce"] * 4),
        start=("Earliest", "Earliest", "Time", "Latest"),
        protection=("none", "none", "snapshots", "snapshots", "window"),
        loss=("expiry", "expiry", "one partition"),
        is_kept=(False, False, False, True),
        death=DEATHS,
    )
    def lose(self, delivery, start="Earliest", protection="none", loss="expiry", is_kept=False, death=None):
        """The consumers commit once more than Sluice has saved. ``is_kept``: the Topic has ``untilConsumedBy``."""
        simulation, clusters, kafka = self.simulation, self.simulation.clusters, self.simulation.kafka
        clusters.death = death
        topic = clusters.create_topic("sms", "shop", partitions=2, delivery=delivery)
        key, places = Key("ConsumerGroup", "shop", f"reader-of-{topic.name}"), [(topic.name, 0), (topic.name, 1)]
        if is_kept and delivery == "AtMostOnce":
            until = {"groups": [key.name], "atMost": "30d"}
            simulation.edit(topic, {"retention": {"class": "long", "untilConsumedBy": until}})
        began = simulation.write_date(simulation.now - 60)
        for place in places:
            kafka.produce(*place, *[b"message"] * _END)
        kafka.commit(key.name, dict.fromkeys(places, _SAVED))
        if protection == "window":
            clusters.befall(topic, "is deleted")
        else:
            spec = {"startPosition": {"from": start} | ({"time": began} if start == "Time" else {})}
            if protection == "snapshots":
                spec |= {"snapshots": {"every": "1d"}}
            simulation.apply(*key, {"clusterRef": CLUSTER_REF, "topics": [topic.name], **spec})
            clusters.settle()
            simulation.expect_ready(key)

        lost = self._lose(key.name, places, loss)
        offsets = {kafka.groups[key.name].offsets.get(place) if key.name in kafka.groups else None for place in lost}
        details = f"{key.name} had read up to {_READ}, and is at {offsets}: {simulation.get_condition(key)}"
        if delivery != "AtMostOnce":
            if offsets != {_SAVED}:
                simulation.violate(_AS_USUAL, details)
        elif any(offset is not None and offset < _READ for offset in offsets):
            simulation.violate(_NO_REPEATS, details)
        else:
            self._check_waiting(key, topic, protection, offsets, details)
        clusters.clean_up(key)

    def _lose(self, group, places, loss):
        """While the operator is away, the group commits and loses offsets. Returns the partitions that it lost."""
        simulation, kafka = self.simulation, self.simulation.kafka
        simulation.operator_stays_away = True
        simulation.operator.kill()
        kafka.commit(group, dict.fromkeys(places, _READ))
        if loss == "expiry":
            simulation.skip(8 * _DAY, looks=1)
        else:
            kafka.delete_offset(kafka.groups[group], places[1], "OffsetDelete")
        simulation.operator_stays_away = False
        simulation.start_operator()
        simulation.wait(17)
        return places if loss == "expiry" else places[1:]

    def _check_waiting(self, key, topic, protection, offsets, details):
        """Sluice commits nothing, until somebody does what its message says."""
        simulation = self.simulation
        if offsets != {None} or simulation.is_ready(key):
            simulation.violate(_PERSON, details)
        if protection == "window":
            return
        if named := re.search(r"snapshot:(\S+)", simulation.get_condition(key)["message"]):
            spec = {"mode": "Rewind", "rewind": {"group": key.name, "to": {"snapshot": named[1]}}}
            simulation.workers.create(topic.name, spec | {"allowRepeatsIn": [topic.name]})
        else:
            simulation.edit(topic, {"delivery": None})
        simulation.wait(22)
        if not simulation.is_ready(key):
            simulation.violate(_PERSON, f"the remedy doesn't help: {simulation.get_condition(key)}")
