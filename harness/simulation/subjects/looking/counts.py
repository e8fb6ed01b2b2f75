"""``topic timeline``, ``group list`` and the other listings."""

import json
from contextlib import suppress
from datetime import datetime
from itertools import pairwise

from harness.simulation.kafka import RefusalError
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.looking.person import MEANWHILE, USER
from harness.simulation.subjects.topics import NAMES

_VIEWS = (
    "topic list",
    "topic show {}",
    "topic timeline {}",
    "group show of-{}",
    "group list",
    f"user show {USER.name}",
)


class Counts(Subject):
    """Each topic has a group without an object."""

    name = "counts"

    def begin(self):
        for name in NAMES:
            self.consume(name=name, share=0.5, then=0)

    @action(3, name=NAMES, share=(0, 0.5, 1))
    def consume(self, name, share):
        """Commit the offset behind a share of each partition's records."""
        offsets = {}
        for partition in self.simulation.kafka.topics[name].partitions:
            records = partition.records()
            read = records[: int(len(records) * share)]
            offsets[partition.place] = read[-1].offset + 1 if read else partition.start
        with suppress(RefusalError):
            self.simulation.kafka.commit(f"of-{name}", offsets)

    @action(2, name=NAMES, view=_VIEWS, meanwhile=MEANWHILE)
    def show(self, name, view, meanwhile=None):
        """A view for people, of which only what all commands promise is checked."""
        if "group show" not in view or f"of-{name}" in self.simulation.kafka.groups:
            look = self.simulation.person.run(name, meanwhile, *view.format(name).split())
            if "group show" in view and look.code == 0 and look.is_still:
                self._check_deleted(name, look)

    def _check_deleted(self, name, look):
        """A single deleted offset may have been a transaction marker."""
        group = self.simulation.kafka.groups.get(f"of-{name}")
        offsets = group.offsets if group else {}
        gaps = [start - offsets.get((name, number), start) for number, (start, _, _) in enumerate(look.after.spans)]
        is_shown = "deleted before the group read them" in " ".join(look.result.stdout.split())
        if offsets and is_shown != (max(gaps) > 1):
            self.simulation.violate("group show says when unread records were deleted", f"{gaps} in {look}")

    @action(4, always=True, name=NAMES, meanwhile=MEANWHILE)
    def list_groups(self, name, meanwhile=None):
        simulation, violate = self.simulation, self.simulation.violate
        look = simulation.person.run(name, meanwhile, "group", "list", "-o", "json")
        group = simulation.kafka.groups.get(f"of-{name}")
        if look.code not in (0, 3) or not look.is_still or not group or not group.offsets:
            return
        row = next((one for one in json.loads(look.result.stdout)["groups"] if one["name"] == f"of-{name}"), None)
        if row is None and look.code == 0:
            violate("a list of groups that ends as complete has each group", look)
        positions = [group.offsets.get((name, number)) for number in range(len(look.after.spans))]
        is_placed = all(
            at is not None and at <= end for at, (_, _, end) in zip(positions, look.after.spans, strict=True)
        )
        if row is None or row["lag"] is None:
            if is_placed and look.code == 0 and simulation.person.is_calm():
                violate("a lag that can be known is shown", look)
            return
        least = sum(offset >= (positions[number] or 0) for number, offset in look.after.readable)
        most = sum(end - max(start, at or 0) for at, (start, _, end) in zip(positions, look.after.spans, strict=True))
        if not least <= row["lag"] <= most:
            violate("a lag lies between the records and the offsets that wait", f"{least} to {most} in {look}")

    @action(5, always=True, name=NAMES, within=("", "", "--from 6h", "--from 5d --to 1h"), meanwhile=MEANWHILE)
    def draw_timeline(self, name, within="", meanwhile=None):
        violate = self.simulation.violate
        look = self.simulation.person.run(name, meanwhile, "topic", "timeline", name, *within.split(), "-o", "json")
        if look.code != 0:
            return
        timeline = json.loads(look.result.stdout)
        notes, bars = " ".join(timeline["notes"]), [one["offsets"] for one in timeline["buckets"]]
        details = f"{[(at, one.timestamp) for at, one in look.lasting.items()]} in {look}"
        if sum(bars) > sum(
            max(a[1], b[1]) - min(a[0], b[0]) for a, b in zip(look.before.spans, look.after.spans, strict=False)
        ):
            violate("a timeline counts no more offsets than the topic has", details)
        if look.is_still and look.before.hidden and "open transaction" not in notes:
            violate("a timeline says that an open transaction hides records", details)
        times = [one.timestamp for one in look.lasting.values() if one.timestamp >= 0]
        edges = [_to_ms(one["start"]) for one in timeline["buckets"]] + [_to_ms(timeline["end"])] if bars else []
        dated = [sum(start <= time < end for time in times) for start, end in pairwise(edges)]
        if not within and sum(bars) < len(times):
            violate("the whole timeline counts each record that has a time", details)
        # A lookup may put a record one bar late. Of the others, samples miss only a small part.
        late = 0 if timeline["method"] == "read" else 1
        wrong = sum(
            max(0, count - sum(bars[index : index + late + 1])) for index, count in enumerate(dated[: -late or None])
        )
        if wrong > late * len(times) / 4 and "shown later than their timestamps" not in notes:
            violate("a timeline's bars have the records of their time, or it says that they haven't", details)


def _to_ms(text):
    return round(datetime.fromisoformat(text).timestamp() * 1000)
