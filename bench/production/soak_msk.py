# mypy: allow-untyped-calls
"""A stand-in for Amazon MSK in the soak: the simulation's Kafka on a socket, with logins by AWS IAM."""

import asyncio
import base64
import random
import time
from collections import defaultdict
from typing import Any
from urllib.parse import parse_qs, urlsplit

from kafka.protocol.sasl import SaslHandshakeRequest

from harness.simulation.kafka import Kafka
from harness.simulation.kafka.answers.calls import Reply
from harness.simulation.kafka.listeners import Listeners


class StandInMsk(Listeners):
    """One broker that accepts any token of AWS's signer, and notes the access key that signed it."""

    def __init__(self) -> None:
        super().__init__(Kafka(time.time, random.Random(0), brokers=1))  # noqa: S311
        self._has_logged_in: defaultdict[str, asyncio.Event] = defaultdict(asyncio.Event)

    def advertise(self, url: str) -> None:
        """Send clients to the host and port of this URL."""
        (broker,) = self.kafka.brokers.values()
        broker.host, broker.port = urlsplit(url).hostname, urlsplit(url).port

    async def wait_for_login(self, access_key: str) -> None:
        """Wait until a client has logged in with this key."""
        await self._has_logged_in[access_key].wait()

    def _log_in(self, session: Any, request: Any) -> Any:
        session.proving = request.API_KEY == SaslHandshakeRequest.API_KEY
        if session.proving:
            return Reply(error_code=0, mechanisms=["OAUTHBEARER"])
        # The token is a signed URL in Base64, without padding.
        token = bytes(request.auth_bytes).partition(b"auth=Bearer ")[2].partition(b"\x01")[0]
        query = parse_qs(urlsplit(base64.urlsafe_b64decode(token + b"==").decode()).query)
        self._has_logged_in[query["X-Amz-Credential"][0].partition("/")[0]].set()
        return Reply(error_code=0, auth_bytes=b"", session_lifetime_ms=0)
