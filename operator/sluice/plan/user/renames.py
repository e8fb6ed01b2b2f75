"""The rules for a User that takes over the credentials of a deleted User, and the messages about that."""

from collections.abc import Sequence

from sluice.api.keys import REVOKE_ANNOTATION, ROTATE_ANNOTATION
from sluice.api.objects import Cluster, ConsumerGroup, Key, User
from sluice.manifests.tokens import token_file
from sluice.plan.tenant.prefixes import explain_refused_external
from sluice.plan.text import join_some
from sluice.plan.user.acl_and_quota_changes import principal, user_name
from sluice.plan.user.external_rotation import logins_in_status
from sluice.plan.user.open_listeners import list_naming_listeners
from sluice.plan.user.refusal import explain_foreign_user, explain_refused_name, explain_unusable_none
from sluice.plan.user.rotation import find_ignored, revocation_due


def original_name(user: User) -> str:
    """The object name that clients know: in the default name of the Secret, and in the path of a token."""
    return user.status.original_name or user.name


def explain_other_credentials(old: User, new: User) -> str | None:
    """The reason that the old User's credentials don't fit the new User's spec; None if they do."""
    if new.spec.authentication is not old.spec.authentication:
        return "its spec.authentication differs"
    # Admission has checked that the new User's author may read the password only if the User refers to it too.
    if old.spec.password_secret_ref not in (None, new.spec.password_secret_ref):
        return "its spec.passwordSecretRef differs"
    return None


def explain_unfit_successor(old: User, new: User, cluster: Cluster) -> str | None:
    """The reason that a User of the same namespace can't take over the old User's credentials; None if it can."""
    if (why := explain_other_credentials(old, new)) is not None:
        return why
    refusals = [
        explain_refused_name(new.spec, user_name(new)),
        explain_unusable_none(new.spec, new.namespace, cluster),
        explain_refused_external(cluster, new.namespace, new.spec),
    ]
    if new.namespace != cluster.namespace:
        refusals.append(explain_foreign_user(new.spec))
    return "its spec isn't allowed for a new User" if any(refusals) else None


def list_open_requests(user: User, cluster: Cluster) -> dict[str, str]:
    """The User's rotate and revoke annotations that its status doesn't show as carried out or ignored."""
    ignored = find_ignored(user, cluster)
    fulfilled = {ROTATE_ANNOTATION: user.status.rotate, REVOKE_ANNOTATION: user.status.revoke}
    requests = {}
    for annotation, last_value in fulfilled.items():
        value = user.annotations.get(annotation)
        if value and value != last_value and annotation not in ignored:
            requests[annotation] = value
    return requests


def has_open_revocation(user: User) -> bool:
    """Whether somebody has asked to revoke credentials that may still work."""
    request = revocation_due(user)
    if request is None:
        return False
    begun = user.status.next_login
    return begun is None or begun.revoke != request or not begun.others_ended


def describe_remaining_logins(user: User) -> str:
    """A sentence on the access that a deleted User leaves in Kafka; empty if the User was never applied."""
    if user.status.user_name is None:
        return ""
    logins = sorted(logins_in_status(user)) or [user.status.user_name]
    return f"clients that log in as {' or '.join(logins)} keep their access"


def describe_takeover(old: User) -> str:
    """The message of a User that has just taken over from a deleted one."""
    return (
        f"this User has taken over {principal(user_name(old))} from the deleted {old.key}. Clients keep their access, "
        "and their credentials remain valid"
    )


def explain_remaining_user(old: User, new: Key, cluster: Cluster, groups: Sequence[ConsumerGroup]) -> str | None:
    """The reason that a renamed User can't be removed yet; None if nothing refers to its name any more.

    ``groups``: the ConsumerGroups whose backpressure refers to the old User.
    """
    references = [f"listener {name} of {cluster.key}" for name in list_naming_listeners(cluster, old)]
    references += [f"spec.backpressure.users of {group.key}" for group in groups]
    if not references:
        return None
    return (
        f"{new} has taken over from this User, which remains for as long as other objects refer to it. Replace "
        f"{old.name} with {new.name} in {join_some(references)}. Do that even if you want to undo the rename, "
        f"because this User can't be restored, and deleting {new} would end the clients' access"
    )


def warn_of_inherited_names(user: User, secret: str | None) -> list[str]:
    """Sentences about the names that a renamed User keeps, although its manifest would give it other names."""
    if user.status.original_name is None or secret is None:
        return []
    notes = []
    if user.spec.secret_name is None:
        notes.append(
            f"the Secret keeps the name {secret} from before this User was renamed. Set spec.secretName: {secret}, "
            "because otherwise the name changes if this User is recreated or restored from a backup"
        )
    if user.spec.authentication.by_token:
        notes.append(
            f"the Secret keeps the token path {token_file(original_name(user))} from before this User was renamed. "
            f"Also mount the token at {token_file(user.name)}, because that path applies if this User is recreated or "
            "restored from a backup"
        )
    return notes
