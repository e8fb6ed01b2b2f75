"""Restarts the workloads in a User's ``restartOnRotation``, one at a time."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime
from typing import Final

from sluice.api.base import ConditionType
from sluice.api.objects import User
from sluice.api.reasons import Reason
from sluice.api.restarts import NOT_RESTARTED_ANNOTATION, Restart
from sluice.api.user import AuthenticationType, UserStatus
from sluice.engine.runtime import conditions
from sluice.engine.runtime.finalizers import read_fresh
from sluice.engine.runtime.reconciler import Context
from sluice.engine.user.secret import UserSecret, read_user_secret
from sluice.engine.user.step_values import UserWork
from sluice.kube.errors import ForbiddenError, InvalidError, NotFoundError
from sluice.kube.pki import certificates_in
from sluice.plan.maintenance_windows import ALWAYS, maintenance_permission
from sluice.plan.user import client_restarts
from sluice.plan.user.client_restarts import SecretContents, Workload, parse_workload, restart_patch
from sluice.plan.user.external_rotation import rotates_by_principals
from sluice.plan.user.renames import original_name

_APPS: Final = "apps/v1"
_EVENT: Final = "ClientRestarted"


async def record_clients(work: UserWork) -> None:
    """Step: record in the status which credentials each workload has, before Sluice changes them."""
    context = work.context
    user = work.user
    secret = work.secret
    cluster = work.scan.cluster
    if not user.spec.restart_on_rotation:
        return
    known = client_restarts.restarts_by_workload(user.status.restarts)
    records = []
    contents = _describe_secret(secret) if secret.body else None
    password_ends = _password_ends(
        user, secret, logins=rotates_by_principals(user, cluster, work.observed) or bool(cluster.status.logins)
    )
    for name in user.spec.restart_on_rotation:
        workload = await _read_workload(context, user, name) if contents is None and name not in known else None
        running = workload is not None and workload.running
        records.append(
            client_restarts.restart_before_change(
                name, known.get(name), contents, running=running, ending=password_ends
            )
        )
    if records != user.status.restarts:
        await _write_records(context, user, records)
    work.resources = [replace(user, status=user.status.model_copy(update={"restarts": records}))]


async def restart_clients(work: UserWork) -> None:
    """Step: track the rollouts of the ``restartOnRotation`` workloads, and restart the next one that is due.

    Each workload has a record in ``status.restarts``. The updated records and their condition are put into
    ``work.status``, and the time of the next check into ``work.check_times``.
    """
    context = work.context
    user = work.user
    status = work.status
    if not user.spec.restart_on_rotation:
        return
    now = context.clock().replace(microsecond=0)
    secret = await read_user_secret(context, user)
    contents = _describe_credentials(user, status, secret)
    window = maintenance_permission(user.spec.restart_windows, None, None, now) if user.spec.restart_windows else ALWAYS

    stored_records = user.status.restarts
    workloads = await asyncio.gather(*(_read_workload(context, user, record.workload) for record in stored_records))
    records = [
        client_restarts.update_restart(record, workload, contents, now)
        for record, workload in zip(stored_records, workloads, strict=True)
    ]

    # The replacement of a CA sets a deadline, which can make a restart too urgent to wait for its window.
    keys = context.clusters.resolve(user.spec.cluster_ref, user.namespace).status.keys
    deadline = client_restarts.trust_deadline(keys, by_certificate="user.crt" in secret.data) if keys else None
    records = [client_restarts.mark_if_urgent(record, deadline, window) for record in records]

    while (due := client_restarts.next_restart(records, contents, window)) is not None:
        await read_fresh(context, user)
        stored = client_restarts.restarts_by_workload(stored_records)[due.workload]
        # The mark is the pod template's annotation that causes the restart. It is stored first, so that it is the same
        # after an interruption.
        if client_restarts.restart_mark(due) != client_restarts.restart_mark(stored):
            await _write_records(context, user, records)
        records[records.index(due)] = await _restart(context, user, due, contents, now)

    records = client_restarts.with_wait_reasons(records, contents, window)
    _report_restarts(work, status, records, now)
    work.check_times.append(client_restarts.next_restart_check(records, window, now))


def _describe_credentials(user: User, new_status: UserStatus, secret: UserSecret) -> SecretContents:
    """The Secret's contents, with the previous logins and the workloads that a new revocation may not restart."""
    is_new_revocation = new_status.revoke != user.status.revoke
    # Admission lists the workloads that the author of a revocation isn't allowed to restart.
    withheld = user.annotations.get(NOT_RESTARTED_ANNOTATION, "") if is_new_revocation else ""
    previous_logins = new_status.former_logins if new_status.login else None
    return replace(_describe_secret(secret), previous=previous_logins, withheld=withheld.split(","))


