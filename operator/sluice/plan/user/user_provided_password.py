"""Decides whether Sluice accepts a password from the user's own Secret, and which login gets that password.

Clients of such a User usually have its name in their configuration. So a new password replaces the previous one under
the same name, and only a revocation changes the name.
"""

import hashlib
from collections.abc import Collection, Iterable
from dataclasses import replace
from datetime import datetime
from typing import Final, NamedTuple
from urllib.parse import quote, unquote

from sluice.api.keys import Cause
from sluice.api.objects import Cluster, User
from sluice.plan.kafka_types import AclBinding
from sluice.plan.stored_standby_status import get_standby_status
from sluice.plan.user.acl_and_quota_changes import ObservedUser, principal, user_name
from sluice.plan.user.rotation import FoundCredentials, IssuedLogin, LoginReplacement
from sluice.plan.user.scram import SCRAM, has_placeholder, is_set_by_sluice

LONGEST_PASSWORD: Final = 1024
MOST_EARLIER: Final = 10
"""Earlier passwords that a User's Secret remembers for the next revocation."""
MOST_IN_STATUS: Final = 100
REVOKED_PASSWORDS: Final = "RevokedPassword:"
"""Prefix of the pseudo-principals whose ACLs record revoked passwords."""
_ITERATIONS: Final = 210_000
_FINGERPRINT_BYTES: Final = 4
_RESOURCE_PREFIX: Final = "sluice-revoked:"


def compute_fingerprint(password: str, salt: str) -> str:
    """A salted hash that takes long to compute, and is so short that countless passwords have it."""
    digest = hashlib.pbkdf2_hmac("sha512", password.encode(), salt.encode(), _ITERATIONS)
    return f"{salt}-{digest[:_FINGERPRINT_BYTES].hex()}"


def list_salts(fingerprints: Iterable[str]) -> list[str]:
    """The salts of fingerprints, each once."""
    return list(dict.fromkeys(digest.partition("-")[0] for digest in fingerprints))


class RevokedPassword(NamedTuple):
    """The fingerprint of a revoked password. ``successor``, the login that followed, identifies the revocation."""

    successor: str
    fingerprint: str

    @classmethod
    def parse(cls, text: str) -> RevokedPassword:
        """Read an entry of ``status.revokedPasswords``."""
        successor, _, fingerprint = text.rpartition("/")
        return cls(successor, fingerprint)

    def __str__(self) -> str:
        return f"{self.successor}/{self.fingerprint}"

    def build_acl(self, user: str) -> AclBinding:
        """The marker ACL that stores this record in Kafka. It grants nothing, and works with every version."""
        name = _RESOURCE_PREFIX + quote(str(self), safe="")  # ZooKeeper can't store a name with a slash
        principal = f"{REVOKED_PASSWORDS}{user}"
        return AclBinding("TransactionalId", name, "Literal", principal, "*", "Describe", "Allow")


def list_revoked(user: User, acls: Iterable[AclBinding] = ()) -> list[RevokedPassword]:
    """The User's revoked passwords, from its status and from its marker ``acls``."""
    in_kafka = sorted(unquote(acl.name.removeprefix(_RESOURCE_PREFIX)) for acl in acls)
    return [RevokedPassword.parse(text) for text in dict.fromkeys([*user.status.revoked_passwords, *in_kafka])]


def find_password_flaw(value: bytes) -> str | None:
    """The reason that the value of a Secret's key can't be a password, with the remedy; or None."""
    try:
        text = value.decode()
    except UnicodeDecodeError:
        return "isn't valid UTF-8 text: write the password again"
    if not text.strip():
        return "is empty: write the password into it"
    if text.endswith(("\n", "\r")):
        return "ends with a line break, which some clients would send and others wouldn't: write it with printf %s"
    if not text.isprintable():
        return "contains a line break or another invisible character: write only the password into it"
    if len(text) > LONGEST_PASSWORD:
        return f"has more than {LONGEST_PASSWORD:,} characters: write a shorter password into it"
    return None


