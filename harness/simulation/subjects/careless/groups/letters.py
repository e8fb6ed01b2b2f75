"""The simulation's own list of dead letters, and its comparison with what each group counts as waiting."""

from dataclasses import dataclass, field

from harness.replay_checks.dead_letters import write_dead_letter
from harness.simulation.kafka import NewRecord, Record
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.careless.groups.shop import Team, list_teams
from harness.simulation.subjects.careless.topics import DAY

ACCOUNTED = "every dead letter is delivered, dismissed by a person, or counted as waiting"
_SETTLED = "a dead letter that was delivered or dismissed no longer counts as waiting"
_NUMBER = "letter"
"""The header by which the book recognizes the dead letter that a delivered record comes from."""


@dataclass(eq=False, repr=False, kw_only=True)
class Letter:
    """A dead letter. One without a ``cause`` has no headers of the format, so it is unroutable.

    Attributes:
        deliveries: the topic, the partition and the `Record` of each copy that has come back.
        is_read: whether the team's consumers have got a copy.
    """

    team: Team
    partition: int
    record: Record
    cause: str | None
    deliveries: list = field(default_factory=list)
    is_read: bool = False
    is_dismissed: bool = False
    has_expired: bool = False

    def __repr__(self):
        return f"{self.team.name}'s {self.position}"

    @property
    def position(self):
        return f"{self.partition}:{self.record.offset}"

    @property
    def replays(self):
        return int(dict(self.record.headers).get("sluice-replay-count", 0))

    @property
    def is_waiting(self):
        return not (self.deliveries or self.is_dismissed or self.has_expired)


