"""Runs a listing command, once or repeatedly with ``-w``.

The listing uses a User's Kafka session if one can be opened, and otherwise only the Kubernetes objects.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AsyncExitStack
from dataclasses import replace
from typing import NamedTuple

import typer

from sluice.api.objects import Key
from sluice.browse.cluster_and_topic_lookup import locate_cluster_for_user
from sluice.browse.listings_sources import OBJECTS_ALONE
from sluice.browse.session import BrowseError, KafkaSession, NoRouteError, NoUserError
from sluice.browse.user_secret_access import KafkaAction, KafkaNeed, locate_topic, open_session
from sluice.cli.browse.connect import open_config_session
from sluice.cli.browse.options import AccessFlags
from sluice.cli.browse.watch_flag import INTERVAL_SECONDS, keep_live
from sluice.cli.kubernetes import current_namespace, open_kubernetes
from sluice.cli.printing import format_line, format_output, join_sections
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kafka.errors import KafkaError
from sluice.kube.client import Kube
from sluice.plan.browse.missing_permission_notes import as_sentence
from sluice.plan.browse.object_views import SourcedView
from sluice.plan.browse.terminal_escaping import escape_controls


class ListingTarget(NamedTuple):
    """The arguments of the functions of `sluice.browse.listings`."""

    kube: Kube | None
    session: KafkaSession | None
    namespace: str
    cluster: Key | None
    topic: str


class Printout(NamedTuple):
    """A command's output, the notes on it, and its exit code."""

    text: str
    notes: Sequence[str] = ()
    code: int = 0


async def print_or_watch(
    read: Callable[[], Awaitable[Printout]], output: str | None, *, watch: bool, seconds: float = INTERVAL_SECONDS
) -> int:
    """Print what ``read`` returns, with its notes on standard error, and return the exit code; or keep it live."""
    # The notes of the previous view. With -o, notes go to standard error, and only if they have changed.
    said: list[str] = []

    async def render() -> str:
        text, notes, _ = await read()
        lines = [format_line("note: ", note) for note in notes]
        if output and lines and lines != said:
            typer.echo("\n".join(lines), err=True)
        said[:] = lines
        return text if output else join_sections(text, "\n".join(lines))

    if watch:
        await keep_live(render, output=output, seconds=seconds)
    text, notes, code = await read()
    if text:
        print(text, flush=True)
    for note in notes:
        typer.echo(format_line("note: ", note), err=True)
    return code


def run_listing[View: SourcedView](
    flags: AccessFlags,
    topic: str | None,
    read: Callable[[ListingTarget], Awaitable[View]],
    draw: Callable[[View], str],
    output: str | None,
    *,
    watch: bool,
) -> int:
    """Print what ``read`` returns, and its notes on standard error. Return the exit code: 3 if it is incomplete."""
    if flags.user is not None and flags.config is not None:
        fail("--user and --config both specify credentials: use only one of them", 2)

    async def show() -> int:
        async with AsyncExitStack() as stack:
            target = await _locate(stack, flags, topic)
            reader = _ListingReader(await stack.enter_async_context(AsyncExitStack()), flags, target)

            async def read_and_draw() -> Printout:
                view = await reader.read(read)
                text = format_output(view.as_json(), output) if output else draw(view)
                return Printout(text, view.notes, 0 if view.complete else 3)

            return await print_or_watch(read_and_draw, output, watch=watch)

    try:
        return asyncio.run(show())
    except BrowseError as error:
        fail(escape_controls(str(error)))


async def _locate(stack: AsyncExitStack, flags: AccessFlags, topic: str | None) -> ListingTarget:
    if flags.config is not None and flags.cluster is None:
        return ListingTarget(None, None, "", None, topic or "")
    namespace = flags.namespace or current_namespace(flags.context)
    kube = await stack.enter_async_context(open_kubernetes(flags.context))
    if topic is None:
        cluster = await locate_cluster_for_user(kube, namespace, flags.cluster, flags.user)
        return ListingTarget(kube, None, namespace, cluster, "")
    place = await locate_topic(kube, namespace, topic, flags.cluster, user=flags.user)
    return ListingTarget(kube, None, namespace, place.cluster, place.name)


class _ListingReader:
    """Keeps a session while it works. After a failure it opens another, since credentials and pods are replaced."""

    def __init__(self, sessions: AsyncExitStack, flags: AccessFlags, target: ListingTarget) -> None:
        self._sessions = sessions
        self._flags = flags
        self._target = target
        self._session: KafkaSession | None = None
        self._has_seen_kafka = False

    async def read[View: SourcedView](self, read: Callable[[ListingTarget], Awaitable[View]]) -> View:
        """Read the view once, and open a session first if there is none.

        If Kafka can't be reached, the view contains only the Kubernetes objects. But if Kafka has answered earlier,
        raise `BrowseError` instead, so that a live view keeps its last figures.
        """
        causes = await self._connect() if self._session is None else []
        session = self._session
        # The session is only kept for the next call if Kafka answers, which `seen_by` shows below.
        self._session = None
        try:
            view = await read(self._target._replace(session=session))
        except BrowseError as error:
            sentences = [cause[0].upper() + cause[1:] for cause in causes]
            raise BrowseError(". ".join([str(error), *sentences])) from error
        except KafkaError as error:
            raise BrowseError(session.describe_error(error) if session else error.message) from error
        view = replace(view, notes=(*view.notes, *map(as_sentence, causes)))
        if view.seen_by is not None:
            self._session = session
            self._has_seen_kafka = True
        elif self._has_seen_kafka:
            raise BrowseError(" ".join(causes or view.notes).replace(OBJECTS_ALONE, "").removesuffix("."))
        return view

    async def _connect(self) -> list[str]:
        """Open a session, or return the reason that there is none."""
        await self._sessions.aclose()
        (kube, _, namespace, cluster, topic) = self._target
        flags = self._flags
        if flags.config is not None:
            opening = open_config_session(flags.config, flags.context, cluster)
        elif kube is not None and cluster is not None:
            opening = open_session(kube, namespace, cluster, KafkaNeed(KafkaAction.DESCRIBE, topic or None), flags.user)
        try:
            self._session = await self._sessions.enter_async_context(opening)
        except (NoUserError, NoRouteError, KafkaError) as error:
            if kube is None or (flags.user is not None and isinstance(error, NoUserError)):
                raise BrowseError(str(error)) from error
            return [str(error)]
        return []
