"""Who votes among the controllers: one change at a time, whatever has happened since the last one."""

from collections.abc import Collection, Mapping

import pytest

from sluice.plan.cluster.nodes.controllers import (
    AddVoter,
    LeavingControllers,
    RemoveVoter,
    VoterWait,
    explain_needed_controller,
    next_voter_change,
)
from sluice.plan.kafka_types import QuorumDescription
from tests.unit.plan.cluster.quorums import quorum


def named(*ids: int) -> dict[int, str]:
    return {one: f"node-{one}" for one in ids}


LATE = "node-2 will be added to the quorum's voters as soon as it has caught up"
BEHIND = "Sluice is waiting for a majority of the controllers to catch up before it adds or removes voters"


@pytest.mark.parametrize(
    ("wanted", "leaving", "seen", "step"),
    [
        pytest.param(named(0, 1, 2), (), quorum("0 1 2", "100 101"), None, id="as it should be, with brokers"),
        pytest.param(named(0, 1, 2), (), quorum("0 1 2!"), None, id="one is away and comes back"),
        pytest.param(named(0, 1, 2), (), quorum("0", "1"), VoterWait(LATE), id="the first of two waits for the second"),
        pytest.param(named(0, 1, 2), (), quorum("0", "1 2!"), VoterWait(LATE), id="which has died"),
        pytest.param(named(0, 1, 2), (), quorum("0", "1 2"), AddVoter(1, "disk-1"), id="both are there"),
        pytest.param(named(0, 1, 2), (), quorum("0 1", "2"), AddVoter(2, "disk-2"), id="then the second"),
        pytest.param(named(0, 1, 2), (), quorum("0 1"), VoterWait(LATE), id="the second died between the votes"),
        pytest.param(
            named(0, 1, 2, 3, 4), (), quorum("0 1 2", "3"), AddVoter(3, "disk-3"), id="three don't wait for both"
        ),
        pytest.param(
            named(0, 1, 2, 3),
            (),
            quorum("0 1! 2!", "3"),
            VoterWait(BEHIND),
            id="no majority",
        ),
        pytest.param(
            named(0, 1, 2), (), quorum("0 1 2!", "2'"), RemoveVoter(2, "disk-2"), id="a lost disk loses its vote"
        ),
        pytest.param(named(0, 1, 2), (), quorum("0 1", "2'"), AddVoter(2, "new-2"), id="and the new one gets it"),
        pytest.param(named(5, 6, 7), (0, 1, 2), quorum("0 1 2 5 6 7"), None, id="former ones vote while they run"),
        pytest.param(
            named(5, 6, 7), (0, 1), quorum("0 1 2! 5 6 7"), RemoveVoter(2, "disk-2"), id="and not once stopped"
        ),
        pytest.param(
            named(5, 6, 7), (0, 1), quorum("0 1 2! 5 6", "7"), AddVoter(7, "disk-7"), id="new ones come first"
        ),
        pytest.param(named(0, 1, 2), (), quorum("0 1 2", leader=-1), None, id="an election, and nothing to do"),
        pytest.param(
            named(0, 1, 2),
            (),
            quorum("0 1", "2", leader=-1),
            VoterWait(BEHIND),
            id="an election",
        ),
    ],
)
def test_the_next_change_of_the_voters(
    wanted: Mapping[int, str], leaving: Collection[int], seen: QuorumDescription, step: object
) -> None:
    assert next_voter_change(wanted, leaving, seen) == step


