"""A real Kafka and its double, which get the same requests so that their answers can be compared."""

import asyncio
import itertools
import time
from contextlib import asynccontextmanager

from harness.simulation.kafka import Kafka, Network
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, ResultsByKey
from sluice.kafka.settings import ConnectionSettings
from tests.integration.doubles import kafka_requests as requests

PATIENCE = 30


def simplify(answer):
    """An answer with errors as their names."""
    if isinstance(answer, KafkaError):
        return answer.code
    if isinstance(answer, ResultsByKey):
        return simplify(answer.found | answer.errors)
    return {key: simplify(value) for key, value in answer.items()} if isinstance(answer, dict) else answer


async def ask(clients, request):
    try:
        return simplify(await request(clients))
    except KafkaError as error:
        return error.code


class Pair:
    """The double and a real broker. Requests are functions of `Clients`."""

    def __init__(self, double, played, real, marker):
        self.double, self._played, self._real, self._marker = double, played, real, marker
        self._marks = itertools.count(1)
        self.history = []
        self.last_answer = None

    async def write(self, title, request, *, metadata=True):
        """Send a request to each once. With ``metadata``, wait until the real broker has heard of its effect."""
        expected, found = await ask(self._played, request), await ask(self._real, request)
        self._compare(title, expected, found)
        for _ in range(2 * metadata):  # a broker shows a change before it has applied all of it
            await self._await_mark()
        return found

    async def read(self, title, request):
        """Ask the real broker until it answers as the double does."""
        expected, end = await ask(self._played, request), time.monotonic() + PATIENCE
        while (found := await ask(self._real, request)) != expected and time.monotonic() < end:  # noqa: ASYNC110
            await asyncio.sleep(0.05)
        self._compare(title, expected, found)

    def _compare(self, title, double, real):
        self.last_answer = real
        self.history.append(f"{title}: {real}"[:300])
        assert double == real, "\n".join([f"the answers differ: {title}", *self.history[-30:]])

    async def _await_mark(self):
        admin, mark = self._real.admin, str(next(self._marks))
        await admin.alter_group_config(self._marker, {"streams.initial.rebalance.delay.ms": mark})
        async with asyncio.timeout(60):
            while True:
                shown = await admin.each_group_config({self._marker: ["streams.initial.rebalance.delay.ms"]})
                if shown.all()[self._marker]["streams.initial.rebalance.delay.ms"].value == mark:
                    return


@asynccontextmanager
async def pair_with(cluster, own, draw):
    """The cluster and a double of it. Where it has certificates it has an authorizer, and a user named ``own``."""
    ticks = itertools.count()  # no two markers of transactions have the same time
    double = Kafka(lambda: time.time() + next(ticks) / 1000, draw, brokers=list(cluster.nodes))
    double.rolls_every_batch, double.super_users = False, {"User:ANONYMOUS"}
    double.default_config["min.insync.replicas"], double.compares_epochs = "1", True
    access = [ConnectionSettings(bootstrap_servers=tuple(cluster.bootstrap.split(",")))]
    if cluster.ca is not None:
        double.authorizer, keys = True, cluster.certificate(own)
        proof = {"ca_pem": cluster.ca.ca_pem, "cert_pem": keys.cert_pem, "key_pem": keys.key_pem}
        access.append(ConnectionSettings(bootstrap_servers=(cluster.bootstrap_of("TLS"),), tls=True, **proof))
    network = Network()
    real = [KafkaAdmin(one) for one in access]
    for admin in real:
        network.add(admin.settings.bootstrap_servers[0], double)
    played = requests.Clients(*map(network.make_admin, access), make_admin=network.make_admin)
    pair = Pair(double, played, requests.Clients(*real), f"mark-{own}")
    try:
        yield pair
    finally:
        await real[0].delete_topics([name for name in await real[0].describe_topics() if name.startswith(own)])
        if double.authorizer:
            await real[0].delete_acls_of(f"User:{own}")
        for admin in real:
            await admin.close()
