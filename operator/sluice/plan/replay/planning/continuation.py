"""A ReplayJob that was applied with another spec before: what is copied already isn't copied again.

Where the other spec differs only in its range, or in what becomes of single records, the replay goes on with what is
left. Where it differs in what is copied, people have to choose.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, Final

from sluice.api.choices import OnError
from sluice.api.replay import ReplayJobSpec
from sluice.api.replay_plan import Place, ReplayPlan
from sluice.plan.numbers import written
from sluice.plan.replay.planning.earlier_replays import Earlier, Likeness
from sluice.plan.replay.planning.frozen_plan import Planned, hashed, topics_of
from sluice.plan.replay.planning.overlap import Stretch, common, stretches, without
from sluice.plan.replay.planning.shortfall import of_the_range
from sluice.plan.replay.repartition import share_out
from sluice.plan.text import some
from sluice.plan.times import FIRST_TIME, utc

_MOST_NAMED: Final = 20
_WHOLE: Final = "To copy the whole range again, delete this ReplayJob and apply it with another spec.runId"


@dataclass(frozen=True)
class Done(Planned):
    """There is no plan, since all of it was copied before, as ``refusal`` says.

    ``left`` is what the plan would be, without any offsets; ``records`` is how many were copied before. ``incomplete``:
    earlier specs left records out, which this one may want, so that it isn't told as completed.
    """

    left: ReplayPlan | None = None
    records: int = 0
    incomplete: bool = False


def rest(spec: ReplayJobSpec, own: Likeness, planned: Planned, earlier: Sequence[Earlier]) -> Planned:
    """The plan of what is left, or why there is none.

    Args:
        spec: the replay's.
        own: its likeness.
        planned: the plan of the whole range.
        earlier: the replays of the same ReplayJob and ``runId`` with other specs.
    """
    whole = planned.plan
    if whole is None:
        return planned
    stopped = _stopped(own, earlier)
    if stopped is not None and _topics(spec, whole) != _topics(spec, stopped.plan):
        return Planned(None, _remade())
    base = whole if stopped is None else stopped.plan
    met = in_the_way(spec, own, base, earlier)
    if not met:
        return planned
    if refusal := _refusal(spec, own, stretches(base), met):
        return Planned(None, refusal)
    done = [stretch for one in met for stretch in one.done]
    left = [without(stretch, done) for stretch in stretches(base)]
    exact = [stretch for stretch in left if stretch is not None]
    if len(exact) < len(left):
        return Planned(None, _inexact(stretches(base), met))
    left_over = _continued(spec, own, whole, base, exact, met)
    if not left_over.offsets:
        return _nothing_left(own, left_over, met)
    return replace(planned, plan=left_over, leader_epochs=() if stopped is None else stopped.leader_epochs)


def in_the_way(
    spec: ReplayJobSpec, own: Likeness, plan: ReplayPlan, earlier: Sequence[Earlier], *, alike: bool = False
) -> list[Earlier]:
    """The replays that may have copied some of a plan's records, which it therefore mustn't copy.

    Not those that `skipPresent` finds in the target. Nor those that were completed under a release that stored no
    likeness: what they have in common with this one isn't known, and is only told. ``alike``: only those that copy the
    same records in the same way.
    """
    wanted = stretches(plan)
    return [
        one
        for one in earlier
        if (_alike(own, one) or not (alike or spec.skip_present or (one.finished and one.likeness is None)))
        and common(wanted, one.done)
    ]


def _alike(own: Likeness, one: Earlier) -> bool:
    return one.likeness is not None and one.likeness.records == own.records


def _stopped(own: Likeness, earlier: Sequence[Earlier]) -> Earlier | None:
    """The replay that was asked for the same range and stopped before its end: its range is the one that counts."""
    unfinished = [one for one in earlier if one.likeness == own and not one.finished and one.done]
    return max(unfinished, key=lambda one: one.plan.planned_at, default=None)


def _topics(spec: ReplayJobSpec, plan: ReplayPlan) -> list[tuple[str | None, str]]:
    """Kafka's ids of all topics that are read and written."""
    return [
        *((topic.source_id, topic.target_id) for topic in topics_of(spec, plan)),
        *((one.origin_id, one.target_id) for one in plan.destinations or ()),
    ]


