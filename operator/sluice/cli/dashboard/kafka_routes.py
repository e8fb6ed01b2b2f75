"""Topics, groups and records in the dashboard, read by the functions that the commands use."""

import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Sequence
from contextlib import AsyncExitStack, aclosing, asynccontextmanager, suppress
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any, Final

from aiohttp import web

from sluice.browse.cluster_and_topic_lookup import TopicPlace
from sluice.browse.listings import describe_topic, list_groups, list_topics
from sluice.browse.listings_sources import ListingSources
from sluice.browse.reading import resolve_range
from sluice.browse.schemas import find_topic_schemas
from sluice.browse.search import SearchStep, check_expression, search_topic
from sluice.browse.search_topic_sampling import SearchContext
from sluice.browse.session import BrowseError, InvalidRangeError, KafkaSession, NoRouteError, NoUserError
from sluice.browse.tail import last_records
from sluice.browse.timeline import read_timeline
from sluice.browse.user_secret_access import (
    KafkaAction,
    KafkaNeed,
    NamedUser,
    list_usable_users,
    locate_topic,
    open_session,
)
from sluice.cli.dashboard.group_page import list_dead_letter_groups, read_group_page
from sluice.cli.dashboard.match_times import MatchTimes
from sluice.cli.dashboard.record_page import read_record_page
from sluice.cli.dashboard.replay_form import (
    ClusterForm,
    GroupForm,
    PartitionForm,
    RecordForm,
    SearchForm,
    TimelineForm,
    TopicForm,
)
from sluice.cli.dashboard.requests_and_responses import (
    EXPLAINED,
    answer_with,
    describe_failure,
    encode_answer,
    read_form,
    reword_for_page,
)
from sluice.cli.dashboard.sessions import SharedSessions
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.kafka.errors import KafkaError
from sluice.kube.client import Kube
from sluice.plan.browse.decoding import RecordDecoder, RecordSchemas
from sluice.plan.browse.missing_permission_notes import as_sentence
from sluice.plan.browse.object_views import SourcedView
from sluice.plan.browse.positions import explain_time_of_day
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.search_progress import (
    OTHER_SCHEMAS,
    SearchProgress,
    excludes_on_error,
    list_replay_flags,
    parse_unevaluated,
)
from sluice.plan.browse.search_range import ResolvedRange
from sluice.plan.browse.search_selection import SearchSelection
from sluice.schema.schema import Schema

_NEWEST: Final = 25
_SHOWN_RECORDS: Final = 500
_SHOWN_BYTES: Final = 8 * 1024 * 1024
"""Limits of what the page gets of a search. The search counts on to the end of the range."""
_STEP_SECONDS: Final = 0.1
_LISTING: Final = KafkaNeed(KafkaAction.DESCRIBE)