class LetterBook(Subject):
    """``all`` has each `Letter`, in the order in which they were written."""

    name = "letters"

    def prepare(self):
        self.all = []
        self._changes_read = 0
        self._expired_at = {}

    @action(1.2, group=list_teams)
    def write_unroutable(self, group):
        """An application writes a dead letter without its framework."""
        self._append(self.simulation.shop.teams[group], NewRecord(b"nobody", b"0"), None)

    def write(self, team, reading, cause):
        headers = tuple(header for header in reading.record.headers if header[0] != _NUMBER)
        failed = reading.record._replace(headers=headers)
        self._append(
            team,
            NewRecord(*write_dead_letter(self.simulation.shop.format, *reading.place, failed, cause, team.name)),
            cause,
        )

    def note_reading(self, group, record):
        if (letter := self._find_letter(record)) and letter.team.name == group:
            letter.is_read = True

    def list_in_topic(self, team):
        """The dead letters of all teams that the team's dead-letter topic still has."""
        return [letter for letter in self.all if letter.team.letters == team.letters and not letter.has_expired]

    def list_waiting(self, team):
        return [letter for letter in self.all if letter.team == team and letter.is_waiting]

    def collect_deliveries(self):
        """Enter the new copies, even if retention has deleted them; returns each after its `Letter`."""
        kafka, origins = self.simulation.kafka, self.simulation.shop.origins
        batches = [(log.place, log.records()) for origin in origins for log in kafka.topics[origin].partitions]
        removals = (change for change in kafka.journal if change.kind == "remove" and change.subject[0] in origins)
        batches += [(change.subject, change.records) for change in removals]
        found = [(self._find_letter(record), (*place, record)) for place, records in batches for record in records]
        new = [(letter, copy) for letter, copy in found if letter and copy not in letter.deliveries]
        for letter, copy in new:
            letter.deliveries.append(copy)
        return new

    def is_counted(self, letter):
        """Whether the status of the dead letter's group includes its offset among those that wait."""
        status = self.simulation.get_status(letter.team.key).get("deadLetters", {})
        partition, offset = str(letter.partition), letter.record.offset
        ranges = [text.split("-") for text in status.get("redrivenRanges", {}).get(partition, "").split(",") if text]
        is_listed = any(int(ends[0]) <= offset <= int(ends[-1]) for ends in ranges)
        return offset >= status.get("redriven", {}).get(partition, 0) and not is_listed

    def check(self):
        simulation = self.simulation
        changes, self._changes_read = simulation.kafka.journal[self._changes_read :], len(simulation.kafka.journal)
        for change in (one for one in changes if one.kind == "remove"):
            for letter in self.all:
                if (letter.team.letters, letter.partition) == change.subject and letter.record in change.records:
                    self._note_expiry(letter, change.time)

    def check_counts(self):
        """Call it when no request is running."""
        simulation = self.simulation
        if delivered := self.collect_deliveries():
            simulation.violate("only a running Redrive sends dead letters", delivered)
        for team in simulation.shop.teams.values():
            if not simulation.requests.wait_until(lambda team=team: not self._find_wrong_count(team)):
                check, details = self._find_wrong_count(team)
                simulation.violate(check, f"{details}; {simulation.get_status(team.key).get('deadLetters')}")

    def check_calm(self):
        self.check_counts()
        for team in self.simulation.shop.teams.values():
            if self._get_condition(team).get("reason") == "TooManyDeadLetters":
                self.simulation.violate("in the end no dead letter waits", self._get_condition(team))

    def _append(self, team, new, cause):
        """A transactional application sometimes has to abort its first attempt."""
        kafka, number = self.simulation.kafka, len(self.all)
        new = new._replace(headers=(*new.headers, (_NUMBER, b"%d" % number)))
        partition = self.simulation.shop.place_key(team.letters, new.key)
        if not self.simulation.shop.in_transactions:
            [record] = kafka.produce(team.letters, partition, new)
        else:
            for end in (kafka.commit,) if number % 4 else (kafka.abort, kafka.commit):
                transaction = kafka.begin(team.name)
                [record] = kafka.produce(team.letters, partition, new, transaction=transaction)
                end(transaction)
        self.all.append(Letter(team=team, partition=partition, record=record, cause=cause))

    def _find_letter(self, record):
        number = dict(record.headers).get(_NUMBER)
        return number and self.all[int(number)]

    def _note_expiry(self, letter, time):
        if letter.is_waiting:
            if (days := (time - letter.record.appended) / DAY) < 7:
                self.simulation.violate("a dead letter lasts for a week", f"{letter} was deleted after {days:.2f} days")
            self.simulation.tallies["dead letters that expired after a week"] += 1
            self._expired_at[letter.team] = time
        letter.has_expired = True

    def _get_condition(self, team):
        return self.simulation.get_condition(team.key, "DeadLettersWithinLimit")

    def _find_wrong_count(self, team):
        """The promise that the team's status, metric or condition breaks, with the details; or None."""
        waiting, in_topic = self.list_waiting(team), self.list_in_topic(team)
        if forgotten := [letter for letter in waiting if not self.is_counted(letter)]:
            return ACCOUNTED, f"{forgotten} no longer count"
        if (expired := self._expired_at.get(team)) and not self._has_reported_deletion(team, expired):
            return ACCOUNTED, "the group doesn't report that waiting dead letters were deleted"
        if settled := [one for one in in_topic if one.team == team and not one.is_waiting and self.is_counted(one)]:
            return _SETTLED, f"{settled} still count"
        count = self._read_metric(team)
        if count is None or count < len(waiting) or (waiting and self._get_condition(team).get("status") != "False"):
            return ACCOUNTED, f"{len(waiting)} wait, but the metric is {count}: {self._get_condition(team)}"
        # The count is in offsets, and may include those of other groups and of transactions.
        offsets = sum(log.end - log.start for log in self.simulation.kafka.topics[team.letters].partitions)
        if count > offsets - sum(letter.team == team and not letter.is_waiting for letter in in_topic):
            return _SETTLED, f"{len(waiting)} wait, but the metric is {count}"
        return None

    def _has_reported_deletion(self, team, time):
        """A report stands for a day, and covers the deletions of that day."""
        notices = self.simulation.find_notices(team.key, time - DAY)
        return any(notice.reason == "DeadLettersDeleted" for notice in notices)

    def _read_metric(self, team):
        samples = self.simulation.operator.parts.metrics.dead_letters.collect()[0].samples
        return next((sample.value for sample in samples if team.name in sample.labels.values()), None)
