"""Rotation of the workers' SCRAM logins.

Kafka never expires a password, so Sluice does: each user name is used for a part of the credentials' lifetime, and
never again. The next login is created before the last is revoked, so that workers have time to switch. Decisions use
only the name and age of the login in the workers' Secret, and the names that Kafka knows.
"""

import hashlib
import re
from collections.abc import Collection
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Final

_RENEWED_AT: Final = 1 / 2
"""Share of the lifetime after which the next login is created."""
_REVOKED_AT: Final = 1 / 4
"""Share of the lifetime, from the creation of the next login, after which the previous one is revoked."""


@dataclass(frozen=True)
class WatchedGroup:
    """The group whose lag workers wait for, and the topics in which it counts."""

    group: str
    topics: tuple[str, ...]


@dataclass(frozen=True)
class WorkerLogin:
    """The login in the workers' Secret. ``since`` is its creation time, None if that isn't known."""

    user: str
    password: str = field(repr=False)
    since: datetime | None = None


@dataclass(frozen=True)
class LoginPlan:
    """The workers' login from now on (``fresh``: a new password), the logins to revoke, and the next step's time."""

    user: str
    fresh: bool
    stale: tuple[str, ...]
    due: datetime


def run_prefix(noun: str) -> str:
    """Prefix of the run names of one kind, whose objects are called ``noun``. No two kinds share a name in Kafka."""
    return f"sluice-{noun}-"


def make_run_name(noun: str, key: str) -> str:
    """The run name for the work that ``key`` stands for: first user name, group, and prefix of transactional ids."""
    return run_prefix(noun) + hashlib.sha256(key.encode()).hexdigest()[:12]


def find_run_name(noun: str, user: str) -> str | None:
    """The run name of the workers that log in as ``user``; None if it isn't a user of that kind's workers."""
    match = re.fullmatch(rf"({run_prefix(noun)}[0-9a-f]{{12}})(-[0-9]+)?", user)
    return match[1] if match else None


def worker_user_name(run: str, generation: int) -> str:
    """The workers' SCRAM user name in a generation of their password: ``run``, then ``run-2``, ``run-3`` and so on."""
    return run if generation <= 1 else f"{run}-{generation}"


def generation_of(run: str, user: str) -> int | None:
    """The generation of a user name of ``run``; None if the name belongs to another run."""
    if user == run:
        return 1
    number = user.removeprefix(f"{run}-")
    return int(number) if number != user and number.isascii() and number.isdigit() and int(number) > 1 else None


def needs_new_password(run: str, present: WorkerLogin | None, lifetime: timedelta, now: datetime) -> bool:
    """Whether the workers need a new password: they have none of their own, or it is past half its lifetime."""
    if present is None or generation_of(run, present.user) is None or present.since is None:
        return True
    return now >= present.since + lifetime * _RENEWED_AT


def live_login_names(run: str, present: WorkerLogin) -> tuple[str, ...]:
    """The workers' user names that may exist in Kafka between rotations: the present one and its predecessor."""
    generation = generation_of(run, present.user) or 1
    return tuple(worker_user_name(run, number) for number in (generation - 1, generation) if number > 0)


def plan_worker_login(
    run: str, present: WorkerLogin | None, known: Collection[str], lifetime: timedelta, now: datetime
) -> LoginPlan:
    """Plan the rotation of the workers' SCRAM login.

    ``present`` is the login in their Secret. ``known`` are the user names of ``run`` that have a password in Kafka: all
    of them if a rotation is due, else only the `live_login_names`. ``lifetime`` lasts from creation to deletion.

    Each rotation creates a user name with the next generation number. The previous login remains valid for a part of
    the lifetime, so that running workers can switch to the new one.
    """
    users_by_generation = {number: user for user in known if (number := generation_of(run, user)) is not None}
    current_generation = generation_of(run, present.user) if present else None
    overlap = lifetime * _REVOKED_AT

    def list_users_except(generation: int) -> tuple[str, ...]:
        return tuple(user for number, user in sorted(users_by_generation.items()) if number != generation)

    if (
        present is None
        or current_generation is None
        or present.since is None
        or needs_new_password(run, present, lifetime, now)
    ):
        newest_generation = max((*users_by_generation, current_generation or 0))
        new_user = worker_user_name(run, newest_generation + 1)
        # The login that workers use now is kept. If the Secret is missing, that is the newest login.
        stale = list_users_except(current_generation or newest_generation)
        return LoginPlan(new_user, fresh=True, stale=stale, due=now + overlap)

    other_users = list_users_except(current_generation)
    overlap_end = present.since + overlap
    if other_users and now < overlap_end:
        return LoginPlan(present.user, fresh=False, stale=(), due=overlap_end)
    next_rotation = present.since + lifetime * _RENEWED_AT
    return LoginPlan(present.user, fresh=False, stale=other_users, due=next_rotation)