class KafkaRoutes:
    """Answers the page's requests to Kafka, each with the credentials in a Secret that the person may read."""

    def __init__(self, kube: Kube, sessions: SharedSessions, named: NamedUser | None = None) -> None:
        self._kube = kube
        self._sessions = sessions
        self._named = named

    def routes(self) -> list[web.RouteDef]:
        """The paths and their handlers."""
        return [
            web.get("/api/users", self._list_users),
            web.get("/api/topics", self._list_topics),
            web.get("/api/groups", self._list_groups),
            web.get("/api/topic", self._describe_topic),
            web.get("/api/group", self._describe_group),
            web.get("/api/dead-letter-groups", self._list_dead_letter_groups),
            web.get("/api/schema", self._describe_schema),
            web.get("/api/timeline", self._read_timeline),
            web.get("/api/newest", self._read_newest),
            web.get("/api/record", self._read_record),
            web.post("/api/search", self._search),
        ]

    def _find_default_user(self, form: ClusterForm) -> str | None:
        """The value of ``--user``, if it is for the form's cluster."""
        return self._named.name if self._named is not None and self._named.cluster == form.cluster_key else None

    @asynccontextmanager
    async def _connect(self, form: ClusterForm, need: KafkaNeed) -> AsyncIterator[KafkaSession]:
        chosen = (form.namespace, form.cluster_key, need, form.user or self._find_default_user(form))
        async with self._sessions.borrow(chosen, lambda: open_session(self._kube, *chosen)) as session:
            try:
                yield session
            except KafkaError as error:
                raise BrowseError(session.describe_error(error)) from error

    async def _list_users(self, request: web.Request) -> web.Response:
        form = await read_form(request, ClusterForm)
        users = await list_usable_users(self._kube, form.namespace, form.cluster_key, _LISTING)
        return answer_with({"users": sorted(user.name for user in users), "default": self._find_default_user(form)})

    async def _answer_listing(
        self, form: ClusterForm, read: Callable[..., Awaitable[SourcedView]], *more: str
    ) -> web.Response:
        """A listing; of the objects alone, with the reason, if Kafka can't be asked."""
        async with AsyncExitStack() as stack:
            session = None
            reasons = []
            try:
                session = await stack.enter_async_context(self._connect(form, _LISTING))
            except (NoUserError, NoRouteError) as error:
                reasons.append(as_sentence(str(error)))
            view = await read(self._kube, session, form.namespace, form.cluster_key, *more)
        return answer_with(replace(view, notes=(*reasons, *view.notes)).as_json())

    async def _list_topics(self, request: web.Request) -> web.Response:
        return await self._answer_listing(await read_form(request, ClusterForm), list_topics)

    async def _list_groups(self, request: web.Request) -> web.Response:
        return await self._answer_listing(await read_form(request, ClusterForm), list_groups)

    async def _describe_topic(self, request: web.Request) -> web.Response:
        form = await read_form(request, TopicForm)
        return await self._answer_listing(form, describe_topic, form.topic)

    async def _describe_group(self, request: web.Request) -> web.Response:
        form = await read_form(request, GroupForm)
        return await self._answer_listing(form, read_group_page, form.group)

    async def _list_dead_letter_groups(self, request: web.Request) -> web.Response:
        form = await read_form(request, TopicForm)
        groups = await list_dead_letter_groups(self._kube, form.namespace, form.cluster_key, form.topic)
        return answer_with({"groups": groups})

    async def _describe_schema(self, request: web.Request) -> web.Response:
        """The versions of the values' schema with their texts, the current one first."""
        schemas = await self._find_schemas(await read_form(request, TopicForm))
        return answer_with({"versions": _list_versions(schemas.value), "notes": list(schemas.notes)})

    async def _read_timeline(self, request: web.Request) -> web.Response:
        form = await read_form(request, TimelineForm)
        now = round(time.time() * 1000)
        start, end = (form.start, form.end) if form.last is None else (now - form.last, now)
        async with self._connect(form, KafkaNeed(KafkaAction.DESCRIBE, form.topic)) as session:
            timeline = await read_timeline(self._kube, session, form.namespace, form.topic, start, end, form.buckets)
        return answer_with(timeline.as_json())

    async def _find_place(self, form: TopicForm) -> TopicPlace:
        place = await locate_topic(self._kube, form.namespace, form.topic, form.cluster)
        if place.name != form.topic:  # a Topic has this name, but stands for another topic
            objects = ListingSources(self._kube, None, form.namespace, place.cluster)
            body = (await objects.list_objects("Topic")).get(form.topic)
            place = replace(place, name=form.topic, body=body)
        return place

    async def _find_schemas(self, form: TopicForm) -> RecordSchemas:
        @asynccontextmanager
        async def find() -> AsyncIterator[RecordSchemas]:
            yield await find_topic_schemas(self._kube, await self._find_place(form))

        async with self._sessions.borrow((form.namespace, form.cluster, form.topic), find) as schemas:
            return schemas

    async def _read_newest(self, request: web.Request) -> web.Response:
        form = await read_form(request, PartitionForm)
        async with self._connect(form, KafkaNeed(KafkaAction.READ, form.topic)) as session:
            schemas = await self._find_schemas(form)
            found = await resolve_range(session, form.topic, None, None, form.partitions)
            notes = [*schemas.notes, *found.notes]
            records = await last_records(session, form.topic, _NEWEST, found, notes.append)
        shown = await _decode(RecordDecoder(schemas), records)
        return answer_with({"records": shown, "notes": notes, "readAs": session.identity})

    async def _read_record(self, request: web.Request) -> web.Response:
        form = await read_form(request, RecordForm)
        async with self._connect(form, KafkaNeed(KafkaAction.READ, form.topic)) as session:
            schemas = await self._find_schemas(form)
            return answer_with(await read_record_page(session, form.topic, form.position, schemas))

    async def _search(self, request: web.Request) -> web.StreamResponse:
        """A line of JSON for each step. An error is a line too, since the status is sent by then."""
        form = await read_form(request, SearchForm)
        response = web.StreamResponse()
        response.content_type = "application/x-ndjson"
        await response.prepare(request)
        with suppress(ConnectionResetError):  # the page has dropped the search
            try:
                async with self._connect(form, KafkaNeed(KafkaAction.READ, form.topic)) as session:
                    await self._send_steps(form, session, response)
            except EXPLAINED as error:
                await response.write(encode_answer({"error": describe_failure(error)}) + b"\n")
        return response

    async def _send_steps(self, form: SearchForm, session: KafkaSession, response: web.StreamResponse) -> None:
        """Run the form's search, and stream it as lines of JSON: first the range, and then the progress and records."""
        typed = form.build_selection()
        schemas = await self._find_schemas(form)
        try:
            unevaluated = parse_unevaluated(form.unevaluated or None, typed)
        except ValueError as error:
            raise BrowseError(str(error)) from error
        found = await _resolve_search_range(form, session)
        found = await check_expression(typed, schemas.value, found)
        context = SearchContext(
            kube=self._kube,
            place=await self._find_place(form),
            session=session,
            topic=form.topic,
            schemas=schemas,
            within=found,
        )
        selection = await context.resolve_selection(typed)
        if unseen := selection.describe_unseen_text(schemas.value):
            found = found.with_note(unseen)
        opening = {"readAs": session.identity, "range": found.as_json(), "notes": [*schemas.notes, *found.notes]}
        await response.write(encode_answer(opening) + b"\n")
        lines = _SearchLines(context, selection, found, can_replay=not unevaluated)
        steps = search_topic(session, form.topic, found, selection, schemas.value, unevaluated=unevaluated)
        async with aclosing(steps):
            async for step in steps:
                if line := await lines.add_step(step):
                    await response.write(encode_answer(line) + b"\n")


