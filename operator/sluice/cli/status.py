"""``sluice status``: each cluster, every object with its trouble, and the groups' lag, by Kubernetes alone."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final

from sluice.api.base import API_VERSION
from sluice.api.objects import KINDS, Body, InvalidSpecError, clusters_of, key_of, parse, ready_condition
from sluice.api.reasons import Reason
from sluice.browse.session import BrowseError
from sluice.cli.browse.listing_output import format_lag
from sluice.cli.browse.live import keep_live
from sluice.cli.group_show import WATCH_SECONDS, find_letters_report, request_report
from sluice.cli.kubernetes import current_namespace, open_kubernetes, require_namespace
from sluice.cli.printing import format_duration, format_fields, format_line, format_output, format_rows, join_sections
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, KubeError, NotFoundError
from sluice.kube.pki import certificate_expiry
from sluice.manifests.metadata import decode_secret
from sluice.plan.browse.cluster_view import ClusterSummary, summarise_cluster
from sluice.plan.browse.object_views import summarise_object
from sluice.plan.doctor.object_advice import is_finished
from sluice.plan.text import format_count, join_some

MOST_MEASURED: Final = 20
"""ConsumerGroups whose lag the operator is asked for; each request is written to the object."""
_ANSWER_SECONDS: Final = 5.0


def run_status(
    namespace: str | None, everywhere: bool, context: str | None, output: str | None = None, *, watch: bool = False
) -> int:
    """Print Sluice's objects in one or all namespaces; exit code 0 if all are ready, ignoring finished jobs."""
    scope = None if everywhere else namespace or current_namespace(context)

    async def show() -> int:
        async with open_kubernetes(context) as kube:

            async def render() -> str:
                return await _format_status(kube, await _list_objects(kube, scope), scope, output)

            if watch:
                await keep_live(render, output=output, seconds=WATCH_SECONDS)
            bodies = await _list_objects(kube, scope)
            print(await _format_status(kube, bodies, scope, output))
        return 0 if all(is_finished(body) or ready_condition(body).get("status") == "True" for body in bodies) else 1

    return asyncio.run(show())


async def _format_status(kube: Kube, bodies: Sequence[Body], scope: str | None, output: str | None) -> str:
    if output is not None:
        items = [_without_managed_fields(body) for body in bodies]
        return format_output({"apiVersion": "v1", "kind": "List", "items": items}, output)
    if not bodies:
        return "no object of Sluice " + ("anywhere" if scope is None else f"in namespace {scope}")
    finished = format_objects([body for body in bodies if is_finished(body)], with_namespace=scope is None)
    return join_sections(
        *await _format_clusters(kube, bodies),
        format_objects([body for body in bodies if not is_finished(body)], with_namespace=scope is None),
        await _format_lags(kube, [body for body in bodies if body["kind"] == "ConsumerGroup"]),
        finished and f"Finished jobs:\n{finished}",
    )


def format_objects(bodies: Sequence[Body], *, with_namespace: bool) -> str:
    """The table of ``sluice status``: a row for each object, and a further row for each further problem."""
    rows, now = [], datetime.now(UTC)
    for body in bodies:
        one, ready = summarise_object(body, now), ready_condition(body).get("status", "Unknown")
        own, troubles = (one.reason, one.message), [(trouble.reason, trouble.message) for trouble in one.troubles]
        says_nothing = own in troubles or (troubles and own == (Reason.READY, ""))
        rows += [(one.namespace, one.kind, one.name, ready, *why) for why in ([] if says_nothing else [own]) + troubles]
    first = 0 if with_namespace else 1
    return format_rows(("NAMESPACE", "KIND", "NAME", "READY", "REASON", "MESSAGE")[first:], (r[first:] for r in rows))


async def _format_clusters(kube: Kube, bodies: Sequence[Body]) -> list[str]:
    """A section for each cluster among the objects, and for each that they use."""
    own = {key_of(body): body for body in bodies if body["kind"] == "MessagingCluster"}
    sections = []
    for key in sorted({*own, *(key for body in bodies for key in clusters_of(body))}):
        try:
            body = own.get(key) or await kube.get(API_VERSION, *key)
        except ForbiddenError:
            sections.append(format_fields([("Cluster", f"{key.namespace}/{key.name}, which you may not read")]))
            continue
        if body is not None:  # otherwise its objects say that it is missing
            summary = summarise_cluster(body, datetime.now(UTC), await _read_ca_expiry(kube, body))
            sections.append(format_fields(_describe_cluster(summary, with_troubles=key not in own)))
    return sections


