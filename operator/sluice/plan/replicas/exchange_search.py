"""Finds the cheapest exchange of replicas that shifts traffic or disk usage from one broker to another.

An exchange that evens out one of the two measures must not unbalance the other.

An exchange is one replica that goes to the taker, and the replicas that come back for it. Mostly none has to come
back. Cold replicas do if a hot one would fill the taker's disk too much, and hot ones if a large one would bring too
much traffic. The best exchange has the most gain for each byte that it copies, where each move counts as some
bytes, too.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from operator import itemgetter
from typing import Final, NamedTuple

from sluice.plan.replicas.disk_limit import DiskSizes
from sluice.plan.replicas.replica_candidates import DISK, MOVE_COST, MovablePartition, ReplicaCandidates

MOST_RETURNED: Final = 32
"""Replicas that may come back for one."""
_ROUNDING: Final = 1e-9


class Shift(NamedTuple):
    """The wanted shift between two brokers. Amounts are shares of an even load, less what comes back.

    Attributes:
        axis: `TRAFFIC` or `DISK`, whichever is to be evened out. The other one is the *side effect*.
        ideal: the amount up to which everything that is shifted is a gain.
        credit: the part of a further amount that counts as a gain.
        span: the amount at which the two brokers would merely have swapped places.
        most: the largest amount that is allowed.
        low: the lowest side effect that is allowed; not above 0.
        high: the highest side effect that is allowed; not below 0.
        lean: positive if a side effect is welcome and negative if it isn't, for a choice between equal exchanges.
        least_yield: the gain for each copied weight below which an exchange isn't worth its copying.
    """

    giver: int
    taker: int
    axis: int
    ideal: float
    credit: float
    span: float
    most: float
    low: float
    high: float
    lean: float
    least_yield: float

    def gain(self, amount: float) -> float:
        """The gain of shifting an amount."""
        return min(amount, self.ideal + self.credit * (amount - self.ideal), self.span - amount)

    def is_excessive(self, amount: float, side: float) -> bool:
        """Whether an amount or its side effect is so large that replicas should come back."""
        return side > self.high or amount > self.span - self.ideal


class FoundExchange(NamedTuple):
    """An exchange, with its rank: the yield, whether it spreads a topic, and the gain. Higher is better."""

    rank: tuple[float, bool, float]
    shift: Shift
    given: MovablePartition
    returned: Sequence[MovablePartition]

    @property
    def gain(self) -> float:
        """The gain, as the rank counts it."""
        return self.rank[2]


@dataclass(slots=True)
class _DraftExchange:
    """An exchange to which returned replicas are still being added.

    Attributes:
        amount: the shifted amount, less that of the ``returned`` replicas.
        side: the same for the side effect.
        copied: the weight of all replicas that are copied, in either direction.
        reserved: the bytes that the ``returned`` replicas need on the giver's disk.
    """

    amount: float
    side: float
    copied: float
    reserved: int = 0
    returned: list[MovablePartition] = field(default_factory=list)

    def add_return(self, part: MovablePartition, axis: int, size: int) -> None:
        """Let a replica of ``size`` bytes come back."""
        self.returned.append(part)
        self.amount -= part.amounts[axis]
        self.side -= part.amounts[1 - axis]
        self.copied += part.amounts[DISK]
        self.reserved += size

    def is_hopeless(self, shift: Shift, best: FoundExchange | None) -> bool:
        """Whether even the cheapest further return couldn't beat ``best``, or be worth its copying."""
        excess_weight = self.amount - shift.most if shift.axis == DISK else self.side - shift.high
        least_copied = self.copied + max(0.0, excess_weight)
        least_cost = least_copied + MOVE_COST * (len(self.returned) + 2)
        needed_gain = least_cost * best.rank[0] if best else least_copied * shift.least_yield
        return shift.gain(min(self.amount, shift.span / 2)) <= needed_gain

    def rate_progress(self, shift: Shift, amount: float, side: float) -> float:
        """Rate a return that leaves ``amount`` and ``side``: it should lower what is in excess, and keep the other."""
        if self.side > shift.high:
            return amount - side
        return side - amount


