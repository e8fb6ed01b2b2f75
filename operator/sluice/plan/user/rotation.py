"""Decides whether a User gets a new login, and whether its other logins end at the same time.

Kafka knows which logins are valid and when the last revocation was, and the Secret has the present login. So neither a
Secret nor a status from a backup can make a revoked login valid again.
"""

from collections.abc import Collection
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from pydantic import AwareDatetime, Field

from sluice.api.base import Model, Timestamp
from sluice.api.choices import AuthenticationType
from sluice.api.duration import milliseconds
from sluice.api.keys import ASKED_BY, REVOKE_ANNOTATION, ROTATE_ANNOTATION, Cause, NextLogin, UserKeys
from sluice.api.objects import Cluster, User
from sluice.plan.login_classes import check_image, explain_missing_keys
from sluice.plan.maintenance_windows import maintenance_permission
from sluice.plan.text import name_items
from sluice.plan.user.acl_and_quota_changes import ObservedUser, has_external_credentials, has_no_credentials, user_name
from sluice.plan.user.login_names import LastRevocation, placeholder_login
from sluice.plan.user.open_listeners import describe_missing_credentials, list_naming_listeners

_LONGEST_REASON: Final = 500
MOST_REPAIRS: Final = 3
"""Rotations in a row for a Secret that somebody else has changed."""


class RotationAct(Model):
    """A rotation or revocation, as the audit log gets it."""

    cause: Cause
    login: str
    at: Timestamp
    why: str
    by: str | None = None


class IssuedLogin(Model):
    """The record of the current login, stored in an annotation of the Secret together with the credentials.

    Attributes:
        login: the login's name.
        since: when its credentials were created.
        rotate: the value of the User's rotate annotation that these credentials fulfil.
        revoke: the same for the revoke annotation.
        renewed: the previous logins that only scheduled renewals have replaced, each with its certificate's expiry.
        unaudited: acts that the audit log may not have yet.
    """

    login: str
    since: Timestamp
    rotate: str | None = None
    revoke: str | None = None
    renewed: dict[str, AwareDatetime] = Field(default_factory=dict)
    unaudited: list[RotationAct] = Field(default_factory=list)


@dataclass(frozen=True, kw_only=True)
class FoundCredentials:
    """A User's present credentials, in its Secret and in Kafka.

    Attributes:
        issued: the login in its Secret; None if that has none of this principal.
        listed: logins that Kafka has ACLs for. Without any, the principal's own name is valid.
        ours: the principal exists in Kafka, and Sluice created it for this User.
        adopting: the principal exists in Kafka, and somebody else created it.
        revoked: Kafka has a record that the principal was revoked once.
        last_revocation: its record of the time, if it has one.
        all_ended: on an external cluster, a revocation's traces show that no login is valid unless it is listed.
    """

    issued: IssuedLogin | None
    listed: Collection[str]
    ours: bool
    adopting: bool = False
    revoked: bool = False
    last_revocation: LastRevocation | None = None
    all_ended: bool = False


@dataclass(frozen=True)
class LoginReplacement:
    """The decision that a User gets a new login.

    ``why`` and ``by`` (the requester) go to the audit log. ``repair``: somebody else has changed the Secret.
    ``renews``: the expiry of the present certificate, if this is a renewal that nobody has asked for.
    """

    cause: Cause
    why: str
    by: str | None = None
    repair: bool = False
    renews: datetime | None = None

    @property
    def ends_others(self) -> bool:
        """Whether all other logins end at once: at a revocation, and at a first login (those of a previous User)."""
        return self.cause is not Cause.ROTATION


def key_policy(user: User, cluster: Cluster) -> UserKeys:
    """The User's ``spec.keys``, with the cluster's ``keys.users`` as defaults."""
    defaults = (cluster.spec.keys and cluster.spec.keys.users) or UserKeys()
    return defaults.model_copy(update=user.spec.keys.model_dump(exclude_none=True) if user.spec.keys else {})


def to_timedelta(duration: str) -> timedelta:
    """Parse a duration of a spec, such as ``30d``."""
    return timedelta(milliseconds=milliseconds(duration))


