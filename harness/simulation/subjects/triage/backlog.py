"""Records that fail, days that pass, and the numbers that a group reports about its dead letters."""

import itertools
import random
import re
from collections import Counter

from harness.replay_checks.dead_letters import write_dead_letter
from harness.simulation.kafka import NewRecord
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.contracts.model import list_records
from harness.simulation.subjects.standby.following import read_time
from harness.simulation.subjects.standby.sites import DAY
from harness.simulation.subjects.triage.book import Book
from harness.simulation.subjects.triage.sites import LETTERS, ORDERS, PARTITIONS, REFUNDS

CAUSES = ("shop.NoStock", "shop.BadCard", "shop.Malformed")
KEYS = (b"ann", b"bob", b"cy")
_COUNTED = "a group counts exactly the dead letters that were neither sent nor given up"


def list_group_names(subject):
    return subject.simulation.sites.groups


class Backlog(Subject):
    """``book`` is the `Book` of the dead letters."""

    name = "backlog"
    _has_waited_a_week = False

    def prepare(self):
        self._sites = self.simulation.sites
        self._numbers = itertools.count(1)
        self.book = Book(self._sites.groups.values())

    def begin(self):
        self.fail(count=14, then=0.01)

    @action(4, always=True, count=(1, 4, 9))
    def fail(self, count):
        """Each record fails in one group, for one of three causes. Dead letters are written without transactions."""
        kafka = self._sites.primary.kafka
        for number in itertools.islice(self._numbers, count):
            chance = random.Random(f"letter {self.simulation.seed} {number}")  # noqa: S311 - it has to be repeatable
            failed = chance.choice(self.book.groups)
            origin = failed.origin
            facts = {"value": b"%d" % number, "key": chance.choice(KEYS), "cause": chance.choice(CAUSES)}
            partition = chance.randrange(PARTITIONS)
            (record,) = kafka.produce(origin, partition, NewRecord(facts["key"], facts["value"]))
            key, value, headers, _ = write_dead_letter("Spring", origin, partition, record, facts["cause"])
            if self._sites.has_names:
                headers = (*headers, ("kafka_dlt-original-consumer-group", failed.name.encode()))
            facts["owners"] = self._sites.list_owners(failed)
            # Each has a second of its own, so that the age shows which one is the oldest.
            timestamp = int(self.simulation.now - 1000 + number) * 1000
            (letter,) = kafka.produce(LETTERS, partition, NewRecord(key, value, headers, timestamp))
            self.book.add(**facts, origin=origin, partition=partition, offset=letter.offset, timestamp=timestamp)

    @action(0.7, when=lambda backlog: not backlog._has_waited_a_week)
    def wait_a_week(self):
        """Kafka expires the committed offsets of a group without members after seven days."""
        self._has_waited_a_week = True
        self.simulation.skip(8 * DAY, looks=2)
        self.simulation.wait(20)
        self.check_counts()

    @action(1.5, always=True)
    def read_reasons(self):
        """The operator reads the reasons at most once a minute."""
        self.simulation.skip(65, looks=1)
        self.check_counts()
        for group in self.book.groups:
            self._check_reasons(group)

    @action(0.7)
    def restart_operator(self):
        self._sites.primary.region.start_operator()
        self.check_counts()

    def count_copies(self):
        """For each dead letter's value, the number of times that it has come back."""
        kafka = self._sites.primary.kafka
        records = [record for topic in (ORDERS, REFUNDS) for _, record in list_records(kafka, topic)]
        return Counter(record.value for record in records if "sluice-replay-job" in dict(record.headers))

    def collect_sent(self):
        """The dead letters that have come back since the last call, each as often as it has."""
        copies = self.count_copies()
        sent = [letter for letter in self.book.letters for _ in range(copies[letter.value] - letter.copies)]
        for letter in sent:
            letter.copies += 1
        return sent

    def count_markers(self, group):
        """The transaction markers of a recovery that a count may include.

        A marker doesn't count if the dead letters before it have all been settled.
        """
        count = 0
        for log in self._sites.primary.kafka.topics[LETTERS].partitions:
            letters = [letter for letter in self.book.letters if letter.partition == log.index]
            settled = list(itertools.takewhile(lambda letter: not letter.may_wait_for(group), letters))
            start = min((letter.offset for letter in letters[len(settled) :]), default=log.end)
            count += sum(batch.control and batch.base > start for batch in log.batches)
        return count

    def check_number(self, check, group, number, letters, shown):
        """Check that a number is that of the waiting ones among these dead letters."""
        waiting = [letter for letter in self.book.list_waiting(group) if letter in letters]
        possible = [letter for letter in letters if letter.may_wait_for(group)]
        if not len(waiting) <= number <= len(possible) + self.count_markers(group):
            settled = [letter for letter in letters if letter not in possible]
            details = f"{number} for {group.name}, but {len(waiting)} wait and {len(possible)} may"
            self.simulation.violate(check, f"{details}; settled: {settled}; not settled: {possible}\n{shown}")

    def check_counts(self):
        if sent := self.collect_sent():
            self.simulation.violate("only a running Redrive sends dead letters", sent)
        for group in self.book.groups:
            self.read_count(group)

    def read_count(self, group):
        """Check the output of ``group show``, and return its number of waiting dead letters."""
        shown = self._sites.run_for_group("show", group).output
        found = re.search(r"^Dead letters: +(?:up to )?(\d+) records? \w+ waiting", shown, re.MULTILINE)
        if not found:
            self.simulation.violate(_COUNTED, shown)
        count = int(found[1]) if found else 0
        self.check_number(_COUNTED, group, count, self.book.letters, shown)
        self._check_oldest(group)
        return count

    def _read_status(self, group):
        return self._sites.primary.region.get_status(group.key).get("deadLetters", {})

    def _check_reasons(self, group):
        status = self._read_status(group)
        waiting = self.book.list_waiting(group)
        possible = self.book.list_possibly_waiting(group)
        reasons = set(status.get("reasons", ()))
        if not {letter.cause for letter in waiting} <= reasons <= {letter.cause for letter in possible}:
            self.simulation.violate("a group's reasons are those of its waiting dead letters", f"{possible}: {status}")

    def _check_oldest(self, group):
        status = self._read_status(group)
        waiting = self.book.list_waiting(group)
        possible = self.book.list_possibly_waiting(group)
        oldest = round(read_time(status["oldest"]) * 1000) if "oldest" in status else None
        latest = min((letter.timestamp for letter in waiting), default=None)
        allowed = {letter.timestamp for letter in possible if latest is None or letter.timestamp < latest}
        if oldest not in {latest, *allowed}:
            self.simulation.violate("a group's oldest dead letter is a waiting one", f"{possible}: {status}")
