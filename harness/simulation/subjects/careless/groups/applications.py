"""The consumers. They have the settings in their User's Secret, and write a dead letter for each order that fails."""

import json
import math
from contextlib import contextmanager

from harness.simulation.subject import action
from harness.simulation.subjects.careless.groups.shop import CAUSES, USER, list_teams
from harness.simulation.subjects.careless.topics import DAY
from harness.simulation.subjects.consumers import Consumers
from harness.simulation.subjects.replays.episodes import DEATHS
from harness.simulation.subjects.users.credentials import read_secret
from sluice.api.objects import Key

OUTAGE = "shop.PaymentServiceDown"
_SLOW_START, _SLOW_SPEED = 7, 1 / 3600
"""Slow consumers read a few records when they start, and then one in each hour."""
_KAFKAS_DEFAULT = "latest"


def _is_stopped(consumers, group, **_):
    return group in consumers.list_stopped()


def _is_running(consumers, group, **_):
    return group in consumers.list_running()


class FailingConsumers(Consumers):
    """``failures`` has the causes for which orders fail at present. With `OUTAGE`, all of them do."""

    apply = rebalance = pause = None  # these acts choose settings that the careless user leaves alone

    def prepare(self):
        self.failures = set(CAUSES)

    @action(3, always=True, when=_is_stopped, group=list_teams, speed=("fast", "slow"))
    def start(self, group, speed="fast"):
        application = self.applications[group]
        application.reset = self._read_settings().get("auto.offset.reset", _KAFKAS_DEFAULT)
        application.commits_everywhere = self.simulation.shop.client == "java"
        application.speed, application.credit = (None, 0) if speed == "fast" else (_SLOW_SPEED, _SLOW_START)
        self.launch(application)

    @action(1.5, when=_is_running, group=list_teams)
    def stop(self, group):
        self.halt(self.applications[group])

    @action(1.5, when=lambda consumers, cause: consumers.applications and cause in consumers.failures, cause=CAUSES)
    def fix(self, cause):
        self.failures.remove(cause)

    @action(1, when=lambda consumers, **_: consumers.applications, is_operator_away=(False, True), dies_after=DEATHS)
    def take_holiday(self, is_operator_away=False, dies_after=None):
        """The consumers stop for longer than Kafka keeps their offsets, while orders arrive.

        An operator that ``is_operator_away`` stops after the first day, and returns when the offsets have expired.
        """
        simulation = self.simulation
        for group in self.list_running():
            self.stop(group=group, then=0)
        before = {group: dict(self.get_offsets(group)) for group in self.applications}
        simulation.skip(DAY, looks=1)
        if is_operator_away:
            simulation.operator_stays_away = True
            simulation.operator.kill()
        simulation.shop.write_orders(3)
        simulation.skip(4 * DAY, looks=1)
        simulation.operator.writes_left = dies_after
        simulation.skip(3 * DAY, looks=1)
        simulation.operator_stays_away = False

        def list_lost():
            return [
                (group, at) for group, offsets in before.items() for at in offsets if at not in self.get_offsets(group)
            ]

        if not simulation.requests.wait_until(lambda: not list_lost()):
            simulation.violate("a group's offsets survive their expiry", list_lost())
        simulation.requests.await_operator()
        simulation.letters.check_counts()

    @contextmanager
    def paused(self):
        for application in self.applications.values():
            application.paused_until = math.inf
        yield
        for application in self.applications.values():
            application.paused_until = self.simulation.now

    def tick(self, seconds):
        super().tick(seconds)
        simulation = self.simulation
        for group, application in self.applications.items():
            for reading in application.readings:
                simulation.bookmarks.note_reading(group, reading)
                simulation.letters.note_reading(group, reading.record)
                if cause := self._find_failure(reading.record):
                    simulation.letters.write(simulation.shop.teams[group], reading, cause)
            application.readings.clear()

    def heal(self):
        """The consumers are fixed, and catch up."""
        self.failures.clear()
        super().heal()
        for group in self.list_stopped():
            self.start(group=group, then=0)
        self.simulation.wait(self.tick_seconds)

    def _find_failure(self, record):
        flaw = dict(record.headers).get("flaw", b"").decode()
        return next((cause for cause in (OUTAGE, flaw) if cause in self.failures), None)

    def _read_settings(self):
        simulation = self.simulation
        files = read_secret(simulation.get(Key("Secret", "shop", simulation.get_status(USER)["secretName"])))
        if simulation.shop.client == "java":
            lines = files["client.properties"].replace("\\\n", "").splitlines()  # a backslash continues a line
            return dict(line.split("=", 1) for line in lines)
        return json.loads(files["librdkafka.json"])
