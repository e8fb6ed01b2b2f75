"""Rotation on external clusters, where each login is a principal of its own with the User's ACLs and quotas.

A principal's name is never used twice: Kafka leaves connections open when their password ends, and they would get
their ACLs back.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.choices import AuthenticationType
from sluice.api.keys import MOST_MEMBERS, Cause, FormerLogin, FormerMember, UserKeys
from sluice.api.objects import Cluster, User
from sluice.api.user import PatternType, Permission, ResourceType
from sluice.plan.kafka_types import AclBinding
from sluice.plan.text import join_some
from sluice.plan.times import describe_duration, format_time
from sluice.plan.user.acl_and_quota_changes import ObservedUser, principal, user_name
from sluice.plan.user.old_login_removal import LoginVerdict, find_previous_login, unused_time
from sluice.plan.user.rotation import (
    FoundCredentials,
    LoginReplacement,
    has_changing_logins,
    revocation_due,
    to_timedelta,
)
from sluice.plan.user.scram import has_placeholder, is_set_by_sluice

ABSENT: Final = ObservedUser(acls=frozenset(), scram={}, quotas={})
_INTERVAL: Final = timedelta(minutes=5)
_CAVEAT: Final = "Sluice can't see which principal is used by producers and other clients outside consumer groups"


def may_have_principals(user: User, cluster: Cluster) -> bool:
    """Whether an external Kafka may have principals from this User's rotations or revocations, or is to get one."""
    return cluster.spec.external is not None and (has_changing_logins(user, cluster) or bool(revocation_due(user)))


def lacks_password(user: User, cluster: Cluster, observed: ObservedUser) -> bool:
    """Whether a SCRAM User has no password from Sluice in an external Kafka. It may be new, or restored and revoked."""
    by_password = user.spec.authentication is AuthenticationType.SCRAM_SHA_512
    return cluster.spec.external is not None and by_password and not is_set_by_sluice(user_name(user), observed.scram)


def rotates_by_principals(user: User, cluster: Cluster, observed: ObservedUser) -> bool:
    """Whether each rotation gives the User a new Kafka principal, as it does for passwords on external clusters.

    Without ``spec.keys``, that begins with a revocation. Kafka still shows it if the User's status is lost or older.
    """
    if cluster.spec.external is None or user.spec.authentication is not AuthenticationType.SCRAM_SHA_512:
        return False
    has_traces = bool(observed.revocations) or any(map(has_leftovers, observed.principals.values()))
    return has_traces or may_have_principals(user, cluster)


def may_be_revoked(user: User, observed: ObservedUser, login: str | None) -> bool:
    """Whether Kafka has traces of a revocation that may have ended ``login``, the one in the User's Secret."""
    if any(has_placeholder(state.scram) for state in observed.principals.values()):
        return True
    if not observed.revocations:
        return False
    last, known = observed.revocations[-1], user.status.login
    if known is None or known.name != login or login == user_name(user):  # the login's age isn't known
        return login != last.successor
    return not last.spares(known.name, known.since)


def logins_in_status(user: User) -> set[str]:
    """Names of the current, next and previous logins in the User's status."""
    status = user.status
    return {entry.name for entry in (status.login, status.next_login, *status.former_logins) if entry is not None}


def principals_of(user: User, observed: ObservedUser) -> dict[str, ObservedUser]:
    """The state of each of the User's principals by name: its plain name, and those from rotations."""
    return {user_name(user): observed, **observed.principals}


def drop_foreign_principal(user: User, observed: ObservedUser) -> ObservedUser:
    """Clear the ACLs, passwords and quotas of the User's plain name from ``observed``, if that is no longer its login.

    Somebody else may have taken the name, or a script may have set a revoked password again.
    """
    name, logins_by_status = user_name(user), logins_in_status(user)
    rotated_logins = {login for login, state in observed.principals.items() if state.scram}
    if not rotated_logins and user.spec.authentication is not AuthenticationType.SCRAM_SHA_512:
        return observed
    is_name_in_use = user.status.login is None or name in logins_by_status
    # A status that lacks some of Sluice's principals is lost or from a backup: then only the password tells.
    if is_name_in_use and (rotated_logins <= logins_by_status or is_set_by_sluice(name, observed.scram)):
        return observed
    lookalikes = [name, *observed.lookalikes] if has_leftovers(observed) else observed.lookalikes
    acls = None if observed.acls is None else ABSENT.acls
    return replace(observed, acls=acls, scram={}, quotas={}, lookalikes=lookalikes)