def forced_replacement(user: User, found: FoundCredentials) -> LoginReplacement | None:
    """The new login needed for a new User, a request to rotate or revoke, or an invalid login; or None.

    The cases are checked in order of precedence: a first login, a revocation, and then a repair or a rotation.
    ``found`` describes the credentials that exist in the Secret and in Kafka.
    """
    issued = found.issued
    unfinished = _find_unfinished_cause(user, found)
    if found.adopting or unfinished is Cause.FIRST:
        return LoginReplacement(Cause.FIRST, "the User is new")
    if placeholder_login(user_name(user)) in found.listed:
        return LoginReplacement(Cause.FIRST, "the User had authentication: None")
    due = revocation_due(user)
    if due and unfinished is Cause.REVOCATION:
        return build_replacement(user, Cause.REVOCATION, due)
    revoke = _open_request(user, REVOKE_ANNOTATION, user.status.revoke, issued.revoke if issued else None)
    # A User with no login in its Secret and no principal in Kafka is new. However, if it once had a Secret, a requested
    # revocation comes first, because a backup may still contain that Secret.
    if issued is None and not found.ours and not (revoke and user.status.secret_name):
        return LoginReplacement(Cause.FIRST, "the User is new")
    if revoke:
        return build_replacement(user, Cause.REVOCATION, revoke)
    return _repair_or_rotate(user, found)


def _find_unfinished_cause(user: User, found: FoundCredentials) -> Cause | None:
    """The cause of a login that the status has announced, but that isn't in the Secret yet."""
    announced = user.status.next_login
    if not announced or (found.issued is not None and found.issued.login == announced.name):
        return None
    return announced.cause


def _repair_or_rotate(user: User, found: FoundCredentials) -> LoginReplacement | None:
    """The new login if the Secret has no valid one, or if a rotation is requested; otherwise None."""
    issued = found.issued
    if issued is None:
        return plan_repair(user, "the Secret was deleted, or contained no credentials of this User")
    if not _is_valid(user, found, issued.login):
        return plan_repair(user, f"the Secret contained the login {issued.login}, which was no longer valid")
    if any(previous.name == issued.login for previous in user.status.former_logins):
        return plan_repair(user, f"the Secret contained the login {issued.login}, which had already been replaced")
    rotate = _open_request(user, ROTATE_ANNOTATION, user.status.rotate, issued.rotate)
    if rotate and not explain_needless_rotation(user):
        return build_replacement(user, Cause.ROTATION, rotate)
    return None


def _open_request(user: User, annotation: str, *done: str | None) -> str | None:
    """The value of a request annotation, unless it is among those that are ``done``."""
    return None if (value := read_key_request(user, annotation)) in done else value


def build_replacement(user: User, cause: Cause, value: str) -> LoginReplacement:
    """The replacement for a request to rotate or revoke. ``value``: the annotation's, a token and then the reason."""
    annotation = REVOKE_ANNOTATION if cause is Cause.REVOCATION else ROTATE_ANNOTATION
    reason = value.partition(" ")[2].strip()[:_LONGEST_REASON]
    return LoginReplacement(
        cause, reason or "it was requested without a reason", user.annotations.get(ASKED_BY[annotation])
    )


def plan_repair(user: User, why: str) -> LoginReplacement:
    """A rotation for a Secret with unusable credentials. It counts as a repair unless a request or edit came."""
    edited = user.generation != user.status.observed_generation
    asked = _open_request(user, ROTATE_ANNOTATION, user.status.rotate) and not explain_needless_rotation(user)
    return LoginReplacement(Cause.ROTATION, why, repair=not (edited or asked))


def count_repairs(user: User, previous: Collection[str]) -> int:
    """The number of consecutive repairs of the User's Secret, at most that of its valid ``previous`` logins."""
    return min(user.status.secret_repairs or 0, len(previous))


def describe_endless_repairs(user: User, cluster: Cluster, secret: str, why: str) -> str:
    """The message for a User whose Secret another tool keeps overwriting, so that Sluice has stopped rotating."""
    verb = "rotate" if cluster.spec.external is None and not user.spec.authentication.by_token else "revoke"
    return (
        f"something else keeps changing Secret {secret}, so Sluice has stopped issuing new credentials after "
        f"{MOST_REPAIRS} rotations in a row. This time, {why}. Stop the tool that writes the Secret, such as Argo CD "
        f"or External Secrets. Then run kubectl sluice {verb} user {user.name} -n {user.namespace}"
    )


