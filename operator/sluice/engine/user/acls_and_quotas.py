"""ACLs of principals in Kafka: observing, granting and revoking them."""

import asyncio
import logging
from collections.abc import Awaitable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime

from sluice.api.capabilities import Capability
from sluice.api.objects import Cluster, Key, User
from sluice.api.reasons import Reason
from sluice.engine.runtime.kafka_clients import kafka_id
from sluice.engine.user.secret import new_password
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import NO_ACLS, KafkaRefusedError
from sluice.kafka.feature_support import require_support
from sluice.plan.backpressure.user_quota import PRODUCER_RATE, quota_principals
from sluice.plan.kafka_types import AclBinding
from sluice.plan.standby.started import is_standby
from sluice.plan.tenant.prefixes import Tenancy, narrow_acls
from sluice.plan.user import acl_and_quota_changes, external_rotation
from sluice.plan.user.acl_and_quota_changes import (
    AclChanges,
    ObservedUser,
    acl_changes,
    has_no_credentials,
    principal,
    user_name,
)
from sluice.plan.user.listener_marks import ListenerMark, marks_in, marks_principal
from sluice.plan.user.login_names import (
    ID_BYTES,
    LastRevocation,
    last_revocation_acl,
    login_acl,
    login_name,
    login_stem,
    logins_in,
    logins_principal,
    old_certificate_acl,
    old_certificate_principal,
    revocation_acl,
    revocations_in,
    revocations_principal,
)
from sluice.plan.user.old_login_removal import find_previous_login, login_expiry
from sluice.plan.user.open_listeners import list_markable_listeners
from sluice.plan.user.scram import PLACEHOLDER_ITERATIONS, SCRAM, has_own_mark, scram_mechanisms
from sluice.plan.user.tokens import cutoff_acl, subject_owner_acl, subjects_in, subjects_principal

logger = logging.getLogger(__name__)


async def observe_users(admin: KafkaAdmin, users: Sequence[User], cluster: Cluster) -> dict[Key, ObservedUser]:
    """Read the ACLs, passwords, quotas and logins of each User. Refusals to show passwords or quotas are recorded.

    Sluice stores a User's logins, token subjects, revocations and listeners as the ACLs of special marker principals,
    so these are read from the ACLs too.
    """
    names = sorted({user_name(user) for user in users})
    only_name = names[0] if len(names) == 1 else None
    acls, (scram, passwords_unread), (quotas, quotas_unread) = await asyncio.gather(
        all_acls(admin, only_name),
        _unless_refused(admin.describe_passwords(names)),
        _unless_refused(admin.describe_user_quotas(names)),
    )
    # For a single name, only its own principal's ACLs were read, so those of its marker principals are still missing.
    if (cluster.status.logins or cluster.spec.external) and acls is not None and only_name is not None:
        markers = _list_marker_principals(only_name, users, cluster)
        marker_acls = await asyncio.gather(*(admin.describe_acls(marker) for marker in markers))
        acls = acls.union(*marker_acls)

    # A login can have another name than its User, with a password of its own. Only the ACLs reveal those names.
    by_principal = _by_principal(acls)
    logins = {name: logins_in(name, by_principal.get(logins_principal(name), ())) for name in names}
    further_logins = sorted({login for name in names for login in logins[name] if login != name})
    if further_logins:
        scram = scram | await admin.describe_passwords(further_logins)

    by_name = {}
    for name in names:
        by_name[name] = ObservedUser(
            acls=None if acls is None else frozenset(by_principal.get(principal(name), ())),
            scram=scram.get(name, {}),
            quotas=quotas.get(name, {}),
            logins={login: scram.get(login, {}) for login in logins[name]},
            revoked=revocation_acl(name) in (acls or ()),
            revocations=revocations_in(name, by_principal.get(revocations_principal(name), ())),
            subjects=subjects_in(name, by_principal.get(subjects_principal(name), ())),
            listeners=[mark.listener for mark in marks_in(by_principal.get(marks_principal(name), ()))],
            passwords_unread=passwords_unread,
            quotas_unread=quotas_unread,
        )
    return await _add_rotated_principals(admin, users, cluster, by_name)