def valid_principals(user: User, observed: ObservedUser, in_secret: str | None) -> set[str]:
    """Names of the User's principals that clients may be using. ``in_secret``: the login in its Secret."""
    name, status = user_name(user), user.status
    valid = {login for login, state in principals_of(user, observed).items() if state.has_password}
    # From authentication: External, clients may log in by other means than a password.
    if allowing_acls(observed) and (status.login is None or name in {entry.name for entry in status.former_logins}):
        valid.add(name)
    if status.next_login and in_secret not in (None, status.next_login.name):
        valid.discard(status.next_login.name)  # no Secret has had its password
    return valid


def allowing_acls(observed: ObservedUser) -> set[AclBinding]:
    """A principal's ACLs with the permission Allow."""
    return {acl for acl in observed.acls or () if acl.permission == Permission.ALLOW}


def has_leftovers(observed: ObservedUser) -> bool:
    """Whether Kafka still has a password, a quota or an Allow ACL for a principal."""
    return bool(observed.scram or observed.quotas or allowing_acls(observed))


def allows_everybody(acls: Iterable[AclBinding]) -> bool:
    """Whether an ACL allows ``User:*`` something, so that deleting a principal's Deny ACLs would grant it access."""
    return any(acl.principal == principal("*") and acl.permission == Permission.ALLOW for acl in acls)


def acls_for(acls: Iterable[AclBinding], login: str) -> set[AclBinding]:
    """Copies of the ACLs with the principal of ``login``."""
    return {acl._replace(principal=principal(login)) for acl in acls}


def may_defer(user: User, found: FoundCredentials, replacement: LoginReplacement | None, *, has_password: bool) -> bool:
    """Whether a due rotation may be postponed, because the Secret's current login still works."""
    if replacement is None or replacement.cause is not Cause.ROTATION or found.issued is None or not has_password:
        return False
    login = found.issued.login
    return login in found.listed and all(previous.name != login for previous in user.status.former_logins)


def earliest_end(previous: FormerLogin, policy: UserKeys) -> datetime:
    """The time from which a further rotation may end a previous principal, unless a client is seen with it."""
    return max(previous.replaced_at, previous.last_used or previous.replaced_at) + unused_time(policy)


def explain_rotation_wait(previous_logins: Sequence[FormerLogin], policy: UserKeys, now: datetime) -> str | None:
    """The reason that a further rotation has to wait, with the remedy; None if it needn't."""
    for previous in previous_logins:
        end = earliest_end(previous, policy)
        if previous.in_use or now < end:
            until = "was recently used" if previous.in_use else f"has to remain valid until {format_time(end)}"
            return (
                f"another rotation would remove the previous principal {previous.name}, which {until} "
                "(keys.unusedFor). To remove it earlier, set keys.maxOverlap, or revoke the User"
            )
    return None


def joinable_groups(acls: Iterable[AclBinding], groups: Iterable[str]) -> list[str]:
    """The ``groups`` that the ACLs let a client join, by name or prefix. ``*`` is ignored: it would match all."""
    joining = [
        acl
        for acl in acls
        if (acl.resource, acl.permission) == (ResourceType.GROUP, Permission.ALLOW) and acl.operation in ("Read", "All")
    ]
    prefixes = tuple(acl.name for acl in joining if acl.pattern == PatternType.PREFIXED)
    names = {acl.name for acl in joining if acl.pattern == PatternType.LITERAL}
    return sorted(group for group in groups if group in names or group.startswith(prefixes))