async def _resolve_search_range(form: SearchForm, session: KafkaSession) -> ResolvedRange:
    """The form's range. The hints on bounds that are times of day are added to its notes, or to the error."""
    start = form.start or None
    end = form.end or None
    now = datetime.now(UTC)
    explanations = (explain_time_of_day("--from", start, now), explain_time_of_day("--to", end, now))
    hints = [hint for hint in explanations if hint]
    try:
        found = await resolve_range(
            session, form.topic, start, end, form.partitions, namespace=form.namespace, read_to_end=form.read_to_end
        )
    except InvalidRangeError as error:
        raise InvalidRangeError(". ".join([str(error), *hints])) from error
    for hint in hints:
        found = found.with_note(hint)
    return found


class _SearchLines:
    """Turns the steps of a search into lines for the page. It limits the records, and the rate of lines without any."""

    def __init__(
        self, context: SearchContext, selection: SearchSelection, found: ResolvedRange, *, can_replay: bool
    ) -> None:
        self._context = context
        self._selection = selection
        self._range = found
        self._can_replay = can_replay
        self._decoder = RecordDecoder(context.schemas)
        self._times = MatchTimes()
        self._records_left = _SHOWN_RECORDS
        self._bytes_left = _SHOWN_BYTES
        self._next_line_at = 0.0

    async def add_step(self, step: SearchStep) -> dict[str, Any] | None:
        """The line for a step, or None if the page doesn't need one yet."""
        progress = step.progress
        self._times.add(step.records)
        shown = self._take_records(step.records)
        if not shown and not progress.ended and time.monotonic() < self._next_line_at:
            return None
        self._next_line_at = time.monotonic() + _STEP_SECONDS
        gaps = [reword_for_page(gap) for gap in progress.list_gaps()]
        line: dict[str, Any] = {"progress": progress.as_json() | {"gaps": gaps}, "summary": progress.describe()}
        if self._can_replay:
            line["replay"] = self._describe_replay(progress)
        line["times"] = progress.describe_times() or ""
        line |= self._times.report(is_last=progress.ended is not None)
        if further_notes := await self._list_further_notes(progress):
            line["notes"] = [*self._context.schemas.notes, *self._range.notes, *further_notes]
        line["records"] = await _decode(self._decoder, shown)
        return line

    def _take_records(self, records: Sequence[RawRecord]) -> list[RawRecord]:
        """Those of the records for which the page still has room."""
        taken = []
        for record in records:
            if self._records_left <= 0 or self._bytes_left <= 0:
                break
            taken.append(record)
            self._records_left -= 1
            self._bytes_left -= len(record.key or b"") + len(record.value or b"")
        return taken

    def _describe_replay(self, progress: SearchProgress) -> dict[str, Any]:
        """The values for the form of a replay that copies the matches."""
        found = self._range
        flags = list_replay_flags(found, self._selection, progress)
        return {
            "from": found.start or "",
            "to": found.end or "",
            "partition": found.partitions[0] if found.partitions else "",
            "excludeOnError": excludes_on_error(self._selection, progress),
            "readToEnd": found.read_to_end,
            "skipExpired": "--skip-expired" in flags,
            "asBytes": _export_bytes(self._selection),
        }

    async def _list_further_notes(self, progress: SearchProgress) -> list[str]:
        notes = []
        if self._context.schemas.notes and progress.unjudged:
            notes.append(OTHER_SCHEMAS)
        if progress.ended:
            notes += await self._context.explain_result(self._selection, progress)
        return notes


def _export_bytes(selection: SearchSelection) -> dict[str, Any] | None:
    """A selection with bytes as `SelectedBytes`, which the page sends back with the form of a replay."""
    words = {"keys": selection.keys, "keyPrefixes": selection.key_prefixes, "headers": selection.headers}
    return {**{name: list(some) for name, some in words.items()}, "text": selection.text} if selection.hex else None


def _list_versions(schema: Schema | None) -> list[dict[str, Any]]:
    if schema is None:
        return []
    earlier = [version for version in reversed(schema.versions) if version.text.definition != schema.definition]
    return [
        {"definition": schema.definition, "imports": schema.imports},
        *(
            {
                "definition": version.text.definition,
                "imports": version.text.imports,
                "id": version.id,
                "version": version.number,
            }
            for version in earlier
        ),
    ]


async def _decode(decoder: RecordDecoder, records: Iterable[RawRecord]) -> list[dict[str, Any]]:
    return [decoder.decode(record).as_json(as_text=True) async for record in iterate_cooperatively(records, 20)]