# -- what is left ------------------------------------------------------------------------------------------------------


def _continued(
    spec: ReplayJobSpec,
    own: Likeness,
    whole: ReplayPlan,
    base: ReplayPlan,
    left: Sequence[Stretch],
    met: Sequence[Earlier],
) -> ReplayPlan:
    sizes = {stretch.place: stretch.end - stretch.start for stretch in left}
    shards = share_out(sizes, spec.parallelism)
    offsets = sum(sizes.values())
    last = _last(met)
    changed: dict[str, Any] = {
        "from_time": base.from_time,
        "to_time": base.to_time,
        "offsets": offsets,
        "partitions": [
            p.model_copy(
                update={
                    "start": one.start,
                    "end": one.end,
                    "shard": shards[p.place],
                    "unread_from": p.unread_from if one.end == p.end else None,
                }
            )
            for p, one in zip(base.partitions, left, strict=True)
        ],
        # Keys stay with the partitions that they were sent to, though there may be more by now.
        "target_partitions": last.plan.target_partitions,
        "warnings": [_told(own, base.offsets - offsets, base.offsets, met), *_warnings(whole, base)],
    }
    if whole.topics is not None:
        changed["topics"] = [
            topic.model_copy(
                update={"offsets": _size(sizes, topic.source), "target_partitions": then.target_partitions}
            )
            for topic, then in zip(whole.topics, topics_of(spec, last.plan), strict=True)
        ]
    return hashed(spec, whole.model_copy(update=changed))


def _warnings(whole: ReplayPlan, base: ReplayPlan) -> list[str]:
    """Those of the range are of the time when it was frozen, as its offsets are; all others are of now."""
    if base is whole:
        return whole.warnings
    frozen = [warning for warning in base.warnings if of_the_range(warning)]
    return [*frozen, *(warning for warning in whole.warnings if not of_the_range(warning))]


def _size(sizes: dict[Place, int], source: str) -> int:
    return sum(size for (topic, _), size in sizes.items() if topic == source)


def _told(own: Likeness, done: int, offsets: int, met: Sequence[Earlier]) -> str:
    text = (
        f"{done:,} of {offsets:,} offsets were copied with an earlier spec of this ReplayJob: this run copies the rest"
    )
    return f"{text}; {left_out}" if (left_out := _left_out(own, met)) else text


def _left_out(own: Likeness, met: Sequence[Earlier]) -> str:
    """A note on records that earlier replays left out, and that the present spec might treat differently."""
    excluded = [one for one in met if one.likeness and one.likeness.on_error is OnError.EXCLUDE]
    counts = {
        "invalid": sum(one.counts.invalid for one in met),
        "replayed too often": sum(one.counts.exhausted for one in met),
        "impossible to send back": sum(one.counts.unroutable for one in met),
        "excluded by spec.select": sum(one.counts.filtered for one in excluded) * (own.on_error is OnError.INCLUDE),
    }
    summary = ", ".join(f"{count:,} {why}" for why, count in counts.items() if count)
    return f"records that the earlier spec left out aren't copied now ({summary})" if summary else ""


def _nothing_left(own: Likeness, plan: ReplayPlan, met: Sequence[Earlier]) -> Done:
    done = f"an earlier spec of this ReplayJob copied the whole range {_last(met).when}"
    left_out, records = _left_out(own, met), sum(one.counts.records for one in met)
    why = f"{done}, and {left_out}" if left_out else f"{done}, so nothing was copied again"
    return Done(None, f"{why}. {_WHOLE}", left=plan, records=records, incomplete=bool(left_out))


def _last(met: Sequence[Earlier]) -> Earlier:
    return max(met, key=lambda one: one.plan.planned_at)


# -- why not -----------------------------------------------------------------------------------------------------------


def _refusal(spec: ReplayJobSpec, own: Likeness, wanted: Sequence[Stretch], met: Sequence[Earlier]) -> str | None:
    if any(not one.known for one in met):
        return (
            "this ReplayJob had started with another spec, and its progress is no longer known: find out "
            "which records the target has, and apply it with a range that begins after them and another "
            f"spec.runId. {_WHOLE}"
        )
    if others := [one for one in met if not _alike(own, one)]:
        return _unlike(wanted, _last(others))
    if spec.select is not None and spec.select.latest_per_key and any(one.likeness != own for one in met):
        return _inexact(wanted, met)
    return None