@pytest.mark.parametrize(
    ("controller", "seen", "why"),
    [
        pytest.param(0, quorum("5 6 7", leader=5), None, id="it has no vote any more"),
        pytest.param(0, quorum("0 1 2 5 6 7"), None, id="the others are enough"),
        pytest.param(
            0, quorum("0 5 6", "7"), "waiting for node-7 to join the quorum's voters first", id="one is still to come"
        ),
        pytest.param(
            0,
            quorum("0 5 6 7!"),
            "without it, only 2 of 4 controllers would be caught up, and 3 are needed",
            id="another one is away",
        ),
        pytest.param(0, quorum("0! 5 6 7", leader=5), None, id="it is away itself"),
    ],
)
def test_an_old_controller_stops_when_the_others_go_on_without_it(
    controller: int, seen: QuorumDescription, why: str | None
) -> None:
    assert explain_needed_controller(controller, named(5, 6, 7), seen) == why


@pytest.mark.parametrize(
    ("before", "after"),
    [
        pytest.param({0}, {0, 1, 2}, id="one becomes three"),
        pytest.param({0, 1, 2}, {0, 1, 2, 3, 4}, id="three become five"),
        pytest.param({0, 1, 2}, {5, 6, 7}, id="three others"),
        pytest.param({0}, {5, 6, 7}, id="from one to three others"),
        pytest.param({0, 1, 2, 3, 4}, {0, 1, 2}, id="five become three"),
    ],
)
def test_each_way_leads_to_the_wanted_voters_and_never_loses_the_majority(before: set[int], after: set[int]) -> None:
    """The operator keeps nothing in mind: each step is decided by what is there, so that it may die after any."""
    voters, running = set(before), before | after
    for _ in range(30):
        silent = voters - running
        said = " ".join(f"{one}{'!' if one in silent else ''}" for one in sorted(voters))
        seen = quorum(said, " ".join(str(one) for one in sorted(running - voters)), leader=min(voters & running))
        assert len(seen.caught_up) >= seen.majority
        match next_voter_change(named(*after), running - after, seen):
            case AddVoter(controller=one):
                assert one in running
                voters.add(one)
            case RemoveVoter(controller=one):
                assert one not in running
                voters.remove(one)
            case None:
                free = [
                    one
                    for one in sorted(running - after)
                    if explain_needed_controller(one, named(*after), seen) is None
                ]
                if not free:
                    break
                running.remove(free[0])
            case VoterWait(why=why):
                pytest.fail(why)
    assert (voters, running) == (after, after)


def departure(told: Mapping[int, bool], seen: QuorumDescription | None, **said: bool) -> LeavingControllers:
    usual = {"settled": True, "draining": False, "forgets": True}
    return LeavingControllers(stop_requested=told, wanted=named(5, 6, 7), quorum=seen, **{**usual, **said})


@pytest.mark.parametrize(
    ("found", "why"),
    [
        pytest.param(departure({0: False}, quorum("0 5 6 7")), None, id="nothing is against it"),
        pytest.param(departure({0: False}, None), "formed their initial quorum", id="the first voters aren't complete"),
        pytest.param(departure({0: False}, quorum("0 5 6", "7")), "waiting for node-7", id="the others don't all vote"),
        pytest.param(
            departure({0: False}, quorum("0 5 6 7"), settled=False),
            "the new list of controllers",
            id="others would lose it",
        ),
        pytest.param(departure({0: False}, quorum("0 5 6 7"), draining=True), "replicas", id="and so would brokers"),
        pytest.param(departure({0: False}, quorum("0 5 6 7"), forgets=False), "upgrade Kafka", id="Kafka 4.3"),
        pytest.param(departure({0: True}, quorum("0! 5 6 7", leader=5)), "removed first", id="stopped, and votes"),
        pytest.param(
            departure({0: True, 1: False}, quorum("1 5 6 7", leader=5)), "removed first", id="another one runs"
        ),
        pytest.param(departure({0: True}, quorum("5 6 7", leader=5)), None, id="stopped, and votes no more"),
        pytest.param(departure({1: False}, quorum("1 5 6 7"), forgets=False), None, id="it is a broker"),
    ],
)
def test_an_old_controller_goes_when_nobody_relies_on_it(found: LeavingControllers, why: str | None) -> None:
    kept = found.why_kept(0)
    assert kept is None if why is None else why in (kept or "")
