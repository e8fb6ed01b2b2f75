"""The load of the Kafka Streams applications: users who click in turn."""

import itertools
import threading
import time
from collections.abc import Iterable
from functools import partial
from typing import Final

from confluent_kafka import KafkaError, KafkaException, Message, Producer
from kafka.partitioner.default import murmur2

from bench.applications.click_counting import Click
from harness.scenarios import kafka as clients
from harness.waiting import PATIENCE

CLICKS: Final = "clicks"
MEMBERS: Final = "team-members"
RATE: Final = 100
TEAMS: Final = 2000
"""A team clicks only every 20 seconds, so that a repeated click can't hide a lost click of about the same time."""
_PARTITIONS: Final = 2
_NUMBERS_PER_CLUSTER: Final = 1_000_000


class ClickProducer:
    """Writes to one cluster. Each cluster gets new users, one for each team, so that the global table has to grow.

    Attributes:
        users: the numbers of these users.
        acknowledged: the clicks that Kafka has acknowledged.
        errors: the reasons why clicks weren't written.
    """

    def __init__(self, config: clients.Config, cluster: int) -> None:
        self.users = range(cluster * TEAMS, (cluster + 1) * TEAMS)
        self.acknowledged: list[Click] = []
        self.errors: list[str] = []
        self._config = config | {"log_level": 0}
        self._producer = Producer(clients.producer_config(self._config))
        self._numbers = itertools.count(cluster * _NUMBERS_PER_CLUSTER)
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._click_in_turn, daemon=True)

    def start(self) -> None:
        """Add the users to the table, and then start to click at `RATE`."""
        members = [clients.Write(str(user).encode(), find_team(user).encode()) for user in self.users]
        clients.produce(self._config, MEMBERS, members)
        self._thread.start()

    def stop(self) -> None:
        """Stop clicking at `RATE`."""
        self._stopping.set()
        if self._thread.is_alive():
            self._thread.join()

    def close(self) -> None:
        """Stop, and give up the clicks that Kafka hasn't acknowledged."""
        self.stop()
        self._producer.purge()

    def click(self, users: Iterable[int], timestamp: int) -> None:
        """Write a click for each user, and wait until Kafka has acknowledged all clicks so far."""
        for user in users:
            self._send(user, timestamp)
        assert self._producer.flush(PATIENCE) == 0
        assert not self.errors, self.errors[0]

    def _click_in_turn(self) -> None:
        started = time.monotonic()
        try:
            for count, user in enumerate(itertools.cycle(self.users)):
                if self._stopping.wait(started + count / RATE - time.monotonic()):
                    return
                self._send(user, read_clock_ms())
                self._producer.poll(0)
        except (KafkaException, SystemError) as error:  # a closed primary ends an idempotent producer
            self.errors.append(clients.read_producer_error(error).str())

    def _send(self, user: int, timestamp: int) -> None:
        partition = find_partition(user)
        click = Click(next(self._numbers), str(user), partition, timestamp)
        self._producer.produce(
            CLICKS,
            key=click.user.encode(),
            value=str(click.number).encode(),
            partition=partition,
            timestamp=timestamp,
            on_delivery=partial(self._note_delivery, click),
        )

    def _note_delivery(self, click: Click, error: KafkaError | None, _: Message) -> None:
        if error is None:
            self.acknowledged.append(click)
        else:
            self.errors.append(error.str())


def find_team(user: int) -> str:
    """The team that the table has for a user."""
    return str(user % TEAMS)


def find_partition(user: int) -> int:
    """The input partition of a user's clicks, which is the one after the partition that the repartition chooses.

    Each partition of the repartition topic then has a single source. No click is therefore late for its window,
    however far one task is ahead of the other.
    """
    repartitioned: int = (murmur2(find_team(user).encode()) & 0x7FFFFFFF) % _PARTITIONS
    return (repartitioned + 1) % _PARTITIONS


def read_clock_ms() -> int:
    """The timestamp of a click that happens now."""
    return time.time_ns() // 1_000_000