def describe_source(user: User) -> str:
    """The Secret and key that have the User's password, in words for a message."""
    source = user.spec.password_secret_ref
    return f"key {source.key} of Secret {source.name}" if source else "the User's Secret"


def describe_revoked(user: User) -> str:
    """The message of a User that brings a revoked password."""
    return (
        f"{describe_source(user)} contains a password that was revoked, so Sluice won't set it in Kafka. Write a "
        "new password into the Secret"
    )


def explain_other_mechanism(user: User, observed: ObservedUser) -> str | None:
    """The reason not to take over a principal whose clients may log in by a mechanism that Sluice would delete."""
    name, others = user_name(user), sorted(observed.scram.keys() - {SCRAM})
    if not others or is_set_by_sluice(name, observed.scram):
        return None
    return (
        f"{principal(name)} has a password for {others[0]}, but Sluice keeps only {SCRAM} passwords, so clients could "
        f"lose their access. Move the clients to {SCRAM}, and delete the password for {others[0]} in Kafka. "
        "Alternatively, set authentication: External, so that Sluice doesn't change any password"
    )


def has_login_ended(found: FoundCredentials) -> bool:
    """Whether Kafka no longer accepts the login in the User's Secret, as when the Secret is from a backup."""
    return found.issued is not None and bool(found.listed or found.all_ended) and found.issued.login not in found.listed


def find_followed_successor(
    user: User, cluster: Cluster, found: FoundCredentials, observed: ObservedUser
) -> str | None:
    """For a standby's User without a valid login, return the login that its last revocation chose to follow it.

    Return None if the cluster was never a standby, or if the User has a valid login other than the one that is being
    created. A standby applies its primary's last revocations during the promotion, so this case also occurs after the
    promotion.
    """
    unfinished = {user.status.next_login.name} if user.status.next_login else set()
    if get_standby_status(cluster) is None or set(found.listed) - unfinished:
        return None
    if found.last_revocation is not None:
        return found.last_revocation.successor
    return next((login for login, state in observed.principals.items() if has_placeholder(state.scram)), None)


def keep_login(
    user: User,
    found: FoundCredentials,
    replacement: LoginReplacement | None,
    with_password: Collection[str],
    now: datetime,
) -> tuple[FoundCredentials, LoginReplacement | None]:
    """For a User that brings its password, cancel a due rotation if Kafka has a valid login that it can keep.

    Return the credentials with that login and no replacement. Otherwise return both arguments unchanged.
    ``with_password`` are the logins that have a password in Kafka.
    """
    if replacement is None or replacement.cause is not Cause.ROTATION:
        return found, replacement
    # Without any listed logins, the User's plain name is valid, unless it has been ended.
    own_name = [] if found.revoked or found.all_ended else [user_name(user)]
    valid_logins = found.listed or own_name
    replaced = {entry.name for entry in user.status.former_logins}
    keepable = [login for login in valid_logins if login in with_password and login not in replaced]
    in_status = user.status.login
    if in_status is not None and in_status.name in keepable:
        login = in_status.name
        since = in_status.since
    elif len(keepable) == 1:
        login = keepable[0]
        since = now
    else:
        return found, replacement
    issued = found.issued or IssuedLogin(login=login, since=since, rotate=user.status.rotate, revoke=user.status.revoke)
    issued = issued.model_copy(update={"login": login, "since": since})
    return replace(found, issued=issued), None


def may_have_own_name(user: User, found: FoundCredentials, observed: ObservedUser, *, was_revoked: bool) -> bool:
    """Whether a User's first login can be its plain name. After a revocation, old connections would revive."""
    revoked = was_revoked or found.revoked or found.all_ended or user.status.revoked_passwords
    return not revoked and user_name(user) not in observed.lookalikes


def warn_of_name(user: User, login: str) -> str:
    """A note for the condition if a User's own password is valid only with a rotated login name; otherwise empty."""
    if user.spec.password_secret_ref is None or login == user_name(user):
        return ""
    return f"clients have to log in with the user name {login}, because the password isn't valid for {user_name(user)}"