def _list_marker_principals(name: str, users: Sequence[User], cluster: Cluster) -> list[str]:
    """The principals in whose ACLs Sluice records a User's logins, subjects, revocations and listeners."""
    if cluster.spec.external is not None:
        return [revocations_principal(name)]
    markers = [logins_principal(name), subjects_principal(name), revocations_principal(name)]
    if list_markable_listeners(cluster) or any(has_no_credentials(user.spec) for user in users):
        markers.append(marks_principal(name))
    return markers


async def _add_rotated_principals(
    admin: KafkaAdmin, users: Sequence[User], cluster: Cluster, by_name: Mapping[str, ObservedUser]
) -> dict[Key, ObservedUser]:
    """Each User's observation, with the principals that rotations on an external cluster may have given it."""
    rotating = [
        user
        for user in users
        if external_rotation.may_have_principals(user, cluster)
        or external_rotation.lacks_password(user, cluster, by_name[user_name(user)])
    ]
    if rotating:
        by_name = {**by_name, **await _with_principals(admin, rotating, by_name)}
    observed = {user.key: by_name[user_name(user)] for user in users}
    for user in rotating:
        observed[user.key] = external_rotation.drop_foreign_principal(user, by_name[user_name(user)])
    return observed


async def _unless_refused[T](reading: Awaitable[dict[str, T]]) -> tuple[dict[str, T], str | None]:
    """Await a read. Returns its answer and None, or an empty answer and the text of Kafka's refusal."""
    try:
        return await reading, None
    except KafkaRefusedError as error:
        return {}, error.message


async def require_for_spec(admin: KafkaAdmin, user: User, observed: ObservedUser) -> None:
    """Check that Sluice can manage the ACLs, password and quotas of the User's spec in this Kafka.

    Raises:
        KafkaRefusedError: Kafka lacks the requests for one of these, or refuses to show it.
    """
    if user.spec.acls:
        await require_support(admin, Capability.ACLS)
    await require_known_passwords(admin, user, observed)
    if acl_and_quota_changes.quota_changes(user.spec, {}):
        await require_support(admin, Capability.QUOTAS)
        if observed.quotas_unread is not None:
            raise KafkaRefusedError(Reason.KAFKA_REFUSED, observed.quotas_unread)


async def require_known_passwords(admin: KafkaAdmin, user: User, observed: ObservedUser) -> None:
    """Raise a `KafkaRefusedError` if Kafka can't or won't show passwords, unless the credentials aren't Sluice's."""
    if SCRAM in scram_mechanisms(user.spec):
        await require_support(admin, Capability.PASSWORDS)
    if observed.passwords_unread is not None and not acl_and_quota_changes.has_external_credentials(user.spec):
        raise KafkaRefusedError(Reason.KAFKA_REFUSED, observed.passwords_unread)


async def _with_principals(
    admin: KafkaAdmin, users: Sequence[User], observed: Mapping[str, ObservedUser]
) -> dict[str, ObservedUser]:
    """Add each User's principals from rotations: those in its status, and those whose password Sluice has set.

    A User may be restored without its status, so the password counts too. A matching name alone proves nothing.

    ``observed`` and the result are keyed by user name. Other principals with a matching name become ``lookalikes``.
    """
    passwords, _ = await _unless_refused(admin.all_passwords())  # ``observed`` has the refusal
    in_status = {name for user in users for name in external_rotation.logins_in_status(user)}
    candidates = _match_logins(users, {*passwords, *in_status})
    logins = sorted({login for matching in candidates.values() for login in matching})
    if not logins:
        return {}

    marked_by_sluice = {login for login in logins if has_own_mark(login, passwords.get(login, {}))}
    own_logins = in_status | marked_by_sluice
    quotas, quotas_unread = await _unless_refused(admin.describe_user_quotas(logins))
    acls = _by_principal(await all_acls(admin))

    def describe_login(name: str, login: str) -> ObservedUser:
        login_acls = None if observed[name].acls is None else frozenset(acls.get(principal(login), ()))
        return ObservedUser(
            acls=login_acls, scram=passwords.get(login, {}), quotas=quotas.get(login, {}), quotas_unread=quotas_unread
        )

    completed = {}
    for name, matching in candidates.items():
        principals = {login: describe_login(name, login) for login in matching if login in own_logins}
        lookalikes = [login for login in matching if login not in own_logins]
        completed[name] = replace(observed[name], principals=principals, lookalikes=lookalikes)
    return completed


