"""Clients that must not be disturbed: a transactional producer, and a member of a consumer group."""

import threading

from confluent_kafka import Consumer

from harness.chaos.writers import ABORTED_EVERY, Orders
from harness.scenarios.kafka import Config


class Unaware:
    """Both of them, with nothing set but what ``config`` says: ``topic`` is written to, ``read`` is read.

    ``rate`` is in transactions a second.
    """

    def __init__(self, config: Config, topic: str, read: str, *, rate: int = 2) -> None:
        self._orders = Orders(config, topic, topic, keys=6, rate=rate)
        self._reader = Reader(read, config)

    def are_working(self) -> bool:
        """Whether both have found their coordinators: a record has been read, and a transaction has ended."""
        return self._reader.count > 0 and self._orders.journal.sent > 1

    def close(self) -> list[str]:
        """Stop; what any of them was told in place of an answer.

        Raises RuntimeError if one of them did nothing, so that having no errors says nothing.
        """
        self._orders.stop()
        self._reader.close()
        journal = self._orders.journal
        if not self._reader.count or journal.sent < ABORTED_EVERY:
            raise RuntimeError(f"{self._reader.count} records were read and {journal.sent} transactions made")
        meant = set(range(ABORTED_EVERY - 1, journal.sent, ABORTED_EVERY))
        failed = [
            f"transaction {number} didn't commit" for number in sorted((journal.aborted | journal.unknown) - meant)
        ]
        return [*self._orders.errors, *self._reader.errors, *failed]


class Reader:
    """A member of a consumer group."""

    def __init__(self, topic: str, config: Config) -> None:
        self.errors: list[str] = []
        """What it was given in place of records."""
        self.count = 0
        self._consumer = Consumer({**config, "group.id": f"{topic}-readers", "log_level": 2})
        self._consumer.subscribe([topic])
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Leave the group."""
        self._stopped.set()
        self._thread.join()
        self._consumer.close()

    def _run(self) -> None:
        while not self._stopped.is_set():
            for message in self._consumer.consume(10_000, timeout=0.2):
                if (error := message.error()) is None:
                    self.count += 1
                else:
                    self.errors.append(error.str())