def describe_foreign_password(user: User, secret: str) -> str:
    """The message of a User that was revoked once, and whose Secret has a password from somebody else."""
    return (
        f"Secret {secret} contains a password that Sluice didn't create. Sluice won't set it in Kafka, because this "
        "User was revoked in the past and it may be the revoked password. Stop the tool that writes the Secret, such "
        f"as Argo CD or External Secrets. Then run kubectl sluice rotate user {user.name} -n {user.namespace}"
    )


def _is_valid(user: User, found: FoundCredentials, login: str) -> bool:
    if found.listed or found.all_ended:
        return login in found.listed
    if found.revoked:  # status and Secret may both be older than the revocation
        last, known = found.last_revocation, user.status.login
        return last is not None and known is not None and known.name == login and last.spares(login, known.since)
    # Never rotated, or all ACLs were taken while its namespace wasn't allowed: the status knows the last login.
    return user.status.login is None or user.status.login.name == login


def logins_needing_acl(
    user: User, found: FoundCredentials, replacement: LoginReplacement | None, login: str
) -> list[str]:
    """The logins to create ACLs for, in order: the one that clients still use, if it has none yet, then ``login``.

    ``login`` is the login that the User is to have, and ``replacement`` is None if it keeps its present one. As long as
    a User has no login ACLs (``found.listed``), its plain name is valid. The first ACL invalidates every login without
    an ACL, so a rotation has to list the previous login first.
    """
    name = user_name(user)
    if found.listed:
        return [] if login in found.listed else [login]
    if replacement is None:
        return [] if login == name else [login]
    previous = name if found.issued is None else found.issued.login
    return [login] if replacement.ends_others or not _is_valid(user, found, previous) else [previous, login]


def find_interrupted_login(user: User, found: FoundCredentials, replacement: LoginReplacement) -> str | None:
    """Return the name that an interrupted attempt at this replacement chose for the new login, if it can be reused.

    Sluice announces a new login in ``status.nextLogin``, then makes it valid in Kafka, and finally writes its
    credentials to the Secret. ``found`` describes what the Secret and Kafka contain now. If the result is None, the
    caller chooses a new name.
    """
    announced = user.status.next_login
    if announced is None:
        return None
    has_reached_secret = found.issued is not None and found.issued.login == announced.name
    if has_reached_secret:
        return None
    is_same_replacement = announced == build_next_login(user, announced.name, replacement.cause)
    if not is_same_replacement:
        return None

    is_valid_in_kafka = announced.name in found.listed
    if is_valid_in_kafka:
        # The login may have been in a Secret that was deleted since. A revocation must not continue with such a login.
        may_have_been_issued = found.issued is None
        if may_have_been_issued and announced.cause is Cause.REVOCATION:
            return None
        return announced.name

    if not found.revoked:
        return announced.name
    # A status from a backup may announce a login that has been revoked since. Only the login that Kafka records as the
    # successor of the last revocation is safe.
    was_spared = found.last_revocation is not None and found.last_revocation.successor == announced.name
    return announced.name if was_spared else None


def find_successor(user: User, observed: ObservedUser, asked: str, *, external: bool) -> str | None:
    """Return the login name that an interrupted attempt chose for the time after a revocation, if it can be reused.

    A revocation ends all of a User's logins except one new login, its successor. Sluice announces that name in
    ``status.nextLogin`` before it creates the login. ``asked`` is the value of the revoke annotation, which identifies
    the revocation. If the result is None, the caller chooses a new name.
    """
    announced = user.status.next_login
    if announced is None:
        return None
    is_for_this_revocation = announced.cause is Cause.REVOCATION and announced.revoke == asked

    if external:
        # A login that was announced for another reason is reused too, as long as it has no password. On an external
        # cluster it may already have ACLs, and only the status records its name.
        principal = observed.principals.get(announced.name)
        has_password = principal is not None and principal.has_password
        return announced.name if is_for_this_revocation or not has_password else None

    # The status may come from a backup, so Kafka's record of the last revocation has to name the same successor.
    if not is_for_this_revocation or not observed.revocations:
        return None
    last_revocation = observed.revocations[-1]
    return announced.name if last_revocation.successor == announced.name else None


