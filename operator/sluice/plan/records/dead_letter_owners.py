"""Tells whose a dead letter is, if several consumer groups have the same dead-letter topic."""

from collections.abc import Collection, Iterable, Mapping
from enum import Enum, auto
from typing import NamedTuple


class LetterOwner(Enum):
    """The group that has failed to process a dead letter, as seen by one of the groups."""

    OWN = auto()
    OTHER = auto()
    UNCLEAR = auto()


class SharingGroups(NamedTuple):
    """The topics of each group of a dead-letter topic, by its id. ``own`` is empty for a Redrive of no single group."""

    own: str
    topics: Mapping[str, Collection[str]]
    takes_unclear: bool = False

    def find_owner(self, origin: str | None, named: str | None) -> LetterOwner:
        """The owner of a dead letter whose headers have this origin, and have ``named`` a group.

        A group that isn't among these would never count its dead letters, so its name decides nothing.
        """
        if self.own and named in self.topics:
            return LetterOwner.OWN if named == self.own else LetterOwner.OTHER
        readers = {group for group, topics in self.topics.items() if origin in topics}
        if readers <= {self.own}:
            return LetterOwner.OWN
        if self.own not in readers:
            return LetterOwner.OTHER
        return LetterOwner.OWN if self.takes_unclear else LetterOwner.UNCLEAR

    def list_rivals(self, origins: Collection[str]) -> list[str]:
        """The other groups that read some of these topics."""
        return sorted(name for name, topics in self.topics.items() if name != self.own and {*topics} & {*origins})


def collect_listed_topics(origins: Iterable[str], sharing: SharingGroups | None) -> frozenset[str]:
    """A Redrive's origins, and the topics of the groups that share its dead-letter topic."""
    return frozenset(origins).union(*(sharing.topics.values() if sharing else ()))
