"""``user list`` and ``user show``, which need only Kubernetes."""

from collections.abc import Iterator
from datetime import UTC, datetime

from sluice.api.base import API_VERSION
from sluice.api.objects import InvalidSpecError
from sluice.cli.browse.watch_flag import keep_live
from sluice.cli.kubernetes import require_namespace, with_kubernetes
from sluice.cli.printing import format_fields, format_output, format_table, join_sections
from sluice.cli.usage_errors_and_suggestions import describe_bad_name, fail
from sluice.kube.client import Kube
from sluice.plan.browse.user_view import UserDetails, detail_user
from sluice.plan.text import format_bytes, join_some
from sluice.plan.times import format_duration, format_time


@with_kubernetes
async def show_users(
    kube: Kube, name: str | None, everywhere: bool, output: str | None, watch: bool, namespace: str
) -> None:
    """Print the User of this name, or for None a list of Users."""

    async def render() -> str:
        if name is not None:
            return await _render_user(kube, namespace, name, output)
        return await _render_users(kube, None if everywhere else namespace, output)

    try:
        print(await (keep_live(render, output=output) if watch else render()))
    except InvalidSpecError as error:
        fail(f"a User can't be read by this version: {error}. Upgrade the command")


async def _render_user(kube: Kube, namespace: str, name: str, output: str | None) -> str:
    now = datetime.now(UTC)
    body = None if describe_bad_name("User", name) else await kube.get(API_VERSION, "User", namespace, name)
    if body is None:
        fail(f"User {namespace}/{name} doesn't exist: kubectl sluice user list -A shows the Users")
    user = detail_user(body, now)
    return format_output(user.as_json(), output) if output else _format_user(user, now)


async def _render_users(kube: Kube, namespace: str | None, output: str | None) -> str:
    """The Users of a namespace, or for None those of all namespaces."""
    now = datetime.now(UTC)
    users = [detail_user(body, now) for body in await kube.list(API_VERSION, "User", namespace)]
    if not users and namespace is not None:
        await require_namespace(kube, namespace)
    if output:
        return format_output({"users": [user.as_json() for user in users]}, output)
    if users:
        return _format_users(users, now)
    return "no User anywhere" if namespace is None else f"no User in namespace {namespace}"


def _format_users(users: list[UserDetails], now: datetime) -> str:
    rows = (
        (
            f"{user.object.namespace}/{user.object.name}",
            user.cluster,
            user.authentication,
            _age(user.login.since, now) if user.login else "-",
            _rate(user.slowed_bytes_per_second or user.quotas.producer_byte_rate) or "-",
            ", ".join(trouble.reason for trouble in user.object.troubles),
        )
        for user in users
    )
    return format_table(
        ("USER", "CLUSTER", "AUTHENTICATION", "LOGIN AGE", "WRITE LIMIT", "TROUBLE"), rows, wrap_last=True
    )


def _format_user(user: UserDetails, now: datetime) -> str:
    logins = format_table(("LOGIN", "STATE", "FOR", "UNTIL", "USE"), _list_logins(user, now), wrap_last=True)
    acls = format_table(("PERMISSION", "RESOURCE", "NAME", "HOST", "OPERATIONS"), _list_acls(user), wrap_last=True)
    return join_sections(format_fields(_list_fields(user)), logins, acls or "It has no ACLs.")


def _list_fields(user: UserDetails) -> Iterator[tuple[str, str]]:
    yield "User", f"{user.object.namespace}/{user.object.name}, {user.principal} in cluster {user.cluster}"
    secret = f", in Secret {user.secret_name}" if user.secret_name else ""
    yield "Credentials", user.authentication + secret
    if user.certificate_expires:
        yield "Certificate", f"expires at {format_time(user.certificate_expires)}"
    if user.tokens:
        yield "Tokens", f"subject {user.tokens.subject}, audience {user.tokens.audience}"
    yield "Workloads", ", ".join(f"{restart.workload} ({restart.state})" for restart in user.workloads)
    yield "Limits", _describe_limits(user)
    if slowed := _rate(user.slowed_bytes_per_second):
        yield "Slowed", f"writes are limited to {slowed} on each broker at the moment"
    for trouble in user.object.troubles:
        yield "Trouble", str(trouble)


def _describe_limits(user: UserDetails) -> str:
    quotas = user.quotas
    limits = []
    if quotas.producer_byte_rate is not None:
        limits.append(f"writes {_rate(quotas.producer_byte_rate)}")
    if quotas.consumer_byte_rate is not None:
        limits.append(f"reads {_rate(quotas.consumer_byte_rate)}")
    if quotas.request_percentage:
        limits.append(f"requests {quotas.request_percentage}% of a thread")
    return f"{', '.join(limits)}, on each broker" if limits else "none of its own"


def _list_acls(user: UserDetails) -> Iterator[tuple[str, ...]]:
    for acl in user.acls:
        name = acl.name or "-"
        if acl.pattern == "Prefixed":
            name += "*"
        yield acl.permission, acl.resource, name, acl.host, ", ".join(acl.operations)


def _list_logins(user: UserDetails, now: datetime) -> Iterator[tuple[str, ...]]:
    if (login := user.login) is not None:
        until = format_time(login.rotate_at) if login.rotate_at else "-"
        yield login.name, "current", _age(login.since, now), until, "in the Secret"
    for previous in user.former_logins:
        use = {True: "in use", False: "not in use", None: "unknown"}[previous.in_use]
        if previous.last_used:
            use += f", last seen at {format_time(previous.last_used)}"
        hosts = [client.address for client in previous.clients or ()]
        if not hosts:
            hosts = [member.host for member in previous.members or ()]
        if hosts:
            use += f", from {join_some(hosts)}"
        until = format_time(previous.ends_at_latest) if previous.ends_at_latest else "-"
        yield previous.name, "replaced", _age(previous.replaced_at, now), until, use


def _age(since: datetime, now: datetime) -> str:
    """An age in whole minutes. With seconds, ``-w`` would append a new view to a pipe every time that it looks."""
    minutes = int((now - since).total_seconds()) // 60
    return format_duration(minutes * 60) if minutes > 0 else "<1m"


def _rate(bytes_per_second: int | None) -> str | None:
    return None if bytes_per_second is None else f"{format_bytes(bytes_per_second)}B/s"
