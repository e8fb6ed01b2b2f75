"""A relay that counts the requests to an S3 server by their price classes."""

import asyncio
import re
from typing import NamedTuple
from urllib.parse import unquote

from harness.servers.relay import Relay


class BilledRequest(NamedTuple):
    """``kind`` is PUT, LIST, GET or DELETE. A HEAD counts as a GET, and a POST as a PUT, as in S3's prices."""

    bucket: str
    access_key: str
    kind: str


def classify_request(head: str) -> BilledRequest:
    """A request with the bucket in its path, from its first line and its headers."""
    method, target, _ = head.split(" ", 2)
    bucket, _, key = target.partition("?")[0].lstrip("/").partition("/")
    kind = {"HEAD": "GET", "POST": "PUT"}.get(method, method)
    if method == "GET" and not key:
        kind = "LIST"
    credential = re.search(r"Credential=([^/]+)/", unquote(head))
    return BilledRequest(bucket, credential[1] if credential else "", kind)


class CountingRelay(Relay):
    """``requests`` contains every request so far, in order. Each is delayed by ``latency_seconds``."""

    def __init__(self, port: int, server: int, latency_seconds: float = 0.0) -> None:
        super().__init__(port, server)
        self._latency_seconds = latency_seconds
        self.requests: list[BilledRequest] = []

    async def _converse(
        self,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        back: asyncio.StreamReader,
        forth: asyncio.StreamWriter,
    ) -> None:
        await asyncio.gather(self._pass_requests(reader, forth), self._pump(back, writer))

    async def _pass_requests(self, reader: asyncio.StreamReader, forth: asyncio.StreamWriter) -> None:
        """Sluice's clients send every body with a length."""
        try:
            while True:
                head = await reader.readuntil(b"\r\n\r\n")
                self.requests.append(classify_request(head.decode()))
                await asyncio.sleep(self._latency_seconds)
                forth.write(head)
                if length := re.search(rb"(?im)^content-length: *(\d+)", head):
                    forth.write(await reader.readexactly(int(length[1])))
                await forth.drain()
        except asyncio.IncompleteReadError as error:
            raise ConnectionResetError("the client has closed") from error