def _report_restarts(work: UserWork, status: UserStatus, records: Sequence[Restart], now: datetime) -> None:
    """Put the records and their condition into the User's status, and warn of a new problem."""
    user = work.user
    reason, message = client_restarts.summarize_restarts(records)
    condition = conditions.make_condition(ConditionType.CLIENTS_RESTARTED, reason is Reason.UP_TO_DATE, reason, message)
    is_problem = reason in client_restarts.TROUBLE
    if is_problem and all(earlier.reason != reason.value for earlier in user.status.conditions):
        work.context.events.publish(user, "Warning", reason, message)
    settled = conditions.stamp_conditions(user, now, [condition])
    work.status = status.model_copy(update={"restarts": records, "conditions": settled})
    work.notes.insert(0, message if is_problem else "")


async def _restart(context: Context, user: User, due: Restart, contents: SecretContents, now: datetime) -> Restart:
    kind, _, name = due.workload.partition("/")
    try:
        body = await context.kube.patch(
            _APPS, kind, user.namespace, name, restart_patch(original_name(user), client_restarts.restart_mark(due))
        )
    except NotFoundError:
        return client_restarts.mark_restart_begun(due, None, contents, now)
    except (ForbiddenError, InvalidError) as error:
        return client_restarts.mark_restart_refused(due, str(error)[:500])
    why = "the credentials or trusted CAs in the User's Secret have changed"
    context.events.publish(user, "Normal", _EVENT, f"Sluice is restarting {due.workload}, because {why}")
    return client_restarts.mark_restart_begun(due, parse_workload(body, original_name(user)), contents, now)


async def _read_workload(context: Context, user: User, workload: str) -> Workload | None:
    kind, _, name = workload.partition("/")
    body = await context.kube.get(_APPS, kind, user.namespace, name)
    return None if body is None else parse_workload(body, original_name(user))


async def _write_records(context: Context, user: User, records: Sequence[Restart]) -> None:
    await conditions.write_fields(context, user, {"restarts": [record.manifest() for record in records]})


def _describe_secret(secret: UserSecret) -> SecretContents:
    data = secret.data
    certificates = [*certificates_in(data.get("ca.crt", "")), *certificates_in(data.get("user.crt", ""))]
    return SecretContents(client_restarts.public_digest(data.get("username"), certificates), data.get("username"))


def _password_ends(user: User, secret: UserSecret, *, logins: bool) -> bool:
    """Whether Kafka is about to refuse the password that clients have. With logins, a rotation doesn't do that.

    ``logins`` means that the cluster gives the User a new login for new credentials, while the previous login remains
    valid. The cases are: the User provides a different password, the Secret has no password, the User has changed to
    another kind of authentication, and somebody has edited the Secret's password.
    """
    data = secret.data
    by_password = user.spec.authentication is AuthenticationType.SCRAM_SHA_512
    if secret.is_outdated:
        return "user.crt" not in data
    if not data.get("password"):
        return by_password and not logins and "user.crt" not in data
    if not by_password:
        return not logins
    return secret.applied is not None and not secret.password_is_applied
