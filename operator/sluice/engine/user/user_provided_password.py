"""Reads a password from the user's own Secret, and remembers revoked passwords. Nothing here writes a Secret.

Sluice watches only its own Secrets, so it reconciles such a User every `REREAD_SECONDS`.
"""

import base64
import logging
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Final

from sluice.api.base import SecretKeyReference
from sluice.api.body import labels_of
from sluice.api.objects import User
from sluice.api.reasons import Reason
from sluice.engine.runtime.conditions import write_fields
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.finalizers import read_fresh
from sluice.engine.runtime.reconciler import Context
from sluice.engine.user.acls_and_quotas import allowed_acls, apply_acl_changes
from sluice.engine.user.secret import (
    OwnPassword,
    find_own_secret,
    list_earlier_fingerprints,
    secret_name,
    take_fingerprint,
)
from sluice.engine.user.step_values import UserWork
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.manifests import labels
from sluice.manifests.client_config import PASSWORD_RECORD, user_of
from sluice.manifests.metadata import decode_secret
from sluice.plan.kafka_types import AclBinding
from sluice.plan.read_only import is_read_only
from sluice.plan.user import user_provided_password
from sluice.plan.user.acl_and_quota_changes import (
    ObservedUser,
    acl_changes,
    leave_out_new_permissions,
    principal,
    user_name,
)
from sluice.plan.user.external_rotation import acls_for, allowing_acls, principals_of
from sluice.plan.user.user_provided_password import MOST_IN_STATUS, REVOKED_PASSWORDS, RevokedPassword

logger = logging.getLogger(__name__)

REREAD_SECONDS: Final = 30.0


async def read_own_password(work: UserWork) -> None:
    """Step: read the password of ``spec.passwordSecretRef`` into ``work.secret``. If that fails, only remove ACLs.

    Raises:
        WaitingError: the password isn't there.
        UserError: the password was revoked, or can't be used.
    """
    source = work.user.spec.password_secret_ref
    if source is None:
        return
    try:
        work.secret = replace(work.secret, own_password=await _accept_password(work, source))
    except UserError, WaitingError:
        if work.ours and not is_read_only(work.scan.cluster):
            await _take_unlisted_acls(work)
        raise


async def _take_unlisted_acls(work: UserWork) -> None:
    """Remove ACLs while the User waits for its password. The previous password gets no new permission."""
    user = work.user
    wanted = allowed_acls(work.scan.cluster, work.user)
    for login, state in principals_of(user, work.observed).items():
        if not allowing_acls(state):
            continue  # the principal may have ended, and then gets no Deny rule either
        present = set(state.acls or ())
        changes = acl_changes(leave_out_new_permissions(acls_for(wanted, login), present), present)
        if changes.create or changes.delete:
            await read_fresh(work.context, user)
            await apply_acl_changes(work.scan.admin, changes)
            logger.info("%s: removed access of %s that the spec no longer grants", user.key, principal(login))


async def _accept_password(work: UserWork, source: SecretKeyReference) -> OwnPassword:
    """Read the password that the User provides in ``source``, and raise `UserError` if it was revoked before.

    Revoked passwords are known only by their salted fingerprints, so the password is hashed once with each salt.
    """
    context = work.context
    admin = work.scan.admin
    user = work.user
    observed = work.observed
    if not work.secret.data.get("password") and (why := user_provided_password.explain_other_mechanism(user, observed)):
        raise UserError(Reason.CONFLICT, why, REREAD_SECONDS)
    password = await _read_password(context, user, source)
    revoked = user_provided_password.list_revoked(user, await _read_records(admin, user, observed))
    fingerprints = [record.fingerprint for record in revoked]
    for salt in user_provided_password.list_salts(fingerprints):
        if await take_fingerprint(password, [salt]) in fingerprints:
            raise UserError(Reason.PASSWORD_REVOKED, user_provided_password.describe_revoked(user), REREAD_SECONDS)
    begun = user.status.next_login
    if begun is not None:  # the revocation may have failed to write its records
        await _write_records(context, admin, user, observed, [old for old in revoked if old.successor == begun.name])
    return OwnPassword(password, {record.successor for record in revoked})


