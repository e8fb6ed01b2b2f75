"""Random cases of replays. Times at the range's bounds and rare contents of topics are made frequent.

Each case has a number of its own, which gives it again. (hypothesis would run one after the other, and draws many that
differ little from the one before.)
"""

from dataclasses import replace
from random import Random
from typing import Any, Final

from harness.replay_checks.copy_rules import EXPRESSIONS
from tests.integration.support.raw_producer import CODECS
from tests.integration.support.replay_cases import Bound, Case, Clock, End, Era, Override, Part, Records

_HOUR: Final = 3_600_000
_MOMENTS: Final = (0, 1, 999, 1000, 60_000, _HOUR - 1, _HOUR, _HOUR + 1, 2 * _HOUR, 86_400_000, -1, -_HOUR, -5 * _HOUR)
_STEPS: Final = (0, 1, 1000, 60_000, -1000)
_ENDS: Final = (End.PLAIN, End.PLAIN, End.COMMITTED, End.COMMITTED, End.ABORTED)
_KEYS: Final = (
    {"exact": ["a", "customer-7"]},
    {"prefix": ["a", "customer"]},
    {"regex": "^c.*-7$"},
    {"regex": "b"},
    {"hashRange": {"from": 0, "to": 50}},
    {"hashRange": {"from": 50, "to": 100}},
)
_HEADERS: Final = (
    {"name": "tenant"},
    {"name": "tenant", "exact": ["acme"]},
    {"name": "tenant", "prefix": ["acme"]},
    {"name": "tenant", "regex": "2$"},
    {"name": "internal", "absent": True},
)


def drawn(number: int) -> Case:
    """The case of a number: one that the API server and the planner take."""
    return _Draw(Random(number)).case()  # noqa: S311


class _Draw:
    def __init__(self, chance: Random) -> None:
        self._chance = chance

    def _rarely[T](self, common: T, *rare: T, odds: float = 0.2) -> T:
        return self._chance.choice(rare) if self._chance.random() < odds else common

    def _moment(self) -> int:
        return self._rarely(self._chance.choice(_MOMENTS), self._chance.randint(-3 * _HOUR, 3 * _HOUR), odds=0.5)

    def case(self) -> Case:
        chance = self._chance
        parts = tuple(self._part() for _ in range(chance.choice((1, 1, 2, 3))))
        every = range(len(parts))
        chosen = tuple(sorted(chance.sample(every, chance.randint(1, len(parts))))) if chance.random() < 0.2 else ()
        own = Override(chance.choice(chosen or every), self._bound(), self._bound())
        case = Case(
            parts,
            start=self._bound(),
            end=self._bound(),
            lateness=chance.choice((3600, 0, 1, 60)),
            read_to_end=self._rarely(False, True),
            chosen=chosen,
            overrides=(own,) if (own.start or own.end) and chance.random() < 0.2 else (),
            select=self._rarely(None, self._select(), odds=0.3),
            partitioning=self._rarely("Preserve", "ByKey", "Explicit"),
            target_partitions=chance.randint(1, 4),
            provenance=self._rarely(False, True),
            exclude_replayed=self._rarely(False, True, odds=0.1),
            headers=self._rarely(None, {"drop": ["internal"]}, {"rename": {"tenant": "customer"}}, odds=0.1),
            workers=self._rarely(1, 2),
            interrupted=self._rarely(0, 1, 2),
            era=chance.choice(list(Era)),
            compacted=self._rarely(False, True, odds=0.07),
            append_time=self._rarely(False, True, odds=0.07),
        )
        if not case.valid:
            case = replace(case, start=case.end, end=case.start, overrides=())
        return case if case.valid else replace(case, start=None)

    def _part(self) -> Part:
        written = [self._records() for _ in range(self._chance.randint(1, 4))]
        if self._chance.random() < 0.1:
            written.insert(self._chance.randint(0, len(written)), Records(count=3, end=End.OPEN))
        if self._chance.random() < 0.1:  # more than the planner looks through
            at = self._moment()
            written += [
                Records(count=6, at=at, step=self._moment(), filler=150_000, codec=codec) for codec in CODECS[:2]
            ]
        return Part(tuple(written), deleted=self._rarely(0, 1, 10, 50))

    def _records(self) -> Records:
        chance = self._chance
        batch = chance.choice((500, 500, 7, 1))
        filler = self._rarely(0, 150_000, odds=0.05)
        return Records(
            count=chance.randint(1, 12 if filler or batch == 1 else 80),
            at=self._moment(),
            step=chance.choice(_STEPS),
            scatter=self._rarely(0, 500, _HOUR, 6 * _HOUR),
            clock=self._rarely(Clock.RIGHT, Clock.AHEAD, Clock.SECONDS),
            end=chance.choice(_ENDS),
            codec=chance.choice(CODECS),
            batch=batch,
            filler=filler,
            seed=chance.randrange(1000),
        )

    def _bound(self) -> Bound | None:
        by = self._chance.choice(("time", "time", "time", "ago", "offset", None))
        if by is None:
            return None
        return Bound(by, self._chance.randint(0, 150) if by == "offset" else self._moment())

    def _select(self) -> dict[str, Any]:
        chance = self._chance
        asked = {
            "key": chance.choice(_KEYS),
            "headers": chance.sample(_HEADERS, chance.randint(1, 2)),
            "value": {"cel": chance.choice(sorted(EXPRESSIONS)), "onError": chance.choice(("Exclude", "Include"))},
            "latestPerKey": True,
        }
        return {name: asked[name] for name in chance.sample(sorted(asked), chance.randint(1, 3))}
