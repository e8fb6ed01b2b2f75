"""The SCRAM users of workers: creates, renews and deletes their passwords and quotas.

ACLs are created after the password, and deleted before it. So Kafka's list of SCRAM users names everybody who may have
ACLs.
"""

import logging
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.api.body import metadata_of
from sluice.engine.runtime.conditions import format_time
from sluice.engine.user.secret import new_password
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import NO_ACLS, KafkaRefusedError
from sluice.manifests.metadata import decode_secret
from sluice.manifests.workers import CREDENTIALS_SINCE
from sluice.plan.times import parse_zoned_time
from sluice.plan.user.acl_and_quota_changes import principal
from sluice.plan.warnings.warning_codes import ReplayWarning
from sluice.plan.workers import access_warnings
from sluice.plan.workers.logins import (
    WorkerLogin,
    generation_of,
    live_login_names,
    needs_new_password,
    plan_worker_login,
    worker_user_name,
)

logger = logging.getLogger(__name__)

_QUOTA: Final = "producer_byte_rate"


@dataclass(frozen=True, kw_only=True)
class GrantedLogin:
    """The workers' current SCRAM login. ``fresh``: it is new. ``lost``: it was deleted in Kafka, and is restored."""

    user: str
    password: str = field(repr=False)
    since: str
    due: datetime
    fresh: bool = False
    lost: bool = False


def login_of(secret: Mapping[str, Any] | None) -> WorkerLogin | None:
    """The SCRAM login in the workers' Secret; None if it has none."""
    files = decode_secret(secret)
    if not files.get("username") or not files.get("password"):
        return None
    text = metadata_of(secret or {}).get("annotations", {}).get(CREDENTIALS_SINCE) or ""
    # A time without a zone was written by somebody else.
    return WorkerLogin(files["username"], files["password"], parse_zoned_time(text))


async def ensure_worker_login(
    admin: KafkaAdmin, run: str, mechanism: str, present: WorkerLogin | None, lifetime: timedelta, now: datetime
) -> GrantedLogin:
    """Create, renew or restore the workers' SCRAM password, and revoke their expired logins.

    Raises:
        KafkaRefusedError: Sluice may not manage passwords in this cluster.
    """
    if present is None or needs_new_password(run, present, lifetime, now):
        known = await admin.describe_scram_of(run)
    else:
        known = await admin.describe_scram(live_login_names(run, present))
    plan = plan_worker_login(run, present, known, lifetime, now)
    await revoke_logins(admin, plan.stale, known)
    if plan.fresh or present is None:
        password = new_password()
        await admin.upsert_scram(plan.user, password, mechanism)
        logger.info("%s: created a password for %s", run, plan.user)
        return GrantedLogin(user=plan.user, password=password, since=format_time(now), due=plan.due, fresh=True)
    lost = mechanism not in known.get(plan.user, frozenset())
    if lost:
        await admin.upsert_scram(plan.user, present.password, mechanism)
    return GrantedLogin(
        user=plan.user, password=present.password, since=format_time(present.since or now), due=plan.due, lost=lost
    )


async def revoke_all_logins(admin: KafkaAdmin, run: str, present: WorkerLogin | None) -> None:
    """Revoke the ACLs and passwords of all logins of ``run``, including those left by an operator that crashed."""
    known = await admin.describe_scram_of(run)
    generation = (generation_of(run, present.user) if present else None) or 1
    # A login whose password somebody has deleted may still have ACLs.
    perhaps = [worker_user_name(run, number) for number in (1, generation - 1, generation, generation + 1)]
    ours = [user for user in known if generation_of(run, user) is not None]
    await revoke_logins(admin, dict.fromkeys([*perhaps, *ours]), known)


async def revoke_logins(admin: KafkaAdmin, users: Iterable[str], known: Mapping[str, frozenset[str]]) -> None:
    """Delete the ACLs of ``users``, which stops open connections too, then their quotas and SCRAM passwords."""
    named = list(users)
    if not named:
        return
    try:
        await admin.delete_acls_of(*map(principal, named))
    except KafkaRefusedError as error:
        # A Kafka cluster without an authorizer rejects requests about ACLs, but may still have passwords to delete.
        if error.code not in NO_ACLS:
            raise
    await remove_worker_quotas(admin, named)
    for user in named:
        if mechanisms := known.get(user):
            await admin.delete_scram(user, sorted(mechanisms))
            logger.info("deleted the password of %s", user)


async def remove_worker_quotas(admin: KafkaAdmin, users: Collection[str]) -> None:
    """Remove the producer quotas of ``users``. A refusal is only logged, so that it can't block a revocation."""
    try:
        for user, quotas in (await admin.describe_user_quotas(list(users))).items():
            if _QUOTA in quotas:
                await admin.alter_user_quotas(user, {_QUOTA: None})
    except KafkaRefusedError as error:
        logger.info("can't delete quotas of %s: %s", ", ".join(users), error.message)


async def set_worker_quota(admin: KafkaAdmin, user: str, wanted: float | None) -> ReplayWarning | None:
    """Set the ``producer_byte_rate`` of ``user``, or remove it for None; return a warning if it can't be set."""
    try:
        present = (await admin.describe_user_quotas([user])).get(user, {}).get(_QUOTA)
        if present != wanted:
            await admin.alter_user_quotas(user, {_QUOTA: wanted})
    except KafkaRefusedError as error:
        if wanted is None:  # without the permission, Sluice can't have set a quota either
            return None
        return access_warnings.warn_of_missing_quota(error.message)
    return None
