"""``sluice status``: prints each cluster, every object with its problems, and the groups' lag. It only reads."""

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from typing import Final

from sluice.api.base import API_VERSION
from sluice.api.body import Body, status_of
from sluice.api.objects import KINDS, Key, clusters_of, key_of, ready_condition
from sluice.api.reasons import Reason
from sluice.api.storage_status import BrokerStorage, Room
from sluice.browse.listings_groups import read_group_rows
from sluice.browse.listings_sources import ListingSources, index_by_kafka_name
from sluice.browse.session import BrowseError, KafkaSession
from sluice.browse.user_secret_access import KafkaAction, KafkaNeed, NamedUser, find_named_user, open_session
from sluice.cli.browse.group_table import format_groups
from sluice.cli.browse.listing_session import Printout, print_or_watch
from sluice.cli.kubernetes import current_namespace, open_kubernetes, require_namespace
from sluice.cli.printing import format_fields, format_output, format_table, join_sections
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kafka.errors import KafkaError
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.manifests.metadata import decode_secret
from sluice.plan.browse.cluster_view import ClusterSummary, NodeSummary, describe_listener, summarise_cluster
from sluice.plan.browse.group_views import GroupListing
from sluice.plan.browse.object_views import summarise_object
from sluice.plan.doctor.object_advice import is_dry_run, is_finished, is_standing_by
from sluice.plan.doctor.open_listeners import read_open_listeners
from sluice.plan.doctor.rebalance_advice import diagnose_imbalance
from sluice.plan.text import format_count, join_some, name_items
from sluice.plan.times import format_duration
from sluice.plan.user.open_listener_messages import describe_listener_use

LAG_SECONDS: Final = 5.0
"""Time that Kafka has to tell the lag of all groups."""
_SESSIONS_AT_ONCE: Final = 8
_WATCH_SECONDS: Final = 5.0
_DISK_STATES: Final = {Room.ENOUGH: "enough free space", Room.FILLING: "filling up", Room.LOW: "low on space"}


def run_status(
    namespace: str | None,
    everywhere: bool,
    context: str | None,
    output: str | None = None,
    *,
    watch: bool = False,
    user: str | None = None,
    cluster: str | None = None,
) -> int:
    """Print Sluice's objects in one or all namespaces; exit code 0 if all active objects are ready."""
    scope = None if everywhere else namespace or current_namespace(context)

    async def show() -> int:
        async with open_kubernetes(context) as kube:
            named = None
            if user is not None:
                named = await find_named_user(kube, namespace or current_namespace(context), user, cluster)
            return await print_or_watch(
                lambda: _read_status(kube, scope, output, named), output, watch=watch, seconds=_WATCH_SECONDS
            )

    try:
        return asyncio.run(show())
    except BrowseError as error:
        fail(str(error))


async def _read_status(kube: Kube, scope: str | None, output: str | None, named: NamedUser | None) -> Printout:
    """Render the status of the namespace ``scope``, or of all namespaces if it is None.

    The exit code is 1 if an active object is neither ready nor standing by, or if the user may not list a kind.
    """
    where = "in any namespace" if scope is None else f"in namespace {scope}"
    bodies, hidden = await _list_objects(kube, scope)
    notes = []
    if hidden:
        notes.append(f"You don't have permission to list {', '.join(hidden)} {where}, so these objects aren't shown.")
    running = _list_active(bodies)
    is_well = all(ready_condition(body).get("status") == "True" or is_standing_by(body) for body in running)
    code = 0 if is_well and not hidden else 1
    if output is not None:
        items = [_without_managed_fields(body) for body in bodies]
        return Printout(format_output({"apiVersion": "v1", "kind": "List", "items": items}, output), notes, code)
    if not bodies:
        text = f"no Sluice objects found {where}"
        if hidden:
            text += " that you have permission to list"
        return Printout(text, notes, code)
    notes += _note_running_replays(running)
    text, lag_notes = await _format_sections(kube, bodies, named, with_namespace=scope is None)
    return Printout(text, [*notes, *lag_notes], code)


async def _format_sections(
    kube: Kube, bodies: Sequence[Body], named: NamedUser | None, *, with_namespace: bool
) -> tuple[str, list[str]]:
    """The sections on clusters, objects, groups and finished jobs, and the notes from reading the groups' lag."""
    listings = await _read_lags(kube, [body for body in bodies if body["kind"] == "ConsumerGroup"], named)
    sections = await _format_clusters(kube, bodies)
    running = _list_active(bodies)
    sections.append(format_objects(running, with_namespace=with_namespace))
    sections.append(format_groups(row for listing in listings for row in listing.groups))
    if finished := [body for body in bodies if is_finished(body) and not is_dry_run(body)]:
        sections.append(f"Finished jobs:\n{format_objects(finished, with_namespace=with_namespace)}")
    if dry_runs := list(filter(is_dry_run, bodies)):
        sections.append(f"Dry runs:\n{format_objects(dry_runs, with_namespace=with_namespace)}")
    notes = dict.fromkeys(note for listing in listings for note in listing.notes)
    return join_sections(*sections), list(notes)


