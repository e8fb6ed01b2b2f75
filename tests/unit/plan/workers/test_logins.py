"""Names by which a replay's workers log in: each for a while, never again, and always one that works."""

from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.plan.workers.logins import (
    LoginPlan,
    WorkerLogin,
    generation_of,
    live_login_names,
    needs_new_password,
    plan_worker_login,
    worker_user_name,
)

RUN = "sluice-replay-0123456789ab"
NOON = datetime(2026, 11, 24, 12, tzinfo=UTC)
MINUTE = timedelta(minutes=1)


def login(generation: int, since: datetime | None = NOON) -> WorkerLogin:
    return WorkerLogin(worker_user_name(RUN, generation), "secret", since)


def names(*generations: int) -> set[str]:
    return {worker_user_name(RUN, generation) for generation in generations}


@given(st.integers(1, 10**6))
def test_names_are_told_apart_by_their_generation(generation: int) -> None:
    assert generation_of(RUN, worker_user_name(RUN, generation)) == generation


@pytest.mark.parametrize("user", ["", "admin", f"{RUN}x", f"{RUN}-", f"{RUN}-x", f"{RUN}-0", f"{RUN}-1", f"{RUN}-²"])
def test_who_has_another_name_is_none_of_them(user: str) -> None:
    assert generation_of(RUN, user) is None


def test_a_password_is_not_shown() -> None:
    assert "secret" not in repr(login(1))


@pytest.mark.parametrize(
    ("present", "known", "seconds", "expected"),
    [
        # the first
        (None, names(), 0, (1, True, names(), 15)),
        # it is kept for half of its life, then the next is made beside it
        (login(1), names(1), 29, (1, False, names(), 30)),
        (login(1), names(1), 30, (2, True, names(), 45)),
        # which is known at once by an operator that died before it could give it to the workers: made anew
        (login(1), names(1, 2), 31, (3, True, names(2), 46)),
        # the last is left for a while, then taken away
        (login(2), names(1, 2), 14, (2, False, names(), 15)),
        (login(2), names(1, 2), 15, (2, False, names(1), 30)),
        (login(2), names(2), 16, (2, False, names(), 30)),
        # after a long time without an operator, at once
        (login(2), names(1, 2), 500, (3, True, names(1), 515)),
        # the Secret was deleted, or is an earlier release's
        (None, names(1, 2), 0, (3, True, names(1), 15)),
        (login(1, None), names(1), 0, (2, True, names(), 15)),
        # it holds somebody else's password
        (WorkerLogin("boss", "secret", NOON), names(), 0, (1, True, names(), 15)),
        # its password in Kafka was deleted: the same again
        (login(3), names(), 5, (3, False, names(), 30)),
    ],
)
def test_who_is_let_in(
    present: WorkerLogin | None, known: set[str], seconds: int, expected: tuple[int, bool, set[str], int]
) -> None:
    found = plan_worker_login(RUN, present, known, MINUTE, NOON + timedelta(seconds=seconds))
    generation, fresh, stale, due_at = expected
    due_in = NOON + timedelta(seconds=due_at)
    assert found == LoginPlan(worker_user_name(RUN, generation), fresh, tuple(sorted(stale)), due_in)
    assert needs_new_password(RUN, present, MINUTE, NOON + timedelta(seconds=seconds)) is fresh


steps = st.tuples(st.integers(1, 40), st.sampled_from(["none", "password", "secret", "stale"]))


@given(st.lists(steps, max_size=30))
def test_whoever_dies_when_workers_can_always_log_in_and_nobody_by_a_name_past_its_life(
    history: list[tuple[int, str]],
) -> None:
    """Each step: so many seconds later an operator looks, and dies after one of its effects."""
    now, present = NOON, None
    made: dict[str, datetime] = {}
    used: list[str] = []
    for seconds, dies_after in history:
        now += timedelta(seconds=seconds)
        asked = (
            set(made)
            if needs_new_password(RUN, present, MINUTE, now) or present is None
            else set(live_login_names(RUN, present))
        )
        plan = plan_worker_login(RUN, present, asked & set(made), MINUTE, now)
        for user in plan.stale:
            del made[user]
        if dies_after == "stale":
            continue
        if plan.fresh:
            made[plan.user] = now
            if dies_after == "password":
                continue
            assert plan.user not in used, "a name that was used is never used again"
            used.append(plan.user)
            present = WorkerLogin(plan.user, "secret", now)
        assert present is not None
        assert present.user in made
        assert len(made) <= 3
        # An operator that looks when something is due lets nothing live longer than that.
        if plan.due <= now:
            raise AssertionError("it is due at once again")
    if present is not None:
        last = plan_worker_login(RUN, present, set(made), MINUTE, now + MINUTE)
        assert set(made) - set(last.stale) <= {present.user}
