"""The connection of a command to Kafka, by its flags."""

import json
import os
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

import typer

from sluice.browse.client_config import TOKEN_MECHANISMS, parse_connection
from sluice.browse.route import find_direct_obstacle, is_inside_kubernetes, open_route
from sluice.browse.session import BrowseError, InvalidRangeError, KafkaSession
from sluice.cli.browse.options import AccessFlags
from sluice.cli.text_files import read_named_file
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.browse.broker_pods import is_address_of, parse_inside_listener
from sluice.plan.browse.user_choice import KafkaAction, KafkaNeed

if TYPE_CHECKING:
    from sluice.api.objects import Key
    from sluice.browse.cluster_and_topic_lookup import TopicPlace
    from sluice.kube.client import Kube


@dataclass(frozen=True)
class Connected:
    """The clients of a command. With ``--config`` alone, it has neither ``kube`` nor ``place``.

    Attributes:
        namespace: that of ``-n`` or the kubeconfig; with ``--config`` alone, that of ``-n`` or ``default``.
        topic: the name in Kafka; empty if the command named no topic.
    """

    kube: Kube | None
    namespace: str
    session: KafkaSession
    place: TopicPlace | None
    topic: str


@asynccontextmanager
async def connect(
    flags: AccessFlags, action: KafkaAction | str, topic: str | None, *, is_kafka_name: bool = False
) -> AsyncIterator[Connected]:
    """Connect as the flags say, to do ``action`` on the topic. Errors within the block end the command with a message.

    ``is_kafka_name``: as for `locate_topic`.

    Raises:
        typer.Exit: Kubernetes or Kafka refuses or doesn't answer, or no User is usable.
    """
    if flags.user is not None and flags.config is not None:
        fail("--user and --config both specify credentials: use only one of them", 2)
    connected: Connected | None = None
    try:
        async with AsyncExitStack() as stack:
            if flags.config is not None and flags.cluster is None:
                session = await stack.enter_async_context(open_config_session(flags.config, flags.context))
                connected = Connected(None, flags.namespace or "default", session, None, topic or "")
            else:
                connected = await _connect_by_kubernetes(stack, flags, KafkaAction(action), topic, is_kafka_name)
            yield connected
    except InvalidRangeError as error:
        fail(str(error), 2)
    except BrowseError as error:
        fail(str(error))
    except KafkaError as error:
        fail(error.message if connected is None else connected.session.describe_error(error))


async def _connect_by_kubernetes(
    stack: AsyncExitStack, flags: AccessFlags, action: KafkaAction, topic: str | None, is_kafka_name: bool
) -> Connected:
    from sluice.browse.cluster_and_topic_lookup import locate_cluster_for_user
    from sluice.browse.user_secret_access import locate_topic, open_session
    from sluice.cli.kubernetes import current_namespace, open_kubernetes

    namespace = flags.namespace or current_namespace(flags.context)
    kube = await stack.enter_async_context(open_kubernetes(flags.context))
    place = None
    if topic is not None:
        place = await locate_topic(kube, namespace, topic, flags.cluster, is_kafka_name=is_kafka_name, user=flags.user)
    cluster = place.cluster if place else await locate_cluster_for_user(kube, namespace, flags.cluster, flags.user)
    if flags.config is not None:
        session = await stack.enter_async_context(open_config_session(flags.config, flags.context, cluster))
    else:
        need = KafkaNeed(action, place.name if place else None)
        session = await stack.enter_async_context(open_session(kube, namespace, cluster, need, flags.user))
        if flags.user is None:
            choice = "" if session.user is None else " (use --user to choose another)"
            typer.echo(f"connecting as {session.identity}{choice}", err=True)
    return Connected(kube, namespace, session, place, place.name if place else "")


@asynccontextmanager
async def open_config_session(
    path: Path, context: str | None = None, cluster: Key | None = None
) -> AsyncIterator[KafkaSession]:
    """A session with the credentials in a file of librdkafka's configuration.

    Kubernetes is asked only for a port-forward: to ``cluster``, or to an inside address that leads nowhere.

    Raises:
        BrowseError: the file can't be used, or the brokers can't be reached.
    """
    async with AsyncExitStack() as stack:
        try:
            text = read_named_file(path)
            settings = parse_connection(text, read_file=read_named_file)
            if settings.sasl_mechanism in TOKEN_MECHANISMS:
                from sluice.cli.token_config import with_tokens

                settings = await stack.enter_async_context(with_tokens(settings, json.loads(text)))
        except OSError as error:
            raise BrowseError(f"{error.filename or path} can't be read: {error.strerror or error}") from error
        except (ValueError, KafkaRefusedError) as error:
            raise BrowseError(f"{path} can't be used: {error}") from error
        session = KafkaSession(settings, f"the user in {path}", cluster)
        try:
            if cluster is not None or await _needs_port_forward(settings):
                from sluice.browse.cluster_and_topic_lookup import require_same_kafka
                from sluice.cli.kubernetes import open_kubernetes

                kube = await stack.enter_async_context(open_kubernetes(context))
                routed = cluster or await _find_own_cluster(kube, settings)
                session.settings = await stack.enter_async_context(
                    open_route(kube, routed, settings, session.keep_spare)
                )
            stack.push_async_callback(session.close)
            if cluster is not None:
                await require_same_kafka(kube, session, cluster)
        except KafkaError as error:
            raise BrowseError(session.describe_error(error)) from error
        yield session


async def _needs_port_forward(settings: ConnectionSettings) -> bool:
    """Whether the address is inside Kubernetes and has no route from here. A pod needs no other way."""
    in_pod = "KUBERNETES_SERVICE_HOST" in os.environ and "KUBECONFIG" not in os.environ
    if not is_inside_kubernetes(settings) or in_pod or (obstacle := await find_direct_obstacle(settings)) is None:
        return False
    typer.echo(f"the brokers can't be reached directly ({obstacle}), so the command tries a port-forward", err=True)
    return True


async def _find_own_cluster(kube: Kube, settings: ConnectionSettings) -> Key | None:
    """The cluster that Sluice runs at this address; None if there is none, or the person may not read it."""
    from sluice.api.base import API_VERSION
    from sluice.api.objects import Key
    from sluice.kube.errors import ForbiddenError

    inside = parse_inside_listener(settings.bootstrap_servers)
    if inside is None:
        return None
    cluster = Key("MessagingCluster", inside.namespace, inside.cluster)
    try:
        body = await kube.get(API_VERSION, *cluster)
    except ForbiddenError:
        return None
    return cluster if body is not None and is_address_of(body, settings.bootstrap_servers) else None