def _list_active(bodies: Sequence[Body]) -> list[Body]:
    """The objects whose readiness matters: all but finished jobs and dry runs."""
    return [body for body in bodies if not is_finished(body) and not is_dry_run(body)]


def _note_running_replays(bodies: Sequence[Body]) -> list[str]:
    """A note on replays that aren't ready only because they haven't finished. Scripts wait for the exit code 0."""
    names = [
        body["metadata"]["name"]
        for body in bodies
        if body["kind"] == "ReplayJob"
        and ready_condition(body).get("reason") == Reason.RUNNING
        and not (body["status"].get("progress") or {}).get("outage")
    ]
    why = "a ReplayJob becomes ready only when it completes, so this command exits with code 1 until then"
    return [f"{name_items('ReplayJob', names, 'are')} running normally: {why}"] if names else []


def format_objects(bodies: Sequence[Body], *, with_namespace: bool) -> str:
    """The table of ``sluice status``: a row for each object, and a further row for each further problem."""
    rows = []
    now = datetime.now(UTC)
    for body in bodies:
        summary = summarise_object(body, now)
        ready = ready_condition(body).get("status", "Unknown")
        main_reason = (summary.reason, summary.message or "")
        reasons = [(trouble.reason, trouble.message or "") for trouble in summary.troubles]
        adds_nothing = main_reason in reasons or (reasons and main_reason == (Reason.READY, ""))
        if not adds_nothing:
            reasons.insert(0, main_reason)
        rows += [(summary.namespace, summary.kind, summary.name, ready, *reason) for reason in reasons]
    first_column = 0 if with_namespace else 1
    headings = ("NAMESPACE", "KIND", "NAME", "READY", "REASON", "MESSAGE")
    return format_table(headings[first_column:], (row[first_column:] for row in rows), wrap_last=True)


async def _format_clusters(kube: Kube, bodies: Sequence[Body]) -> list[str]:
    """A section for each cluster among the objects, and for each that they use."""
    own = {key_of(body): body for body in bodies if body["kind"] == "MessagingCluster"}
    sections = []
    for key in sorted({*own, *(key for body in bodies for key in clusters_of(body))}):
        try:
            body = own.get(key) or await kube.get(API_VERSION, *key)
        except ForbiddenError:
            sections.append(
                format_fields([("Cluster", f"{key.namespace}/{key.name}, which you don't have permission to read")])
            )
            continue
        if body is not None:  # otherwise its objects say that it is missing
            summary = summarise_cluster(body, datetime.now(UTC), await _read_ca_expiry(kube, body))
            fields = format_fields(_describe_cluster(summary, with_troubles=key not in own))
            sections.append("\n".join([fields, *_format_open_listeners(body), *_format_advice(body)]))
    return sections


def _format_open_listeners(cluster: Body) -> Iterator[str]:
    """The lines on each listener without authentication: its clients, and the reason if it allows nothing."""
    for status in read_open_listeners(cluster):
        use = describe_listener_use(status, datetime.now(UTC))
        yield format_fields([("Open listener", f"{status.name} (User {status.user}): {use}")])
        if status.closed is not None:
            yield format_fields([("", f"{status.name} allows nothing: {status.closed}")])


def _format_advice(cluster: Body) -> Iterator[str]:
    """The lines on a rebalance that would help. The command isn't wrapped, so that it can be copied."""
    for finding in diagnose_imbalance(cluster):
        yield format_fields([("Balance", f"{finding.what}. To see what a rebalance would do, run:")])
        yield f"{'':<15}{finding.next}"


async def _read_ca_expiry(kube: Kube, cluster: Body) -> datetime | None:
    """The end of the CA that clients trust, from its public Secret, where the status doesn't have it."""
    status = status_of(cluster)
    if "keys" not in status and "caSecretName" in status:
        from sluice.kube.pki import certificate_expiry  # late: it loads cryptography

        with suppress(ForbiddenError):  # shown as unknown
            secret = await kube.get("v1", "Secret", cluster["metadata"]["namespace"], status["caSecretName"])
            return certificate_expiry(decode_secret(secret).get("ca.crt", ""))
    return None


def _describe_cluster(cluster: ClusterSummary, *, with_troubles: bool) -> Iterator[tuple[str, str]]:
    yield "Cluster", _summarize_cluster(cluster)
    if cluster.standby:
        yield "Standby", cluster.standby.describe()
    nodes = [_describe_node(node, is_active=node.name == cluster.active_controller) for node in cluster.nodes]
    yield from _label_lines("Nodes", nodes)
    yield from _label_lines("Disks", _describe_disks({node.name: node.disk for node in cluster.nodes if node.disk}))
    yield from _label_lines("Addresses", [describe_listener(listener) for listener in cluster.listeners])
    yield from _label_lines("Expiry", _describe_expiries(cluster))
    if with_troubles:
        yield from _label_lines("Trouble", [str(trouble) for trouble in cluster.object.troubles])


def _label_lines(label: str, lines: Sequence[str]) -> list[tuple[str, str]]:
    """A field for each line. Only the first field shows the label."""
    return [("" if number else label, line) for number, line in enumerate(lines)]