async def record_revoked_passwords(
    context: Context, admin: KafkaAdmin, user: User, observed: ObservedUser, successor: str, *, again: bool = False
) -> None:
    """Store fingerprints of the passwords that a revocation ends, so that the User can't bring them again.

    This is done once for each ``successor`` login, since a password that comes later is the new one. Every User gets
    them in its status; a User that has brought a password also in Kafka, which outlasts a restore or deletion.
    ``again``: a new request reuses the successor of an earlier one.
    """
    names = dict.fromkeys(filter(None, [secret_name(user), user.status.secret_name]))
    contents = [decode_secret(await find_own_secret(context, user, name)) for name in names]
    known = user_provided_password.list_revoked(user)

    records = [record for record in known if record.successor == successor]
    if again or not records:
        fingerprints = await _take_fingerprints(context, user, contents, known)
        if not fingerprints:
            return
        records = [RevokedPassword(successor, fingerprint) for fingerprint in fingerprints]
        texts = list(dict.fromkeys(str(record) for record in [*known, *records]))
        await write_fields(context, user, {"revokedPasswords": texts[-MOST_IN_STATUS:]})
    if user.spec.password_secret_ref is not None or any(PASSWORD_RECORD in data for data in contents):
        await _write_records(context, admin, user, observed, records)


async def _take_fingerprints(
    context: Context, user: User, secrets: Sequence[Mapping[str, str]], known: Sequence[RevokedPassword]
) -> list[str]:
    """The fingerprints of the present and earlier passwords in the User's Secrets, and of the one that it brings."""
    passwords = [data["password"] for data in secrets if data.get("password")]
    source = user.spec.password_secret_ref
    if source is not None:
        with suppress(UserError, WaitingError):  # Kafka never got this password, and the User's condition says why
            passwords.append(await _read_password(context, user, source))

    fingerprints = [fingerprint for data in secrets for fingerprint in list_earlier_fingerprints(data)]
    for password in passwords:
        like = [*fingerprints, *(record.fingerprint for record in known)]
        fingerprints.append(await take_fingerprint(password, like))
    return list(dict.fromkeys(fingerprints))


async def _write_records(
    context: Context, admin: KafkaAdmin, user: User, observed: ObservedUser, records: Collection[RevokedPassword]
) -> None:
    missing = {record.build_acl(user_name(user)) for record in records} - await _read_records(admin, user, observed)
    if not missing:
        return
    try:
        await admin.create_acls(sorted(missing))
    except KafkaError as error:
        if not error.may_last:
            raise
        message = (
            "the revoked passwords are recorded only in this User's status and not in Kafka, so they may become "
            f"valid again if the User is deleted or restored from a backup: {error.message}"
        )
        context.events.publish(user, "Warning", Reason.PASSWORD_REVOKED, message)


async def _read_records(admin: KafkaAdmin, user: User, observed: ObservedUser) -> set[AclBinding]:
    if observed.acls is None:
        return set()
    return await admin.describe_acls(f"{REVOKED_PASSWORDS}{user_name(user)}")


async def _read_password(context: Context, user: User, source: SecretKeyReference) -> str:
    if source.name == secret_name(user):
        raise UserError(
            Reason.INVALID_SPEC,
            f"spec.passwordSecretRef refers to Secret {source.name}, which Sluice writes for this User: set another "
            "spec.secretName",
        )
    body = await context.kube.get("v1", "Secret", user.namespace, source.name)
    if body is None:
        raise _wait_for_password(user, f"Secret {source.name} doesn't exist in this namespace: create it")
    if user_of(body) or labels_of(body).get(labels.MANAGED_BY) == "sluice":
        message = (
            f"spec.passwordSecretRef refers to Secret {source.name}, which Sluice writes: use a Secret of your own"
        )
        raise UserError(Reason.INVALID_SPEC, message, REREAD_SECONDS)
    if source.key not in (data := body.get("data") or {}):
        raise _wait_for_password(user, f"Secret {source.name} has no key {source.key}: add it, or specify another key")
    value = base64.b64decode(data[source.key] or "")
    flaw = user_provided_password.find_password_flaw(value)
    if flaw is not None:
        raise _wait_for_password(user, f"{user_provided_password.describe_source(user)} {flaw}")
    return value.decode()


def _wait_for_password(user: User, why: str) -> WaitingError:
    stays = (
        ". Until then, Sluice applies only changes that reduce this User's access, and all other changes wait"
        if user.status.user_name
        else ""
    )
    return WaitingError(
        Reason.PASSWORD_MISSING,
        f"Sluice can't read a password from spec.passwordSecretRef. {why[0].upper()}{why[1:]}{stays}",
        REREAD_SECONDS,
    )