def build_next_login(user: User, login: str, cause: Cause) -> NextLogin:
    """The value of ``status.nextLogin`` while ``login`` is being created."""
    asked = read_key_request(user, REVOKE_ANNOTATION)
    new = NextLogin(name=login, cause=cause, revoke=(cause is Cause.REVOCATION and revocation_due(user)) or asked)
    begun = user.status.next_login
    return begun if begun is not None and begun.model_copy(update={"others_ended": None}) == new else new


def rotation_time(user: User, cluster: Cluster, since: datetime, now: datetime) -> datetime | None:
    """The time to rotate credentials created at ``since``, by their lifetime and maintenance windows; None if never."""
    policy = key_policy(user, cluster)
    by_password = user.spec.authentication is AuthenticationType.SCRAM_SHA_512
    lifetime = policy.password_lifetime if by_password else policy.certificate_lifetime
    if lifetime is None or explain_needless_rotation(user):
        return None
    due = since + to_timedelta(lifetime)
    if not policy.in_maintenance_windows:
        return due
    window = maintenance_permission(cluster.spec.maintenance_windows, None, None, max(due, now))
    return due if window.open else window.opens


def build_issued_login(
    user: User, before: IssuedLogin | None, replacement: LoginReplacement, login: str, now: datetime
) -> IssuedLogin:
    """The Secret's record for a new login. It marks all open requests to rotate or revoke as fulfilled."""
    act = RotationAct(cause=replacement.cause, login=login, at=now, why=replacement.why, by=replacement.by)
    earlier = before.unaudited if before else []
    renewed = {**before.renewed, before.login: replacement.renews} if before and replacement.renews else {}
    return IssuedLogin(
        login=login,
        since=now,
        renewed={name: expiry for name, expiry in renewed.items() if expiry > now},
        rotate=read_key_request(user, ROTATE_ANNOTATION) or user.status.rotate,
        revoke=read_key_request(user, REVOKE_ANNOTATION) or user.status.revoke,
        unaudited=earlier if replacement.cause is Cause.FIRST else [*earlier, act],
    )


def has_changing_logins(user: User, cluster: Cluster) -> bool:
    """Whether the cluster has ``spec.keys``, or the User has got a login without them, as by a revocation."""
    return cluster.spec.keys is not None or (user.status.login or user.status.next_login) is not None


def explain_unrotatable(user: User, cluster: Cluster, *, revoke: bool = False) -> str | None:
    """The reason that the User's credentials can't be rotated (or revoked), with the remedy; None if they can."""
    if has_no_credentials(user.spec):
        return describe_missing_credentials(user, list_naming_listeners(cluster, user))
    if has_external_credentials(user.spec):
        return (
            "Sluice doesn't manage the credentials of a User with authentication: External. To take away its access, "
            "remove its spec.acls"
        )
    if cluster.spec.external is not None:
        if revoke or has_changing_logins(user, cluster):
            return None
        return f"MessagingCluster {cluster.name} has no spec.keys. Add keys: {{}} to its spec"
    return None if cluster.status.logins else explain_missing_keys(cluster)


def explain_needless_rotation(user: User) -> str | None:
    """The reason that a rotation does nothing for a User with tokens or with its own password; None for others."""
    if (source := user.spec.password_secret_ref) is not None:
        return (
            f"Sluice can't rotate a password that you provide. Write a new password into key {source.key} of Secret "
            f"{source.name}"
        )
    if not user.spec.authentication.by_token:
        return None
    return (
        "there is nothing to rotate, because this User logs in with tokens that their issuer renews. To invalidate "
        f"its current tokens, run kubectl sluice revoke user {user.name} -n {user.namespace}"
    )


