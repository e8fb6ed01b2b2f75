"""kafka-python's connection manager, together with the thread that it runs in."""

from typing import Any

from kafka.net.manager import KafkaConnectionManager
from kafka.net.selector import NetworkSelector

from sluice.kafka.settings import CLIENT_ID


class NetworkLoop(NetworkSelector):  # type: ignore[misc] # the library ships no types
    """kafka-python's event loop, which records whether an error has ended it. It can't be used after that."""

    has_crashed = False

    def run_forever(self) -> None:
        """Run until the loop is stopped. The library calls this in the loop's own thread."""
        try:
            super().run_forever()
        except BaseException:
            self.has_crashed = True
            raise


class ConnectionManager(KafkaConnectionManager):  # type: ignore[misc] # the library ships no types
    """The connections to one cluster. The caller starts and stops their event loop, ``network``."""

    def __init__(self, **config: Any) -> None:
        self.network = NetworkLoop(client_id=CLIENT_ID)
        super().__init__(self.network, **config)
