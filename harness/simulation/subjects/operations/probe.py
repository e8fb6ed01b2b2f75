"""The operator's own probe, which writes to the double of Kafka as quickly as each broker's revision allows."""

import asyncio
from collections import Counter
from unittest.mock import patch

from harness.simulation.kafka.errors import CODES
from harness.simulation.subject import Subject, action
from sluice.engine.probe import prober
from sluice.kafka.errors import error_from_code
from sluice.kafka.probe_client import ProbeClient

PROBE_TOPIC = "sluice-probe"
_ROUNDS = 4


class Probe(Subject):
    name = "probe"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster = simulation.cluster
        self._writes = Counter()
        """By broker, without those that warm it up."""
        self._rounds = 0
        self._allowed_until = -1
        """The number of the reconciliation by whose end the operator knows that the probe is turned off."""

    @property
    def is_in_round(self):
        return self._rounds > 0

    def prepare(self):
        produce, run_round = ProbeClient.produce, prober.Prober._run_round

        async def produce_as_broker_does(client, broker, partition, value):
            if value:
                await self._delay_or_refuse(broker)
            return await produce(client, broker, partition, value)

        async def count_round(*arguments):
            self._rounds += 1
            try:
                await run_round(*arguments)
            finally:
                self._rounds -= 1

        self.simulation.keep(patch.object(ProbeClient, "produce", produce_as_broker_does))
        self.simulation.keep(patch.object(prober.Prober, "_run_round", count_round))
        self.simulation.keep(patch.object(prober, "monotonic", self.simulation.loop.time))

    def start(self):
        """Run the probe in the operator that is starting."""
        operator = self.simulation.operator
        operator.start(operator.parts.prober.run())

    def turn_on(self, **fields):
        """Returns when the probe has written through each broker."""
        cluster = self._cluster
        self._allowed_until = float("inf")
        self._writes.clear()
        cluster.apply(probe=fields)
        promise = "the probe writes through each broker"
        cluster.expect(promise, lambda: sorted(self._writes) == cluster.list_brokers(), seconds=90)

    def turn_off(self):
        self._cluster.apply(probe={"enabled": False})
        self._allowed_until = self._cluster.begun + 2

    @action(1, interval=(2, 15))
    def probe_at_interval(self, interval):
        cluster = self._cluster
        cluster.begin_episode()
        self.turn_on(intervalSeconds=interval)
        self.simulation.wait(interval)
        self._writes.clear()
        self.simulation.wait(_ROUNDS * interval)
        counts = [self._writes[broker] for broker in cluster.list_brokers()]
        details = f"{counts} writes in {_ROUNDS} intervals of {interval} s"
        cluster.require("the probe writes once in each interval", all(abs(n - _ROUNDS) <= 1 for n in counts), details)
        self.turn_off()
        cluster.end_episode()

    async def _delay_or_refuse(self, broker):
        if self._cluster.finished > self._allowed_until:
            self._cluster.report("a probe that is turned off writes nothing", f"it writes through broker {broker}")
        self._writes[broker] += 1
        behavior = self._cluster.nodes.find_behavior(broker)
        await asyncio.sleep(self._cluster.nodes.find_load(broker).latency)
        if behavior.failing_writes and self.simulation.kafka.is_serving(broker):
            behavior.failing_writes -= 1
            raise error_from_code(CODES["NOT_ENOUGH_REPLICAS"], f"probe of broker {broker}")