def describe_idle_requests(user: User, cluster: Cluster) -> str:
    """The condition's message about a User's requests that have no effect; empty if there are none."""
    annotations = [name for name in ASKED_BY if user.annotations.get(name)]
    only_revokes = annotations == [REVOKE_ANNOTATION] and user.spec.keys is None
    if (why := explain_unrotatable(user, cluster, revoke=only_revokes)) is not None:
        fields = [f"the annotation {name}" for name in annotations]
        if user.spec.keys is not None:
            fields.insert(0, "spec.keys")
        return f"setting {' and '.join(fields)} has no effect: {why}" if fields else ""
    if ignored := [name for name in annotations if read_key_request(user, name) is None]:
        return (
            f"the request in {name_items('annotation', ignored)} has no effect: it was made when Sluice couldn't "
            "carry it out. Repeat the request if you still want it, or remove the annotation"
        )
    if (why := explain_needless_rotation(user)) is not None:
        if user.spec.password_secret_ref and key_policy(user, cluster).password_lifetime:
            return f"the cluster's keys.users.passwordLifetime has no effect: {why}"
        if ROTATE_ANNOTATION in user.annotations:
            return f"the annotation {ROTATE_ANNOTATION} has no effect: {why}"
        return ""
    if key_policy(user, cluster).in_maintenance_windows:
        return _explain_missing_windows(cluster)
    return ""


def _explain_missing_windows(cluster: Cluster) -> str:
    """The message for ``keys.inMaintenanceWindows`` in a cluster without such windows; empty if it has some."""
    if cluster.spec.external is not None:
        return (
            "credentials aren't rotated when their lifetime ends, because an external cluster has no "
            "maintenanceWindows. Remove keys.inMaintenanceWindows, and set restartWindows to control when clients "
            "are restarted"
        )
    if not cluster.spec.maintenance_windows:
        return (
            f"credentials aren't rotated when their lifetime ends, because MessagingCluster {cluster.name} has no "
            "maintenanceWindows. Add a maintenance window, or remove keys.inMaintenanceWindows"
        )
    return ""


def describe_leftover_logins(user: User, listed: Collection[str], *, revoked: bool) -> str:
    """The notice for a User with external credentials about logins that Sluice gave it before; empty if none is due."""
    name = user_name(user)
    if revoked:
        stay = (
            f". The previous {name_items('login', sorted(listed), 'remain')} valid until this User is deleted"
            if listed and placeholder_login(name) not in listed
            else ""
        )
        return (
            f"brokers refuse credentials for the name {name}, because a User with this name was revoked: create a User"
            f" with another userName{stay}"
        )
    if not listed:
        return ""
    if placeholder_login(name) in listed:
        return (
            f"brokers refuse credentials for the name {name}, because this User had authentication: None. To fix "
            "this, delete this User and create it again"
        )
    own = "" if name in listed else f", and brokers refuse credentials for the name {name} itself"
    return (
        f"{name_items('login', sorted(listed), 'remain')} valid although this User was changed to authentication: "
        f"External{own}. To fix this, delete this User and create it again"
    )


def read_key_request(user: User, annotation: str) -> str | None:
    """The value of a User's rotate or revoke annotation; None if it was set when Sluice couldn't carry it out."""
    value = user.annotations.get(annotation)
    return value if value and value != (user.status.ignored_requests or {}).get(annotation) else None


def find_ignored(user: User, cluster: Cluster) -> dict[str, str]:
    """The User's rotate and revoke annotations that Sluice can't carry out, for ``status.ignoredRequests``.

    They stay ignored, since keys may come months later. If keys are on their way, a request only waits.
    """
    impossible: Collection[str] = ()
    if has_external_credentials(user.spec) or has_no_credentials(user.spec):
        impossible = ASKED_BY
    elif cluster.spec.external is not None:
        impossible = () if has_changing_logins(user, cluster) else [ROTATE_ANNOTATION]
    elif not cluster.status.logins:
        # A User that is restored with its cluster comes before the logins, and its Secret may be the leaked one.
        waits = has_changing_logins(user, cluster) or cluster.status.keys or not user.status.secret_name
        impossible = () if waits and check_image(cluster) is not False else ASKED_BY
    return {
        name: value
        for name in ASKED_BY
        if (value := user.annotations.get(name)) and (name in impossible or read_key_request(user, name) is None)
    }


def revocation_due(user: User) -> str | None:
    """The revoke annotation's value if that revocation is unfinished; else None. Once begun, it can't be withdrawn."""
    asked, begun = read_key_request(user, REVOKE_ANNOTATION), user.status.next_login
    if asked not in (None, user.status.revoke, begun and begun.revoke):
        return asked
    return begun.revoke if begun is not None and begun.cause is Cause.REVOCATION else None
