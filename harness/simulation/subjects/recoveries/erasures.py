"""Runs several Erasures at the same time, which have either ended or are still running when Kafka is lost."""

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import action
from harness.simulation.subjects.recoveries.archive import PREFIX
from harness.simulation.subjects.recoveries.moves import Survivor
from sluice.api.objects import Key

_TOPIC = Key("Topic", "shop", f"{PREFIX}profiles")
_CONFIG = {"cleanup.policy": "compact", "min.compaction.lag.ms": "3600000"}
_KEYS = ("ann", "bob", "cyd")


class ErasedKeys(Survivor):
    name = "erased"

    def prepare(self):
        self._requests = {}
        self._is_stuck = False

    def is_unused(self):
        return not self._requests

    def allows_new_name(self):
        """An Erasure restores the topic's settings only under its cluster's name."""
        return not self._is_stuck

    @action(1.2, when=lambda erased, **_: erased.is_unused(), count=(1, 2), is_stuck=(False, True))
    def erase(self, count, is_stuck):
        """If they are stuck, a follower doesn't compact until its Kafka is lost."""
        simulation = self.simulation
        simulation.apply(*_TOPIC, {"clusterRef": simulation.moves.reference, "partitions": 1, "config": _CONFIG})
        simulation.moves.wait_until(lambda: simulation.is_ready(_TOPIC))
        simulation.expect_ready(_TOPIC)
        simulation.kafka.produce(_TOPIC.name, 0, *(NewRecord(key.encode(), b"an address") for key in _KEYS))
        (partition,) = simulation.kafka.topics[_TOPIC.name].partitions
        if is_stuck:
            partition.stop_compaction(partition.replicas[-1])
        for key in _KEYS[:count]:
            flags = (
                "--name",
                key,
                "-n",
                _TOPIC.namespace,
                "--timeout",
                "0",
                "--allow-early-compaction",
                "--key-file",
                "-",
            )
            simulation.command("topic", "erase", _TOPIC.name, *flags, answers=key)
            self._requests[Key("Erasure", _TOPIC.namespace, key)] = key.encode()
        self._is_stuck, expected = is_stuck, "Compacting" if is_stuck else "ValuesErased"

        def list_phases():
            return {simulation.get_status(key).get("phase") for key in self._requests}

        simulation.wait(15)
        if not simulation.moves.wait_until(lambda: list_phases() == {expected}, 90):
            said = [simulation.get_condition(key) for key in self._requests]
            simulation.violate("an erasure goes on until no replica has the key", said)
        if not is_stuck:
            self._check_records()

    def _check_records(self):
        (partition,) = self.simulation.kafka.topics[_TOPIC.name].partitions
        batches = [batch for node in partition.replicas for batch in partition.list_batches(node) if not batch.control]
        kept = {record.key for batch in batches for record in batch.records if record.value}
        if kept != {key.encode() for key in _KEYS} - {*self._requests.values()}:
            self.simulation.violate("an erasure removes its key's values, and no others", sorted(kept))

    def check_move(self, move):
        simulation = self.simulation
        if not self._requests:
            return
        self._check_records()
        if self._is_stuck:
            for key in self._requests:
                simulation.moves.wait_until(lambda key=key: simulation.get_status(key)["phase"] != "Compacting")
                ready = simulation.get_condition(key)
                if ready["reason"] != "NotErased" or "restored" not in ready["message"]:
                    simulation.violate("an erasure that a restore has interrupted says so", ready)
        self._is_stuck = False
        if (config := simulation.kafka.topics[_TOPIC.name].config) != _CONFIG:
            simulation.violate("a topic gets its settings back after an erasure", config)