class ExchangeSearch:
    """Finds exchanges among the candidates, within the ``room`` in bytes that is left on the disks."""

    def __init__(
        self, candidates: ReplicaCandidates, disks: DiskSizes, room: Mapping[int, int], disk_unit: float
    ) -> None:
        self._candidates, self._disks, self._room, self._disk_unit = candidates, disks, room, disk_unit

    def find_best(self, shift: Shift, rival: FoundExchange | None = None) -> FoundExchange | None:
        """The best exchange for a shift, or the ``rival`` if there is no better one.

        In an exchange, one replica moves from the giver to the taker, and other replicas may move back. ``shift.axis``
        selects the load to even out, traffic or disk, and ``1 - axis`` is the other load, the side effect. Only a few
        promising replicas are tried: first alone, and then with returned replicas if they shift too much.
        """
        giver, taker, axis, candidates = shift.giver, shift.taker, shift.axis, self._candidates
        choices = candidates.list_purest(giver, taker, axis) + candidates.list_near(giver, taker, axis, shift.ideal)
        choices += candidates.list_near(giver, taker, 1 - axis, shift.high)
        if axis == DISK:
            choices += candidates.list_sample(giver, taker)
        # If the taker's disk is short of room, also try replicas that are about as large as that room.
        if not all(self._fits(part, taker) for part in choices):
            choices += candidates.list_near(giver, taker, DISK, self._room[taker] / self._disk_unit)
        best, excessive = rival, []
        for given in dict.fromkeys(choices):
            if self._fits(given, taker):
                amount = given.amounts[axis]
                side = given.amounts[1 - axis]
                best = self._better(best, shift, given, (), amount, side, given.amounts[DISK])
                if shift.is_excessive(amount, side):
                    excessive.append(given)
        for given in excessive:
            best = self._add_returns(best, shift, given)
        return best

    def _add_returns(self, best: FoundExchange | None, shift: Shift, given: MovablePartition) -> FoundExchange | None:
        """Look for replicas that move back in exchange for ``given``, and return the best exchange so far.

        Each round tries every candidate as the last returned replica, and updates ``best``. Of the candidates that
        still leave too much shifted, the most helpful one is added to the draft, and the next round builds on it.
        ``amount`` is the net shift of the load that is evened out, and ``side`` is the net shift of the other load.
        """
        axis = shift.axis
        draft = _DraftExchange(amount=given.amounts[axis], side=given.amounts[1 - axis], copied=given.amounts[DISK])
        while len(draft.returned) < MOST_RETURNED and not draft.is_hopeless(shift, best):
            insufficient = []
            for part in self._list_returns(shift, draft):
                amount = draft.amount - part.amounts[axis]
                side = draft.side - part.amounts[1 - axis]
                copied = draft.copied + part.amounts[DISK]
                best = self._better(best, shift, given, [*draft.returned, part], amount, side, copied)
                if side >= shift.low and shift.is_excessive(amount, side):
                    insufficient.append((draft.rate_progress(shift, amount, side), part))
            if not insufficient:
                break
            _, chosen = max(insufficient, key=itemgetter(0))
            draft.add_return(chosen, axis, self._disks.size(chosen.name))
        return best

    def _list_returns(self, shift: Shift, draft: _DraftExchange) -> list[MovablePartition]:
        """The taker's replicas that are worth trying as the next one to come back, and that fit on the giver's disk."""
        giver, taker = shift.giver, shift.taker
        side_axis = 1 - shift.axis
        choices = self._candidates.list_purest(taker, giver, side_axis, draft.returned)
        choices += self._candidates.list_near(taker, giver, side_axis, draft.side - shift.high, draft.returned)
        spare = shift.span - shift.ideal
        if draft.amount > spare:
            choices += self._candidates.list_near(taker, giver, shift.axis, draft.amount - spare, draft.returned)
        return [part for part in dict.fromkeys(choices) if self._fits(part, giver, draft.reserved)]

    def _better(
        self,
        best: FoundExchange | None,
        shift: Shift,
        given: MovablePartition,
        returned: Sequence[MovablePartition],
        amount: float,
        side: float,
        copied: float,
    ) -> FoundExchange | None:
        """The exchange of ``given`` for ``returned`` if it is allowed and ranks above ``best``; otherwise ``best``.

        The exchange shifts ``amount`` of the load that is evened out and ``side`` of the other load, and copies the
        weight ``copied``. Exchanges are ranked by their yield, which is the gain divided by the cost of the moves.
        """
        if amount > shift.most or not shift.low - _ROUNDING <= side <= shift.high + _ROUNDING:
            return best
        gain = shift.gain(amount)
        # The yield is rounded, so that the other parts of the rank decide between nearly equal exchanges.
        yield_ = round(gain / (copied + MOVE_COST * (1 + len(returned))), 2)
        if gain < copied * shift.least_yield or (best is not None and yield_ < best.rank[0]):
            return best
        rank = yield_, self._candidates.spreads_topic(given, shift.giver, shift.taker), gain + shift.lean * side
        return FoundExchange(rank, shift, given, returned) if best is None or rank > best.rank else best

    def _fits(self, part: MovablePartition, broker: int, reserved: int = 0) -> bool:
        size = self._disks.size(part.name)
        return size == 0 or broker not in self._room or size + reserved <= self._room[broker]