def _match_logins(users: Sequence[User], logins: Iterable[str]) -> dict[str, list[str]]:
    """For each User's name, those of the ``logins`` that look like the name of one of its logins."""
    by_stem: dict[str | None, set[str]] = {}
    for login in logins:
        by_stem.setdefault(login_stem(login), set()).add(login)
    matches = {}
    for name in map(user_name, users):
        example = login_name(name, bytes(ID_BYTES))
        matches[name] = sorted(by_stem.get(login_stem(example), ()))
    return matches


def _by_principal(acls: Collection[AclBinding] | None) -> dict[str, set[AclBinding]]:
    by_principal: dict[str, set[AclBinding]] = {}
    for acl in acls or ():
        by_principal.setdefault(acl.principal, set()).add(acl)
    return by_principal


async def all_acls(admin: KafkaAdmin, user: str | None = None) -> set[AclBinding] | None:
    """ACLs of a user or of everybody; None if the cluster has no authorizer."""
    try:
        return await admin.describe_acls(None if user is None else principal(user))
    except KafkaRefusedError as error:
        if error.code in NO_ACLS:
            return None
        raise


async def apply_acl_changes(admin: KafkaAdmin, changes: AclChanges) -> None:
    """Change ACLs without a gap: the new ones are complete before the first previous one is deleted.

    An interrupted call is safe: the next one continues from Kafka's state.

    Raises:
        KafkaRefusedError: Kafka doesn't take one of the new ACLs; the previous ones are still there.
    """
    try:
        for acls in acl_and_quota_changes.group_by_permission(changes.create):
            await admin.create_acls(acls)
    except KafkaRefusedError as error:
        if not changes.delete:
            raise
        kept = "Until Kafka accepts the new ACLs, Sluice also keeps the old ACLs that you removed from spec.acls"
        raise KafkaRefusedError(error.reason, f"{error.message}. {kept}", code=error.code) from error
    for acls in acl_and_quota_changes.group_by_permission(changes.delete):
        await admin.delete_acls(acls)


async def end_logins(
    admin: KafkaAdmin, name: str, passwords: Mapping[str, Collection[str]], *, but: str | None = None
) -> None:
    """Delete logins' passwords (mechanisms by login), then their ACLs, which show until then that work is left."""
    ending = sorted(passwords.keys() - {but})
    await asyncio.gather(*(admin.delete_scram(login, sorted(passwords[login])) for login in ending))
    await admin.delete_acls([login_acl(name, login) for login in ending])


async def record_revocation(
    admin: KafkaAdmin, name: str, observed: ObservedUser, successor: str, now: datetime, *, external: bool = False
) -> None:
    """Record in ACLs that all logins of a user but ``successor`` are revoked. This outlasts the User and backups."""
    if not observed.revoked and not external:
        await admin.create_acls([revocation_acl(name)])
    recorded = list(observed.revocations)
    if not recorded or recorded[-1].successor != successor:
        recorded.append(LastRevocation(max([int(now.timestamp()), *(old.seconds + 1 for old in recorded)]), successor))
        await admin.create_acls([last_revocation_acl(name, recorded[-1], external=external)])
    if recorded[:-1]:
        await admin.delete_acls([last_revocation_acl(name, record, external=external) for record in recorded[:-1]])


async def record_old_certificate(admin: KafkaAdmin, user: User, in_secret: datetime | None = None) -> None:
    """Record the certificate that a User has for its plain name, if any, before that login ends.

    ``in_secret``: the latest expiry that it may have according to the Secret, for a status that is lost or older.
    """
    name = user_name(user)
    previous = find_previous_login(user, name)
    if expiry := (previous and previous.certificate_not_after) or in_secret or login_expiry(user, name):
        await admin.create_acls([old_certificate_acl(name, expiry)])


async def find_old_certificate(admin: KafkaAdmin, name: str, now: datetime) -> datetime | None:
    """The time until which an earlier User's certificate would work if this name became a login; None if never."""
    acls = await admin.describe_acls(old_certificate_principal(name))
    seconds = max((int(acl.name) for acl in acls if acl.name.isdecimal()), default=0)
    return datetime.fromtimestamp(seconds, UTC) if seconds > now.timestamp() else None


