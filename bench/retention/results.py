"""The results of the attempts, for each method of deleting records."""

from dataclasses import asdict, dataclass, field
from datetime import UTC, datetime
from pathlib import Path

from rich.table import Table

from bench.common import keep, versions


@dataclass
class Tally:
    """The attempts with one method of deleting records.

    Attributes:
        accepted: requests that weren't refused. The operator then leaves undone what would lose records.
        lost: records missing from the door's held topic.
        control: what one attempt did without a hold; empty if the door is the hold's own object.
    """

    attempts: int = 0
    accepted: int = 0
    lost: int = 0
    control: str = ""


@dataclass
class Results:
    """The results of all methods, and the number of records that Kafka deleted after the hold was released."""

    brokers: int
    doors: dict[str, Tally] = field(default_factory=dict)
    records_held: int = 0
    deleted_after_release: int = 0

    def figures(self) -> dict[str, float]:
        """The figures by name."""
        tallies = self.doors.values()
        return {
            "attempts": sum(tally.attempts for tally in tallies),
            "doors": len(self.doors),
            "fewest_attempts_at_a_door": min(tally.attempts for tally in tallies),
            "records_held": self.records_held,
            "records_lost": sum(tally.lost for tally in tallies),
            "doors_open_without_hold": sum(bool(tally.control) for tally in tallies),
            "deleted_after_release": self.deleted_after_release,
        }

    def table(self) -> Table:
        """A table with a row for each method."""
        shown = Table("METHOD", "ATTEMPTS", "ACCEPTED", "LOST", "WITHOUT A HOLD", box=None)
        for name, tally in self.doors.items():
            shown.add_row(name, str(tally.attempts), str(tally.accepted), str(tally.lost), tally.control)
        return shown

    def write(self, file: Path) -> None:
        """Write the result file."""
        doors = {name: asdict(tally) for name, tally in self.doors.items()}
        about = {"brokers": self.brokers, "versions": versions(), "date": datetime.now(UTC).date().isoformat()}
        keep(file, {"figures": self.figures(), "doors": doors, **about})
