"""A team that sends its dead letters back each morning, for longer than Kafka keeps a replay's positions."""

import itertools
import json
import re
from collections import Counter

from harness.replay_checks.dead_letters import write_dead_letter
from harness.simulation.kafka import NewRecord
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.contracts.model import list_records
from harness.simulation.subjects.replays.episodes import DEATHS, KEEP, run_replay
from sluice.api.objects import Key

ENDINGS = ("completed", "failed", "cancelled", "deleted", "deleted by force", "skipped a stray", "given up")
_DAY = 86_400
_MORNINGS = 9
"""Kafka keeps committed offsets for seven days."""
_LEDGER = "sluice-replay-ledger"
_NEWER_THAN_0_4 = ("stoppedAt", "fromWaiting", "filter")
"""Fields of ledger entries that release 0.4.0 didn't write."""


class Team:
    """A group with its topics. A record's value is its number, and each record fails once."""

    def __init__(self, simulation, name):
        self._simulation = simulation
        self.name = name
        self.letters = f"{name}-dlq"
        self.other_topic = f"{name}-refunds"
        self.key = Key("ConsumerGroup", "shop", name)
        self.failed = {}
        """The partition and offset of each record's dead letter, by the record's value."""
        self.abandoned = set()
        """The records that nobody expects back."""
        for topic in (name, self.other_topic, self.letters):
            simulation.kafka.create_topic(topic, 2, KEEP)

    def apply_group(self, *topics):
        spec = {"clusterRef": CLUSTER_REF, "topics": list(topics)}
        spec["deadLetters"] = {"topic": self.letters, "format": "Spring"}
        self._simulation.apply(*self.key, spec)

    def fail(self, count, origin=None):
        """Write records and their dead letters; returns their values."""
        kafka = self._simulation.kafka
        origin = origin or self.name
        values = [b"%d" % (len(self.failed) + number) for number in range(count)]
        for value in values:
            (record,) = kafka.produce(origin, 0, NewRecord(value, value))
            partition = int(value) % 2
            (letter,) = kafka.produce(
                self.letters, partition, NewRecord(*write_dead_letter("Spring", origin, 0, record))
            )
            self.failed[value] = (partition, letter.offset)
        return values

    def count_sent(self):
        """For each record, the number of times that it has come back."""
        kafka = self._simulation.kafka
        records = [record for topic in (self.name, self.other_topic) for _, record in list_records(kafka, topic)]
        return Counter(record.value for record in records if "sluice-replay-job" in dict(record.headers))

    def list_waiting(self):
        return sorted(self.failed.keys() - self.count_sent().keys() - self.abandoned)

    def build_redrive(self, **redrive):
        return {
            "mode": "Redrive",
            "source": {"topic": self.letters, "range": {"from": {"at": "Waiting"}}},
            "redrive": {"format": "Spring", "topics": [{"origin": self.name}], **redrive},
            "provenance": "Headers",
            "ordering": "AcceptReordering",
        }

    def run(self, verb, *flags):
        return self._simulation.command("group", verb, self.name, *flags, "-n", "shop", ctrl_c=120)


