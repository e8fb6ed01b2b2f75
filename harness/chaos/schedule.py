"""The schedule of faults, which is generated from a seed so that a run can be repeated."""

import random
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

ROLL: Final = "configuration rolled"
"""Every node is restarted, one after the other: the other faults of its round come meanwhile."""
LAST: Final = ("API server gone", "API server hangs")
"""Nothing can be done by way of the API server after them."""
SHORTEST: Final = 2.0
LONGEST: Final = 14.0
"""Seconds. A broker's session ends after nine."""


@dataclass(frozen=True)
class Planned:
    """One fault. ``victim`` chooses among the pods by the remainder; ``begins`` is counted from the round's start."""

    kind: str
    victim: int
    begins: float
    seconds: float


Round = tuple[Planned, ...]
"""Faults that overlap."""


@dataclass(frozen=True)
class Density:
    """How much comes at once. ``sizes``: how often a round has so many faults, and whether they come during a roll.

    ``calm_every``: of so many rounds in a row, the cluster may become whole after two.
    """

    sizes: Mapping[tuple[int, bool], int]
    calm_every: int


SPARSE: Final = Density({(1, False): 10, (2, False): 3, (3, False): 1, (3, True): 2}, calm_every=4)
"""Most faults come alone, so that it's seen what each of them does."""
DENSE: Final = Density(
    {(1, False): 2, (2, False): 3, (3, False): 4, (4, False): 4, (5, False): 3, (4, True): 2}, calm_every=8
)
"""Most come upon others: three times as many an hour."""


def rounds(seed: int, kinds: Sequence[str], density: Density = SPARSE) -> Iterator[Round]:
    """Rounds without end; some during a roll if ``kinds`` has it.

    Every kind comes as often as any other, so that short runs see most of them.
    """
    chance = random.Random(seed)  # noqa: S311 - to be repeated, not to be secret
    single = [kind for kind in kinds if kind != ROLL]
    possible = {size: weight for size, weight in density.sizes.items() if not size[1] or ROLL in kinds}
    bag: list[str] = []
    while True:
        size, rolls = chance.choices([*possible], [*possible.values()])[0]
        if len(bag) < size:
            bag += chance.sample(single, len(single))
        drawn: list[str] = []
        for kind in list(bag):
            if len(drawn) < size and not _clashes(kind, drawn):
                drawn.append(kind)
                bag.remove(kind)
        yield _round(chance, drawn, rolls)


def is_calm(number: int, density: Density = SPARSE) -> bool:
    """Whether the cluster may become whole after the round of this number: after two in a row, and not after the next
    ones, which come upon it while it recovers."""
    return number % density.calm_every < 2


def _clashes(kind: str, others: Sequence[str]) -> bool:
    return kind in others or (kind in LAST and any(other in LAST for other in others))


def _round(chance: random.Random, kinds: Sequence[str], rolls: bool) -> Round:
    planned = []
    begins = 0.0
    if rolls:
        planned.append(Planned(ROLL, 0, 0.0, 0.0))
        begins = chance.uniform(3, 10)
    for kind in sorted(kinds, key=lambda kind: kind in LAST):
        planned.append(Planned(kind, chance.randrange(1000), begins, chance.uniform(SHORTEST, LONGEST)))
        begins += chance.uniform(8, 20) if rolls else chance.uniform(0, 6)
    return tuple(planned)


def shown(round_: Round) -> str:
    """A round in a line."""
    return ", ".join(f"{one.kind} (+{one.begins:.0f} s)" if one.begins else one.kind for one in round_)