async def release_subjects(admin: KafkaAdmin, name: str, subjects: Sequence[str]) -> None:
    """Unmap token subjects from a user. A cutoff ACL first records that they were in use, for the next owner."""
    await admin.create_acls([cutoff_acl(subject, 0) for subject in subjects])
    await admin.delete_acls([subject_owner_acl(subject, name) for subject in subjects])


async def restore_quota(cluster: Cluster, admin: KafkaAdmin, user: User) -> None:
    """Give a User that backpressure has slowed in this Kafka its previous ``producer_byte_rate`` back."""
    status = user.status
    if status.slowed is None or status.cluster_id != await kafka_id(cluster, admin):
        return
    own = status.slowed.own_bytes_per_second
    for name, quotas in (await admin.describe_user_quotas(quota_principals(user))).items():
        if quotas.get(PRODUCER_RATE, own) != own:
            await admin.alter_user_quotas(name, {PRODUCER_RATE: own})


async def set_placeholder(admin: KafkaAdmin, login: str, observed: ObservedUser) -> None:
    """Give the next principal a password that nobody knows. It shows a restored User that the others were revoked."""
    if not observed.scram:
        await admin.upsert_scram(login, new_password(), SCRAM, PLACEHOLDER_ITERATIONS)


async def describe_client_quotas(
    admin: KafkaAdmin, login: str, observed: ObservedUser
) -> dict[str | None, dict[str, float]]:
    """A login's quotas with single client ids; none where Kafka refuses to show quotas."""
    return {} if observed.quotas_unread else await admin.describe_client_quotas(login)


async def end_principal(admin: KafkaAdmin, login: str, observed: ObservedUser, *, denials_stay: bool = False) -> None:
    """Delete a principal's ACLs, quotas and, last, its password. ``denials_stay``: keep its Deny ACLs."""
    await apply_acl_changes(
        admin,
        acl_changes(set(), external_rotation.allowing_acls(observed) if denials_stay else set(observed.acls or ())),
    )
    if observed.quotas:
        await admin.alter_user_quotas(login, dict.fromkeys(observed.quotas))
    of_clients = await describe_client_quotas(admin, login, observed)
    await admin.alter_client_quotas(login, {client: dict.fromkeys(keys) for client, keys in of_clients.items()})
    await admin.delete_scram(login, sorted(observed.scram))


async def remove_access(admin: KafkaAdmin, name: str, observed: ObservedUser) -> None:
    """Delete all that Kafka has for a user: first its marks and ACLs, then passwords, subjects, logins and quotas."""
    await admin.delete_acls([ListenerMark(listener, name).acl for listener in observed.listeners])
    for login, of_login in observed.principals.items():
        await end_principal(admin, login, of_login)
    await apply_acl_changes(admin, acl_changes(set(), set(observed.acls or ())))
    await admin.delete_scram(name, sorted(observed.scram))
    if observed.subjects:
        await release_subjects(admin, name, observed.subjects)
    if observed.logins:
        await end_logins(admin, name, observed.logins)
    if observed.quotas:
        await admin.alter_user_quotas(name, dict.fromkeys(observed.quotas))
    logger.info("user %s: ACLs, passwords and quotas removed", name)


def allowed_acls(cluster: Cluster, user: User) -> set[AclBinding]:
    """The ACLs of the User's spec, narrowed to the names that ``spec.tenants`` gives its namespace.

    On a standby there are none, so that no client writes records or commits offsets before the promotion.
    """
    if is_standby(cluster):
        return set()
    return narrow_acls(
        acl_and_quota_changes.desired_acls(user.spec, user_name(user)), Tenancy(cluster).of(user.namespace)
    )


def wanted_acls(cluster: Cluster, user: User, observed: ObservedUser) -> set[AclBinding]:
    """The User's `allowed_acls`. Raises a `KafkaRefusedError` if it has some, but the cluster has no authorizer."""
    acls = allowed_acls(cluster, user)
    if observed.acls is None and (acls or (is_standby(cluster) and user.spec.acls)):
        raise KafkaRefusedError(
            Reason.KAFKA_REFUSED,
            "the cluster has no authorizer, so it doesn't support ACLs: remove spec.acls, or configure an authorizer",
            code="SECURITY_DISABLED",
        )
    return acls
