"""The simulation's own record of where each group has to continue. Every reading and commit is compared with it."""

from collections import defaultdict
from itertools import takewhile
from typing import NamedTuple

from harness.simulation.simulation import OPERATOR_PRINCIPAL
from harness.simulation.subject import Subject
from harness.simulation.subjects.consumers import list_unread

NO_SKIP = "no group passes an unread record unless its request said so"
NO_REPEAT = "no group is moved back unless its request said so"


class Move(NamedTuple):
    """A commit of Sluice's, with the offsets of the records that the group passes, and of those that it reads again."""

    place: tuple
    passed: list
    repeated: list


class Bookmarks(Subject):
    """``moves`` has a list for each group that a request may move at present. Whoever has added it judges them."""

    name = "bookmarks"

    def prepare(self):
        self.moves = {}
        self._next = defaultdict(int)
        self._changes_read = 0

    def start_at_end(self, teams):
        for team in teams:
            for log in self.simulation.kafka.topics[team.origin].partitions:
                self._next[team.name, log.place] = log.end

    def get_next(self, group, place):
        return self._next[group, place]

    def list_between(self, place, start, end):
        """The offsets of the records that Kafka still has in this range."""
        records = list_unread(self.simulation.kafka.find_partition(*place), start)
        return list(takewhile(lambda offset: offset < end, (record.offset for record in records)))

    def note_reading(self, group, reading):
        self._check_position(group, reading.place, reading.record.offset)
        self._next[group, reading.place] = reading.record.offset + 1

    def check(self):
        simulation = self.simulation
        changes, self._changes_read = simulation.kafka.journal[self._changes_read :], len(simulation.kafka.journal)
        applications = simulation.consumers.applications
        for change in changes:
            is_commit = change.kind == "offset" and change.after is not None
            if is_commit and change.principal == OPERATOR_PRINCIPAL and change.subject[0] in applications:
                self._note_commit(change.subject[0], change.subject[1:], change.after)
        for group, application in applications.items():
            for place, position in application.positions.items():
                self._check_position(group, place, position)

    def _check_position(self, group, place, position):
        if passed := self.list_between(place, self._next[group, place], position):
            self.simulation.violate(NO_SKIP, f"the consumers of {group} have passed {passed} in {place}")

    def _note_commit(self, group, place, offset):
        before, self._next[group, place] = self._next[group, place], offset
        move = Move(place, self.list_between(place, before, offset), self.list_between(place, offset, before))
        if group in self.moves:
            self.moves[group].append(move)
        elif move.passed or move.repeated:
            self.simulation.violate(NO_SKIP if move.passed else NO_REPEAT, f"Sluice has moved {group}: {move}")