async def _read_ca_expiry(kube: Kube, cluster: Body) -> datetime | None:
    """The end of the CA that clients trust, from its public Secret, where the status doesn't have it."""
    status = cluster.get("status") or {}
    if "keys" not in status and "caSecretName" in status:
        with suppress(ForbiddenError):  # shown as unknown
            secret = await kube.get("v1", "Secret", cluster["metadata"]["namespace"], status["caSecretName"])
            return certificate_expiry(decode_secret(secret).get("ca.crt", ""))
    return None


def _describe_cluster(cluster: ClusterSummary, *, with_troubles: bool) -> Iterator[tuple[str, str]]:
    own, nodes = cluster.object, cluster.nodes
    facts = [
        "ready" if own.ready else "not ready",
        "external" if cluster.external else cluster.version and f"Kafka {cluster.version}",
        None if cluster.brokers is None else format_count(cluster.brokers, "broker"),
    ]
    yield "Cluster", f"{own.namespace}/{own.name}: {', '.join(filter(None, facts))}"
    ends = [
        f"{one.expires:%Y-%m-%d} {one.what}" + (f" (renewal on {one.renew_at:%Y-%m-%d})" if one.renew_at else "")
        for one in cluster.certificates
    ]
    lists = {
        "Nodes": [
            f"{n.name}: {'ready' if n.ready else 'not ready'}, {' and '.join(n.roles) or 'leaving'}" for n in nodes
        ],
        "Disks": [
            f"{n.name}: {n.disk.size}, room is {n.disk.room.lower()} ({n.disk.used} used when that was found)"
            for n in nodes
            if n.disk
        ],
        "Addresses": [f"{listener.name}: {listener.bootstrap_servers}" for listener in cluster.listeners],
        "Expiry": ends or ([] if cluster.external else ["unknown"]),
        "Trouble": [f"{trouble.reason}: {trouble.message}" for trouble in own.troubles if with_troubles],
    }
    yield from (("" if number else name, line) for name, lines in lists.items() for number, line in enumerate(lines))


async def _format_lags(kube: Kube, groups: Sequence[Body]) -> str:
    """The lag and the dead letters of ConsumerGroups as the operator measures them now, those with troubles first."""
    now = datetime.now(UTC)
    chosen = sorted(groups, key=lambda body: not summarise_object(body, now).troubles)[:MOST_MEASURED]
    answers = await asyncio.gather(*(_measure_group(kube, body) for body in chosen))
    rows = [("/".join(key_of(body)[1:]), *cells) for body, (cells, _) in zip(chosen, answers, strict=True)]
    unknown: dict[str, list[str]] = {}
    for body, (_, cause) in zip(chosen, answers, strict=True):
        if cause is not None:
            unknown.setdefault(cause, []).append(body["metadata"]["name"])
    notes = [f"the lag of {join_some(names)} is unknown: {cause}" for cause, names in unknown.items()]
    if left := len(groups) - len(chosen):
        notes.append(f"{format_count(left, 'more group', 'are')} left out: kubectl sluice group list shows them all")
    table = format_rows(("GROUP", "LAG", "OLDEST", "DEAD LETTERS"), rows)
    return "\n".join([table, *(format_line("note: ", note) for note in notes)])


async def _measure_group(kube: Kube, body: Body) -> tuple[tuple[str | None, ...], str | None]:
    """A group's lag, the age of its oldest next record, and its dead letters; and the reason if there is no report."""
    unknown = (None, None, None if "deadLetters" in body["spec"] else "-")
    try:
        group, missing = await request_report(kube, parse(body, to_act=False), _ANSWER_SECONDS)
    except (BrowseError, InvalidSpecError, KubeError) as error:
        return unknown, str(error)
    if missing or (report := group.status.lag_report) is None:
        return unknown, missing
    lag = format_lag(report.records, sum(part.records or 0 for part in report.partitions))
    ages = [part.seconds for part in report.partitions if part.seconds is not None]
    oldest = None if not ages else ">=" * (len(ages) < len(report.partitions)) + format_duration(max(ages))
    letters = find_letters_report(group)
    return (lag, oldest, unknown[2] if letters is None else f"{letters.records:,}"), None


def _without_managed_fields(body: Body) -> Body:
    """An object without its managed fields, which kubectl get leaves out as well."""
    return {**body, "metadata": {name: value for name, value in body["metadata"].items() if name != "managedFields"}}


async def _list_objects(kube: Kube, namespace: str | None) -> list[Body]:
    # One after the other: a few small lists, in the order of the kinds.
    bodies: list[Body] = []
    for kind in KINDS:
        try:
            bodies += await kube.list(API_VERSION, kind, namespace)
        except NotFoundError:
            if kind != "Archive":  # which the CRDs of earlier releases lack
                raise
    if not bodies and namespace is not None:
        await require_namespace(kube, namespace)
    return bodies