def _unlike(wanted: Sequence[Stretch], last: Earlier) -> str:
    """People have to choose between two specs that copy different records, or copy them differently."""
    again = f"This spec would copy {common(wanted, last.done):,} of them again, so nothing was copied"
    if last.finished:
        new = _untouched(wanted, last)
        alone = f"To copy {some(new)} alone, create a ReplayJob of another name for that. " if new else ""
        return f"this ReplayJob copied {last.offsets:,} offsets with another spec {last.when}. {again}. {alone}{_WHOLE}"
    ways = [
        *(["apply the earlier spec again, which continues where it stopped"] if last.open else []),
        "begin the range at those offsets",
        "set another spec.runId, which copies the whole range",
    ]
    return (
        f"this ReplayJob had started with another spec, and copied {last.offsets:,} of "
        f"{last.plan.offsets:,} offsets: {_stands(last)}. {again}. Delete this ReplayJob, and "
        f"{'; or '.join(ways)}"
    )


def _stands(earlier: Earlier) -> str:
    """The positions at which a replay stopped, in words; the object whose status showed them may be gone."""
    positions = [
        f"{p.topic or 'partition'}{'-' if p.topic else ' '}{p.partition} up to {earlier.copied[p.place]}"
        for p in earlier.plan.partitions
        if earlier.copied[p.place] > p.start
    ]
    more = f" and {len(positions) - _MOST_NAMED} more" if len(positions) > _MOST_NAMED else ""
    return ", ".join(positions[:_MOST_NAMED]) + more


def _untouched(wanted: Sequence[Stretch], last: Earlier) -> list[str]:
    """Topics, of several, of which nothing was copied."""
    touched = {one.place[0] for one in wanted if common([one], last.done)}
    return sorted({one.place[0] for one in wanted if one.start < one.end} - touched - {""})


def _inexact(wanted: Sequence[Stretch], met: Sequence[Earlier]) -> str:
    last = _last(met)
    ways = ["If you apply the earlier spec again, it continues where it stopped."] if last.open else []
    if (between := _copied_between(wanted, met)) is not None:
        since, until = between
        first = " then" if last.open else ""
        if since is not None:
            ways.append(f"To copy what came before,{first} set spec.source.range.to.time to {written(utc(since))}.")
        if any(one.until is None or one.until > until for one in wanted):
            ways.append(f"To copy what came later,{first} set spec.source.range.from.time to {written(utc(until))}.")
    return (
        f"an earlier spec of this ReplayJob copied a part of this range {last.when}, and Sluice can't copy exactly"
        f" what is left of it. {' '.join([*ways, _WHOLE])}"
    )


def _copied_between(wanted: Sequence[Stretch], met: Sequence[Earlier]) -> tuple[datetime | None, datetime] | None:
    """The times between which nothing is missing in any partition once the last of the earlier replays has ended.

    The first one is None if nothing is missing before either. There are no such times if they aren't the same for all
    partitions: whoever went by those of one would leave records of others out.
    """
    if any(not (one.finished or (one.open and one is _last(met))) for one in met):
        return None
    done = [stretch for one in met for stretch in stretches(one.plan)]
    spans = {_between(one, [other for other in done if other.place == one.place]) for one in wanted}
    return spans.pop() if len(spans) == 1 else None


def _between(one: Stretch, done: Sequence[Stretch]) -> tuple[datetime | None, datetime] | None:
    """As `_copied_between`, of one partition, of which the stretches ``done`` were copied."""
    since, until = None, None
    for each in sorted(done, key=lambda other: other.since or FIRST_TIME):
        from_start = each.start <= one.start and (each.since is None or (one.since or FIRST_TIME) >= each.since)
        if each.until is None or (each.since is None and not from_start):
            return None
        if until is None:
            since, until = None if from_start else each.since, each.until
        elif from_start or (each.since is not None and each.since <= until):
            until = max(until, each.until)
        else:
            return None
    return None if until is None else (since, until)


def _remade() -> str:
    return (
        "this ReplayJob had started with another spec, and one of its topics was deleted and created "
        f"again since then. {_WHOLE}"
    )
