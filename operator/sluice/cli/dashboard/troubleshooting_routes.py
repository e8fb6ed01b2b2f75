"""The dashboard's routes for one object: its problems, conditions and Events, with the manual's advice on them."""

from datetime import UTC, datetime
from typing import Any, Final

from aiohttp import web

from sluice.api.base import API_VERSION
from sluice.api.body import Body, status_of
from sluice.api.objects import KINDS, Key
from sluice.browse.session import BrowseError
from sluice.cli.dashboard.manual import find_advice, find_runbook, read_manual
from sluice.cli.dashboard.object_routes import list_troubles
from sluice.cli.dashboard.replay_form import ObjectName, PageScope
from sluice.cli.dashboard.requests_and_responses import answer_with, describe_failure, read_form
from sluice.cli.printing import format_output
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.plan.browse.object_views import summarise_object
from sluice.plan.doctor.object_advice import diagnose_object, is_finished
from sluice.plan.ownership import name_in_kafka
from sluice.plan.text import format_count

_MOST_EVENTS: Final = 50


class ObjectForm(PageScope):
    """An object of Sluice."""

    kind: str
    name: ObjectName


class TroubleRoutes:
    """Answers the page's requests about one object, with the person's kubeconfig."""

    def __init__(self, kube: Kube) -> None:
        self._kube = kube

    def routes(self) -> list[web.RouteDef]:
        """The paths and their handlers."""
        return [web.get("/api/object", self._show_object), web.get("/api/manual", self._show_manual)]

    async def _show_manual(self, _: web.Request) -> web.Response:
        return answer_with({"pages": read_manual()})

    async def _show_object(self, request: web.Request) -> web.Response:
        form = await read_form(request, ObjectForm)
        now = datetime.now(UTC)
        if form.kind not in KINDS:
            raise BrowseError(f"Sluice has no kind {form.kind}: open an object from the overview")
        key = Key(form.kind, form.namespace, form.name)
        if (body := await self._kube.get(API_VERSION, *key)) is None:
            raise BrowseError(f"{key} doesn't exist, or has been deleted")
        events, notes = await self._list_events(body)
        head = {"apiVersion": API_VERSION, "kind": key.kind, "metadata": {"name": key.name, "namespace": key.namespace}}
        return answer_with(
            {
                "object": summarise_object(body, now).as_json(),
                "cluster": body["spec"].get("clusterRef"),
                "nameInKafka": name_in_kafka(body) if key.kind in ("Topic", "ConsumerGroup") else None,
                "troubles": _advise(body, now),
                "conditions": status_of(body).get("conditions") or [],
                "events": events,
                "manifest": format_output(head | {"spec": body["spec"]}, "yaml"),
                "notes": notes,
            }
        )

    async def _list_events(self, body: Body) -> tuple[list[dict[str, Any]] | None, list[str]]:
        """The newest Events about the object, as ``kubectl describe`` finds them; None if they can't be read."""
        meta = body["metadata"]
        try:
            found = await self._kube.listing(
                "v1", "Event", meta["namespace"], fields={"involvedObject.uid": meta["uid"]}
            )
        except KubeError as error:
            if isinstance(error, ForbiddenError) and error.code == 403:
                return None, [f"you don't have permission to list the Events of namespace {meta['namespace']}"]
            return None, [f"the Events can't be read: {describe_failure(error)}"]
        events = sorted(map(_summarise_event, found.bodies), key=lambda event: event["time"], reverse=True)
        older = len(events) - _MOST_EVENTS
        notes = [f"{format_count(older, 'older Event', 'are')} left out: kubectl describe shows all"]
        return events[:_MOST_EVENTS], notes if older > 0 else []


def _summarise_event(event: Body) -> dict[str, Any]:
    time = event.get("lastTimestamp") or event.get("eventTime") or event["metadata"]["creationTimestamp"]
    return {"uid": event["metadata"]["uid"], "time": time, **{n: event.get(n) for n in ("type", "reason", "message")}}


def _advise(body: Body, now: datetime) -> list[dict[str, Any]]:
    """Each trouble with the doctor's next command, its troubleshooting entry, and its runbook."""
    findings = {finding.reason: finding for finding in diagnose_object(body, now)}
    advised = []
    for trouble in list_troubles(body, now):
        finding = findings.get(trouble.reason)
        runbook = find_runbook(body["kind"], trouble.reason, has_ended=is_finished(body))
        more = {"blocks": finding and finding.blocks, "next": finding and finding.next, "runbook": runbook}
        advised.append(trouble.as_json() | find_advice(trouble.reason) | more)
    return advised