@dataclass(frozen=True, kw_only=True)
class PrincipalVerdict(LoginVerdict):
    """The decision whether a replaced principal ends now. ``list_error``: why group members can't be listed."""

    list_error: str | None = None

    @property
    def note(self) -> str:
        """The condition's message about a principal that stays."""
        login = self.login
        end = (
            format_time(login.ends_at_latest)
            if login.ends_at_latest
            else ("the next rotation, or until keys.maxOverlap has passed")
        )
        stays = f"the previous principal {login.name} remains valid until {end}"
        if self.users:
            return f"{stays}. These clients haven't restarted since the rotation: {join_some(self.users)}. {_CAVEAT}"
        if self.list_error is not None:
            return (
                f"{stays}. Sluice can't list the members of the User's groups ({self.list_error}). In addition, "
                f"{_CAVEAT}"
            )
        return f"{stays}. The User's groups have no members left from before the rotation, but {_CAVEAT}"


@dataclass(frozen=True)
class PresentMembers:
    """Present members of the User's groups; ``error`` if they can't be listed."""

    present: Collection[FormerMember] = ()
    error: str | None = None


def assess_previous_principal(
    user: User, name: str, members: PresentMembers, policy: UserKeys, now: datetime
) -> PrincipalVerdict:
    """Decide whether a replaced principal ends now. Group members with ids from before the rotation still use it.

    A workload whose restart is still due counts as a user too. The principal ends here only when ``maxOverlap`` has
    passed, even if it is in use. The verdict also has the updated status entry, and the time of the next check.
    """
    login = find_previous_login(user, name) or FormerLogin(name=name, replaced_at=now.replace(microsecond=0))
    remaining = _find_remaining_members(login, members)
    users = [f"a member of group {member.group} at {member.host}" for member in remaining or ()]
    users += [record.workload for record in user.status.restarts if record.login == name and record.due_since]
    deadline = login.replaced_at + to_timedelta(policy.max_overlap) if policy.max_overlap else None
    fields: dict[str, object] = {"members": remaining, "in_use": bool(users) or None, "ends_at_latest": deadline}
    if users:
        fields["last_used"] = now.replace(second=0, microsecond=0)
        fields["last_client"] = remaining[0].host if remaining else None
    login = login.model_copy(update=fields)
    end_reason = None
    if deadline is not None and now >= deadline:
        end_reason = f"maxOverlap of {policy.max_overlap} has passed"
        if users:
            end_reason += f", though {users[0]} still used it"
    times = (now + _INTERVAL, earliest_end(login, policy), deadline)
    check_at = min(time for time in times if time is not None and time > now)
    return PrincipalVerdict(
        login=login, ends=end_reason, silent=(), check_at=check_at, users=users, list_error=members.error
    )


def _find_remaining_members(login: FormerLogin, members: PresentMembers) -> list[FormerMember] | None:
    """The group members from before the rotation that are still present; None if they were never read."""
    if members.error is not None:
        return login.members
    if login.members is None:
        return sorted(members.present, key=lambda member: (member.group, member.id))[:MOST_MEMBERS]
    return [member for member in login.members if member in members.present][:MOST_MEMBERS]


def describe_displacement(policy: UserKeys) -> str:
    """The reason for the end of a previous principal at the next rotation, for the audit log."""
    unused_for = describe_duration(unused_time(policy))
    return f"the next rotation is due, and no client has been seen using it for {unused_for}"


def merge_quotas(quotas: Mapping[str, float], changes: Mapping[str, float | None]) -> dict[str, float]:
    """The quotas after ``changes``, in which None removes a quota."""
    return {key: value for key, value in {**quotas, **changes}.items() if value is not None}


def explain_unmanaged_principals(user: User, observed: ObservedUser) -> str | None:
    """The reason to refuse a User that is no longer rotated, but still has principals from rotations; or None."""
    if not (names := sorted(name for name, state in observed.principals.items() if has_leftovers(state))):
        return None
    return (
        f"an earlier rotation created ACLs for this User under {join_some(names)}, and Sluice would stop managing "
        f"them with authentication: {user.spec.authentication.value}. Set authentication: SCRAM-SHA-512, or create a "
        "User with another userName"
    )


def describe_lookalikes(observed: ObservedUser) -> str:
    """The condition's message about principals that only look like the User's principals; empty if there are none."""
    if not observed.lookalikes:
        return ""
    return (
        f"Kafka has passwords or ACLs for {join_some(observed.lookalikes)} that Sluice didn't create. Such names look "
        "like principals of this User, but they don't get its ACLs, and rotations and revocations don't affect them"
    )
