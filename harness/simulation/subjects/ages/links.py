"""A backlog on a slow link, and a bucket that asks its clients to slow down."""

import asyncio
from unittest.mock import patch

from harness.simulation.slow_link import SlowLink
from harness.simulation.subject import Subject
from sluice.archive.errors import BucketUnreachableError

_RATES = (20_000, 40_000)
_BACKLOG_SECONDS = 45
"""Longer than the shortest deadline of an upload."""
_ALLOWED_SECONDS = 180
"""The backlog, an upload that runs out of time before the writer knows the link, and a new restore point."""
_BUSY_SECONDS = 30
_LONGEST_BACKOFF = 20
_SHARE_SLOWED = 0.3
_SHARE_FAILED = 0.2


class SlowUploads(Subject):
    name = "links"

    def prepare(self):
        self._slow_down = None
        self.simulation.archive.before_request.append(self._answer_slowly)

    def send_backlog(self, chance):
        simulation = self.simulation
        rate = chance.choice(_RATES)
        with patch.object(simulation.archive.bucket, "link", SlowLink(rate)):
            simulation.traffic.write_backlog(chance, rate * _BACKLOG_SECONDS)
            simulation.wait(0.1)
            simulation.days.await_point("a slow link only slows the writer down", _ALLOWED_SECONDS)

    def slow_down(self, chance):
        """The real store repeats a request after SlowDown, so that its caller sees a delay, or finally a failure."""
        simulation = self.simulation
        self._slow_down = chance
        simulation.traffic.produce(chance)
        simulation.wait(_BUSY_SECONDS)
        self._slow_down = None
        simulation.days.await_point("the writer continues after SlowDown")

    async def _answer_slowly(self, action, name):
        chance = self._slow_down
        if chance is None or action != "create" or chance.random() >= _SHARE_SLOWED:
            return
        await asyncio.sleep(chance.random() * _LONGEST_BACKOFF)
        if chance.random() < _SHARE_FAILED:
            raise BucketUnreachableError(f"Sluice can't write {name}: the storage service returned HTTP 503 (SlowDown)")
