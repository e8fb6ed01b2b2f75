"""A User's logins, ACLs and limits, from its object alone. No part of its Secret is among them."""

from dataclasses import dataclass
from datetime import datetime

from sluice.api.body import Body
from sluice.api.keys import FormerLogin, Login
from sluice.api.objects import User, cluster_key, parse
from sluice.api.restarts import Restart
from sluice.api.tokens import UserTokens
from sluice.api.user import Acl, Quotas
from sluice.plan.browse.object_views import JsonView, ObjectSummary, summarise_object
from sluice.plan.user.acl_and_quota_changes import principal, user_name


@dataclass(frozen=True, kw_only=True)
class UserDetails(JsonView):
    """A User. ``quotas`` are its own; while groups slow it, it may only write ``slowed_bytes_per_second``."""

    object: ObjectSummary
    cluster: str
    principal: str
    authentication: str
    secret_name: str | None
    certificate_expires: datetime | None
    login: Login | None
    former_logins: tuple[FormerLogin, ...]
    tokens: UserTokens | None
    workloads: tuple[Restart, ...]
    acls: tuple[Acl, ...]
    quotas: Quotas
    slowed_bytes_per_second: int | None


def detail_user(body: Body, now: datetime) -> UserDetails:
    """All about a User.

    Raises:
        InvalidSpecError: this release can't read its spec.
    """
    user: User = parse(body, to_act=False)
    spec, status, cluster = user.spec, user.status, cluster_key(user.spec.cluster_ref, user.namespace)
    return UserDetails(
        object=summarise_object(body, now),
        cluster=f"{cluster.namespace}/{cluster.name}",
        principal=principal(user_name(user)),
        authentication=spec.authentication.value,
        secret_name=status.secret_name,
        certificate_expires=status.certificate_not_after,
        login=status.login,
        former_logins=tuple(status.former_logins),
        tokens=status.tokens,
        workloads=tuple(status.restarts),
        acls=tuple(spec.acls),
        quotas=spec.quotas or Quotas(),
        slowed_bytes_per_second=None if status.slowed is None else status.slowed.bytes_per_second,
    )