def _summarize_cluster(cluster: ClusterSummary) -> str:
    facts = ["ready" if cluster.object.ready else "not ready"]
    if cluster.external:
        facts.append("external")
    elif cluster.version:
        facts.append(f"Kafka {cluster.version}")
    if cluster.brokers is not None:
        facts.append(format_count(cluster.brokers, "broker"))
    return f"{cluster.object.namespace}/{cluster.object.name}: {', '.join(facts)}"


def _describe_expiries(cluster: ClusterSummary) -> list[str]:
    if not cluster.certificates and not cluster.external:
        return ["unknown"]
    lines = []
    for certificate in cluster.certificates:
        renewal = f" (renewal on {certificate.renew_at:%Y-%m-%d})" if certificate.renew_at else ""
        lines.append(f"{certificate.expires:%Y-%m-%d} {certificate.what}{renewal}")
    return lines


def _describe_node(node: NodeSummary, *, is_active: bool) -> str:
    facts = ["ready" if node.ready else "not ready", " and ".join(node.roles) or "leaving"]
    if is_active:
        facts.append("active controller")
    facts += node.requests
    return f"{node.name}: {', '.join(facts)}"


def _describe_disks(disks: Mapping[str, BrokerStorage]) -> list[str]:
    """A line for each node's disk. Shared file systems with enough space, whose sizes mean little, get one line."""
    calm = [name for name, disk in disks.items() if disk.shared and disk.room is Room.ENOUGH]
    lines = [f"{name}: {_describe_disk(disk)}" for name, disk in disks.items() if name not in calm]
    if calm:
        where = "on a file system shared with other data, such as the Kubernetes node's"
        lines.append(f"{join_some(calm)}: {_DISK_STATES[Room.ENOUGH]} {where}")
    return lines


def _describe_disk(disk: BrokerStorage) -> str:
    shared = " shared with other data, such as the Kubernetes node's" if disk.shared else ""
    return f"{disk.size}{shared}, {_DISK_STATES[disk.room]} ({disk.used} used when this was first reported)"


async def _read_lags(kube: Kube, groups: Sequence[Body], named: NamedUser | None) -> list[GroupListing]:
    """Read the lag of these ConsumerGroups, and return one listing for each namespace and cluster.

    Kafka is queried with the ``named`` credentials on their cluster, and otherwise with a User of the namespace. If
    that fails, the listing is built from the objects alone, with a note that explains why the lag is unknown.
    """
    groups_by_place: dict[tuple[str, Key], list[Body]] = {}
    for body in groups:
        groups_by_place.setdefault((body["metadata"]["namespace"], next(clusters_of(body))), []).append(body)
    session_limit = asyncio.Semaphore(_SESSIONS_AT_ONCE)

    async def read(session: KafkaSession | None, namespace: str, cluster: Key) -> GroupListing:
        sources = ListingSources(kube, session, namespace, cluster)
        rows = await read_group_rows(sources, index_by_kafka_name(groups_by_place[namespace, cluster]), others=False)
        return await sources.sign(GroupListing(rows))

    async def try_kafka(namespace: str, cluster: Key) -> GroupListing:
        need = KafkaNeed(KafkaAction.DESCRIBE)
        user = named.name if named is not None and named.cluster == cluster else None
        try:
            async with (
                asyncio.timeout(LAG_SECONDS),
                session_limit,
                open_session(kube, namespace, cluster, need, user) as session,
            ):
                return await read(session, namespace, cluster)
        except TimeoutError:
            cause = (
                f"{cluster} didn't answer within {format_duration(LAG_SECONDS)}. Try kubectl sluice group list, which "
                "waits longer"
            )
        except (BrowseError, KafkaError, KubeError) as error:
            cause = str(error)
        note = (
            f"The lag is unknown: {cause}. To have the operator measure the lag of one group, run kubectl sluice "
            "group show GROUP."
        )
        return replace(await read(None, namespace, cluster), notes=(note,))

    return await asyncio.gather(*(try_kafka(*place) for place in groups_by_place))


def _without_managed_fields(body: Body) -> Body:
    """An object without its managed fields, which kubectl get leaves out as well."""
    return {**body, "metadata": {name: value for name, value in body["metadata"].items() if name != "managedFields"}}


async def _list_objects(kube: Kube, namespace: str | None) -> tuple[list[Body], list[str]]:
    """Sluice's objects in the order of their kinds, and the kinds that the person may not list."""
    bodies: list[Body] = []
    hidden: list[str] = []
    listings = await asyncio.gather(
        *(kube.list(API_VERSION, kind, namespace) for kind in KINDS), return_exceptions=True
    )
    for kind, listed in zip(KINDS, listings, strict=True):
        if isinstance(listed, ForbiddenError):
            hidden.append(f"{kind}s")
            if listed.code == 401 or len(hidden) == len(KINDS):
                raise listed
        elif isinstance(listed, BaseException):
            raise listed
        else:
            bodies += listed
    if not bodies and namespace is not None:
        await require_namespace(kube, namespace)
    return bodies, hidden
