"""Token subjects: which one a User gets, whether its namespace may use it, and from when its tokens are valid.

In Kafka, ACLs give a subject to a principal and revoke its older tokens. There a subject has its realm in front:
``kubernetes/system:serviceaccount:shop:billing``. broker_image/README.md has the contract with the brokers.
"""

from collections.abc import Collection, Iterable
from dataclasses import dataclass
from datetime import UTC, datetime
from fnmatch import fnmatchcase

from sluice.api.keys import REVOKE_ANNOTATION
from sluice.api.listener import Listener
from sluice.api.objects import Cluster, User
from sluice.api.reasons import Reason
from sluice.api.tokens import UserTokens
from sluice.plan.kafka_types import AclBinding
from sluice.plan.login_classes import explain_missing_keys
from sluice.plan.problem import Problem
from sluice.plan.text import name_items
from sluice.plan.token_realms import audience_of, realm_of, token_listeners
from sluice.plan.user.acl_and_quota_changes import principal, user_name
from sluice.plan.user.rotation import read_key_request


@dataclass(frozen=True)
class SubjectState:
    """The owners and revocation times of a token subject, as marker ACLs in Kafka record them.

    Attributes:
        holders: names of the principals that have it. Brokers accept its tokens only while there is exactly one.
        cutoffs: seconds since 1970 before which its tokens are revoked. Zero only records that it had a holder.
    """

    holders: Collection[str] = ()
    cutoffs: Collection[int] = ()


def subjects_principal(user: str) -> str:
    """Principal of the ACLs that list a user's subjects."""
    return f"Token:{user}"


def subject_owner_acl(subject: str, user: str) -> AclBinding:
    """The ACL by which tokens with this subject log in as a user."""
    return AclBinding("User", subject, "Literal", subjects_principal(user), "*", "Describe", "Allow")


def cutoff_acl(subject: str, seconds: int) -> AclBinding:
    """The ACL that revokes a subject's tokens from before a time. It outlasts the User, as the tokens may."""
    return AclBinding("User", subject, "Literal", f"TokensBefore:{seconds}", "*", "Describe", "Allow")


def subjects_in(user: str, acls: Iterable[AclBinding]) -> list[str]:
    """The token subjects that these marker ACLs map to a user."""
    return sorted(acl.name for acl in acls if acl == subject_owner_acl(acl.name, user))


def state_in(subject: str, acls: Iterable[AclBinding]) -> SubjectState:
    """Read a token subject's owners and cutoffs from marker ACLs."""
    named = [(acl, acl.principal.partition(":")[2]) for acl in acls]
    return SubjectState(
        sorted(name for acl, name in named if acl == subject_owner_acl(subject, name)),
        sorted(int(name) for acl, name in named if name.isdecimal() and acl == cutoff_acl(subject, int(name))),
    )


@dataclass(frozen=True)
class SubjectClaim:
    """The token subject that a User asks for, with the listener that accepts tokens of its issuer."""

    listener: Listener
    subject: str

    @property
    def in_kafka(self) -> str:
        """The subject as ACLs name it, with its realm in front."""
        return f"{realm_of(self.listener)}/{self.subject}"


@dataclass(frozen=True)
class PreparedSubject:
    """The token subject that a User is about to get, after its previous tokens have ended.

    Attributes:
        claim: the subject and its listener; None if the User has no tokens.
        state: the subject's owners and cutoffs in Kafka.
        refused: why the User can't have the subject.
    """

    claim: SubjectClaim | None = None
    state: SubjectState = SubjectState()
    refused: Problem | None = None


def claim_of(cluster: Cluster, user: User, present: str | None, usual: str | None) -> SubjectClaim | Problem | None:
    """Return the token subject that a User requests, or the problem with it; None if the User doesn't use tokens.

    ``present`` is the name of the listener that the User's Secret contains now. ``usual`` is the name of the listener
    that the Secret gets if ``spec.listener`` isn't set.
    """
    spec = user.spec
    if not spec.authentication.by_token:
        return None
    if cluster.spec.external is not None:
        return Problem(
            Reason.INVALID_SPEC,
            f"MessagingCluster {cluster.name} is external, so Sluice can't make its brokers accept tokens: use"
            " authentication: SCRAM-SHA-512 or External",
        )
    fitting = {entry.name: entry for entry in cluster.spec.listeners if entry.authentication is spec.authentication}
    # A realm identifies an issuer and an audience. If there are several, the listener must not be guessed.
    if spec.listener is None and present not in fitting and len(set(map(realm_of, fitting.values()))) > 1:
        return Problem(
            Reason.INVALID_SPEC,
            f"{name_items('listener', sorted(fitting), 'accept')} tokens of different issuers or audiences: set "
            "spec.listener to the listener that this subject belongs to",
        )
    listener = fitting.get(spec.listener or usual or "")
    if listener is None:
        message = (
            f"{cluster.key} has no listener with authentication {spec.authentication.value}: add one to its"
            " spec.listeners, or choose another authentication"
        )
        return Problem(Reason.INVALID_SPEC, message, waiting=True)
    if not cluster.status.logins:
        return Problem(Reason.CLUSTER_NOT_READY, explain_missing_keys(cluster), waiting=True)
    own = f"system:serviceaccount:{user.namespace}:{spec.service_account_name}"
    return SubjectClaim(listener, own if listener.oidc is None else spec.subject or "")