class DailyRedrives(Subject):
    name = "mornings"

    def prepare(self):
        self._numbers = itertools.count(1)

    @action(
        is_epilogue=True,
        ending=ENDINGS,
        afterwards=("daily", "daily", "upgrade from 0.4.0", "a week's holiday"),
        dies_after=DEATHS,
        when=lambda _, ending, afterwards="daily", **__: (
            (ending, afterwards) != ("deleted by force", "a week's holiday")
        ),
    )
    def redrive_daily(self, ending, afterwards="daily", dies_after=None):
        """The first Redrive has this ``ending``. Later the group gets another topic, and is pruned and applied again.

        After a deletion by force, only Kafka knows the positions, so the next Redrive has to come before they expire.
        """
        simulation = self.simulation
        team = Team(simulation, f"parcels-{next(self._numbers)}")
        team.apply_group(team.name)
        team.fail(16)
        self._end_first_redrive(team, ending, dies_after)
        if afterwards == "a week's holiday":
            simulation.skip(8 * _DAY, looks=1)
        for morning in range(_MORNINGS):
            team.fail(3)
            self._send_back(team)
            if morning == 1 and afterwards == "upgrade from 0.4.0":
                self._rewrite_ledger_as_released()
            if morning == 2:
                team.apply_group(team.name, team.other_topic)
            simulation.skip(_DAY, looks=1)
        self._prune_and_revert(team)
        self._send_back(team)
        self._expire_dead_letters(team)
        simulation.delete(team.key)

    def _end_first_redrive(self, team, ending, dies_after):
        simulation = self.simulation
        name = f"{team.name}-first"
        slow = team.build_redrive() | {"pace": {"recordsPerSecond": 1}}
        if ending == "completed":
            run_replay(simulation, name, team.build_redrive(), dies_after)
        elif ending == "skipped a stray":
            self._skip_stray(team, name, dies_after)
        elif ending == "failed":
            run_replay(simulation, name, slow | {"activeDeadlineSeconds": 8}, ends_as="Failed")
        elif ending == "given up":
            self._give_up(team, dies_after)
        else:
            self._interrupt(team, simulation.workers.create(name, slow), ending)

    def _skip_stray(self, team, name, dies_after):
        """A dead letter of another topic is skipped, and waits until it is given up."""
        (stray,) = team.fail(1, team.other_topic)
        run_replay(self.simulation, name, team.build_redrive(onUnroutable="Skip"), dies_after)
        if "1 record is waiting" not in (shown := team.run("show").stdout):
            self.simulation.violate("a dead letter that wasn't sent goes on waiting", shown)
        partition, offset = team.failed[stray]
        team.run("dismiss", "--only", f"{partition}:{offset}", "--yes")
        team.abandoned.add(stray)

    def _interrupt(self, team, attempt, ending):
        simulation = self.simulation
        for _ in range(60):
            simulation.wait(0.5)
            if team.count_sent():
                break
        if ending == "cancelled":
            simulation.command("replay", "cancel", attempt.key.name, "-n", "shop")
        elif ending == "deleted":
            simulation.workers.remove(attempt)
        else:
            simulation.kubernetes.delete(*attempt.key, force=True)
        simulation.wait(20)

    def _give_up(self, team, dies_after):
        """Give up the first three dead letters of partition 1."""
        simulation = self.simulation
        before = list_records(simulation.kafka, team.letters)
        if dies_after is None:
            result = team.run("dismiss", "--through", "1:2", "--yes")
            if result.exit_code:
                simulation.violate("group dismiss gives up waiting dead letters", result.output)
        else:  # no new operator starts while a command runs
            chosen = {"from": {"at": "Waiting"}, "to": {"offset": 3}, "partitions": [1]}
            spec = {"mode": "Dismiss", "source": {"deadLettersOf": team.name, "range": chosen}}
            run_replay(simulation, f"{team.name}-first", spec, dies_after)
        if team.count_sent() or list_records(simulation.kafka, team.letters) != before:
            simulation.violate("dead letters that are given up are neither sent nor deleted", team.count_sent())
        team.abandoned.update(value for value, (number, offset) in team.failed.items() if number == 1 and offset <= 2)

    def _send_back(self, team):
        violate = self.simulation.violate
        waiting = len(team.list_waiting())
        shown = team.run("show").stdout
        result = team.run("redrive", "--accept-reordering", "--yes")
        sent = team.count_sent()
        if twice := [value for value, times in sent.items() if times > 1]:
            violate("Redrives of waiting dead letters send none twice", f"{twice}: {result.output}")
        if result.exit_code or team.list_waiting() or team.abandoned & sent.keys():
            violate("group redrive sends exactly the waiting dead letters", result.output)
        counts = (_find_number(r"(\d+) records? \w+ waiting", shown), _find_number(r"up to (\d+) dead", result.output))
        if counts != (waiting, waiting):
            violate("a group and group redrive count the dead letters that wait", f"{waiting}: {shown}{result.output}")

    def _rewrite_ledger_as_released(self):
        kafka = self.simulation.kafka
        latest = {record.key: record.value for _, record in list_records(kafka, _LEDGER)}
        for key, value in latest.items():
            entry = {name: part for name, part in json.loads(value).items() if name not in _NEWER_THAN_0_4}
            kafka.produce(_LEDGER, 0, NewRecord(key, json.dumps(entry, separators=(",", ":")).encode()))

    def _prune_and_revert(self, team):
        """Delete the team's ReplayJobs and its ConsumerGroup, and apply the group again."""
        simulation = self.simulation
        for job in list(simulation.kubernetes.peek_all("ReplayJob")):
            if job["metadata"]["name"].startswith(f"{team.name}-"):
                simulation.delete(Key("ReplayJob", "shop", job["metadata"]["name"]))
        simulation.delete(team.key)
        simulation.wait(20)
        team.apply_group(team.name, team.other_topic)
        simulation.wait(20)

    def _expire_dead_letters(self, team):
        simulation = self.simulation
        for partition in simulation.kafka.topics[team.letters].partitions:
            partition.move_start(partition.end, "DeleteRecords")
        simulation.skip(600, looks=1)
        condition = simulation.get_condition(team.key, "DeadLettersWithinLimit")
        if condition.get("status") != "True":
            simulation.violate("dead letters that no longer wait aren't reported as lost", condition)


def _find_number(pattern, text):
    found = re.search(pattern, text)
    return int(found[1]) if found else 0
