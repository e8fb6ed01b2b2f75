"""A model of which dead letters wait for which group, according to the manual. This package calls it the *book*.

The book knows what users have asked for, and which records have arrived in Kafka. It reads no count, plan or ledger.
"""

import math
from dataclasses import dataclass, field
from enum import Enum, auto

_POINT_SECONDS = 1
"""The parts of a restore point are read within this time. The status also rounds its time down to a second."""


class Standing(Enum):
    """A dead letter's state for one group."""

    WAITS = auto()
    SETTLED = auto()
    """It was sent or given up."""
    FORGOTTEN = auto()
    """It was settled, but a recovery may have lost that. A Redrive that sends it again has to accept that."""
    UNKNOWN = auto()
    """Either is right, for example because nobody can tell how far an interrupted request got."""


@dataclass(eq=False, repr=False)
class Letter:
    """A dead letter. Its value is its number.

    Attributes:
        owners: the groups that may send it or give it up.
        standings: a `Standing` for each group.
        settled_at: for each group, when the request that settled it had ended.
        copies: the number of times that it has come back in the current Kafka cluster.
        past: what has happened to it, for the text of a failed check.
    """

    value: bytes
    key: bytes
    origin: str
    owners: list
    cause: str
    partition: int
    offset: int
    timestamp: int
    standings: dict
    settled_at: dict
    copies: int = 0
    is_given_up: bool = False
    past: list = field(default_factory=list)

    def __repr__(self):
        past = f" ({', '.join(self.past)})" if self.past else ""
        return f"{self.value.decode()} at {self.partition}:{self.offset}{past}"

    def may_wait_for(self, group):
        return self.standings[group] is not Standing.SETTLED

    def settle(self, group, now):
        if self.may_wait_for(group):
            self.standings[group] = Standing.SETTLED
            self.settled_at[group] = now

    def doubt(self, group):
        if self.may_wait_for(group):
            self.standings[group] = Standing.UNKNOWN


class Book:
    """``letters`` has each `Letter` that the current Kafka cluster contains, in the order in which they failed."""

    def __init__(self, groups):
        self.groups = list(groups)
        self.letters = []

    def add(self, **facts):
        standings = dict.fromkeys(self.groups, Standing.WAITS)
        self.letters.append(Letter(**facts, standings=standings, settled_at={}))

    def list_waiting(self, group):
        return [letter for letter in self.letters if letter.standings[group] is Standing.WAITS]

    def list_possibly_waiting(self, group):
        return [letter for letter in self.letters if letter.may_wait_for(group)]

    def note_sent(self, sent, now):
        """Only these dead letters of a Redrive stop waiting for their groups. Other groups may still count them."""
        for letter in sent:
            for group in self.groups:
                if group in letter.owners:
                    letter.settle(group, now)
                else:
                    letter.doubt(group)

    def note_passed(self, group, letters, now, *, is_certain):
        """A group no longer counts the dead letters of other groups that its Redrive has read."""
        for letter in letters:
            if group in letter.owners:
                continue
            if is_certain:
                letter.settle(group, now)
            else:
                letter.doubt(group)

    def note_dismissal(self, group, chosen, now, *, is_certain):
        """A dismissal gives up those ``chosen`` dead letters that wait for its group, but none of another group."""
        self.note_passed(group, chosen, now, is_certain=is_certain)
        for letter in chosen:
            if group not in letter.owners or not letter.may_wait_for(group):
                continue
            letter.is_given_up = True
            letter.past.append("given up")
            for other in self.groups:
                if is_certain and other in letter.owners:
                    letter.settle(other, now)
                else:
                    letter.doubt(other)

    def note_recovery(self, way, offsets, copies, point_time):
        """Another Kafka cluster has taken over. It has these ``offsets`` and ``copies``, by a dead letter's value.

        In each partition, the dead letters that were settled before the restore point stay so, up to the first one
        that wasn't, unless only headers separate the groups. A dead letter whose copy is lost has to wait again.
        """
        self.letters = [letter for letter in self.letters if letter.value in offsets]
        for letter in self.letters:
            letter.offset = offsets[letter.value]
            letter.copies = copies[letter.value]
            letter.past.append(way)
        for group in self.groups:
            interrupted = set()
            if any(letter.origin == group.origin and group not in letter.owners for letter in self.letters):
                interrupted = {letter.partition for letter in self.letters}
            for letter in self.letters:
                is_early = letter.settled_at.get(group, math.inf) < point_time - _POINT_SECONDS
                if letter.may_wait_for(group) or not is_early:
                    interrupted.add(letter.partition)
                if letter.partition in interrupted:
                    letter.standings[group] = _find_standing_after_recovery(letter, group, is_early=is_early)


def _find_standing_after_recovery(letter, group, *, is_early):
    """The standing of a dead letter that the offset for its partition doesn't cover."""
    standing = letter.standings[group]
    if standing is Standing.WAITS:
        return standing
    if group not in letter.owners:
        return Standing.UNKNOWN
    if not letter.copies and not letter.is_given_up:
        return Standing.WAITS
    if standing is not Standing.SETTLED:
        return standing
    # Nothing of a dismissal after the restore point may have reached the archive.
    return Standing.FORGOTTEN if is_early or letter.copies else Standing.UNKNOWN