def issuer_change_problem(user: User, claim: SubjectClaim, owned: Collection[str]) -> Problem | None:
    """A problem if the User would silently move to another issuer, where its subject may be another client.

    ``owned``: the User's subjects in Kafka.
    """
    had = user.status.tokens
    if had is None or user.spec.listener is not None or claim.listener.oidc is None or claim.in_kafka in owned:
        return None
    if had.listener == claim.listener.name or had.subject != claim.subject:
        return None
    return Problem(
        Reason.INVALID_SPEC,
        f"this User used the tokens of listener {had.listener}, but listener {claim.listener.name} accepts tokens of "
        f"another issuer or audience: if the subject {claim.subject} identifies the same client on that listener, set "
        f"spec.listener: {claim.listener.name}",
    )


def may_claim(cluster: Cluster, namespace: str, claim: SubjectClaim) -> bool:
    """Whether the listener's ``oidc.namespaces`` lets Users of this namespace use the subject."""
    oidc = claim.listener.oidc
    if oidc is None or namespace == cluster.namespace:
        return True
    patterns = [pattern for grant in oidc.namespaces if grant.namespace == namespace for pattern in grant.subjects]
    return any(fnmatchcase(claim.subject, pattern.replace("[", "[[]").replace("?", "[?]")) for pattern in patterns)


def withdrawn_claim(cluster: Cluster, user: User) -> SubjectClaim | None:
    """Return the token subject in a User's status if its namespace may no longer use it, and otherwise None.

    The subject is checked against the listener that the status records. If that listener was removed, the tokens still
    work on the other listeners with the same audience, so those are checked instead.
    """
    if (had := user.status.tokens) is None:
        return None
    with_same_audience = [entry for entry in token_listeners(cluster) if audience_of(cluster, entry) == had.audience]
    recorded = [entry for entry in token_listeners(cluster) if entry.name == had.listener]
    claims = [SubjectClaim(entry, had.subject) for entry in recorded or with_same_audience]
    allowed = {claim.in_kafka for claim in claims if may_claim(cluster, user.namespace, claim)}
    return next((claim for claim in claims if claim.in_kafka not in allowed), None)


def find_subject_problem(cluster: Cluster, user: User, claim: SubjectClaim, state: SubjectState) -> Problem | None:
    """The reason that the User can't have its subject, with the remedy; None if it can."""
    if not may_claim(cluster, user.namespace, claim):
        return Problem(
            Reason.OUTSIDE_TENANT,
            f"listener {claim.listener.name} of {cluster.key} doesn't allow namespace {user.namespace} to use the "
            f"subject {claim.subject}, so clients can't log in as this User. Ask the cluster's owner to add the "
            "subject to oidc.namespaces",
        )
    if others := sorted(set(state.holders) - {user_name(user)}):
        return Problem(
            Reason.CONFLICT,
            f"the subject {claim.subject} belongs to {principal(others[0])}, and a token can identify only one User: "
            "specify another subject or ServiceAccount, or delete one of the two Users",
        )
    return None


def open_revocation(user: User, answered: str | None) -> str | None:
    """The revoke annotation's value, unless the status or the Secret (``answered``) shows it as fulfilled."""
    value = read_key_request(user, REVOKE_ANNOTATION)
    return value if value and value not in (user.status.revoke, answered) else None


def subjects_to_revoke(user: User, asked: str, owned: Collection[str], wanted: Collection[str]) -> list[str]:
    """The subjects whose tokens the request ``asked`` has yet to revoke, of those that the User has or is to get."""
    return sorted({*owned, *wanted}.difference(owned if asked == user.status.tokens_revoke else ()))


def revocation_cutoff(now: datetime) -> int:
    """The cutoff that revokes every token issued until now: tokens have their time in whole seconds."""
    return int(now.timestamp()) + 1


def cutoff_of(user: User, claim: SubjectClaim, state: SubjectState, now: datetime) -> int:
    """The Unix time in seconds before which the User's tokens are refused; zero if all are accepted.

    If the subject had another owner, that is at least the User's creation time. The status brings back a revocation
    that a restored Kafka has forgotten.
    """
    times = list(state.cutoffs)
    if times and user_name(user) not in state.holders:
        times.append(int(user.created.timestamp()))
    had = user.status.tokens
    if had and had.not_before and had.subject == claim.subject and had.not_before <= now:
        times.append(int(had.not_before.timestamp()))
    return max(times, default=0)


def tokens_status(cluster: Cluster, claim: SubjectClaim, cutoff: int) -> UserTokens:
    """The User's ``status.tokens``."""
    return UserTokens(
        subject=claim.subject,
        audience=audience_of(cluster, claim.listener),
        listener=claim.listener.name,
        not_before=datetime.fromtimestamp(cutoff, UTC) if cutoff else None,
    )
