"""Inventories of clusters for ``sluice import``: asked for by an annotation, answered in a ConfigMap.

So whoever imports needs neither a way to the brokers nor their credentials.
"""

import base64
import gzip
import logging
from functools import partial
from typing import Any, Final

from sluice.api.duration import milliseconds
from sluice.api.objects import Archive, Cluster, Key, key_of
from sluice.archive.errors import ArchiveError
from sluice.engine.runtime.archives import NoArchiveError
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.config_map_answers import ConfigMapAnswers
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.holds import all_overrides
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError
from sluice.kafka.read_inventory import take_inventory
from sluice.kafka.retention import read_retention_inventory
from sluice.plan.archive.expiry import find_longest_keep
from sluice.plan.archive.maximum_retention import SLACK_MS
from sluice.plan.importing.conversion import NAMED_BY
from sluice.plan.importing.inventory import (
    ERROR_KEY,
    IMPORT_ANNOTATION,
    INVENTORY_KEY,
    RETENTION_ONLY,
    inventory_name,
    with_own_settings,
    with_owners,
)
from sluice.plan.topic.retention_report import (
    RetentionFacts,
    with_archive,
    with_broken_maximum_retentions,
    with_holds,
    with_trimming,
    with_window_ends,
)
from sluice.plan.window.lookup import window_ends

logger = logging.getLogger(__name__)

_LARGEST: Final = 900_000
"""Bytes: a ConfigMap has at most a MiB."""


class InventoryRequests:
    """Writes a cluster's inventory to a ConfigMap once per import annotation, and deletes it with the annotation."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._answers = ConfigMapAnswers(context, IMPORT_ANNOTATION, inventory_name)

    async def refuse(self, cluster: Cluster, why: str) -> None:
        """Answer an import request, if there is one, with the reason that the cluster can't be read."""
        if self._answers.is_in_use(cluster):
            await self.answer(cluster, why)

    async def answer(self, cluster: Cluster, refusal: str | None = None) -> None:
        """Write the inventory ConfigMap if the cluster's annotation requests it, with any error in its place."""
        token = await self._answers.find_question(cluster)
        if token is not None:
            content = {"data": {ERROR_KEY: refusal}} if refusal else await self._content(cluster, token)
            await self._answers.write(cluster, token, content)

    async def _content(self, cluster: Cluster, token: str) -> dict[str, Any]:
        """Read the cluster's inventory, and return ConfigMap fields with the compressed inventory or an error message.

        The request's ``token`` selects either the facts about retention or the complete inventory. Both are
        supplemented with what the operator knows from Kubernetes objects.
        """
        own_overrides = partial(all_overrides(self._context.index).own, cluster.key)
        read_inventory = (
            partial(read_retention_inventory, own=own_overrides) if token.startswith(RETENTION_ONLY) else take_inventory
        )
        try:
            inventory = await read_inventory(await self._context.clusters.admin_of(cluster.key))
        except (KafkaError, WaitingError) as error:
            return {"data": {ERROR_KEY: error.message}}
        if inventory.retention is not None:  # here, as people who ask may not see the objects of all namespaces
            topics = self._context.index.of_cluster(cluster.key, "Topic")
            facts = with_broken_maximum_retentions(with_trimming(inventory.retention, topics), topics)
            windows = self._context.index.of_cluster(cluster.key, "DeletedTopic")
            facts = with_window_ends(facts, window_ends(windows))
            facts = await add_archives(self._context, cluster.key, facts)
            held = with_holds(facts, cluster.key, self._context.index.list("RetentionHold"))
            inventory = inventory.model_copy(update={"retention": held})
        else:
            index = self._context.index
            inventory = with_own_settings(inventory, cluster.key, all_overrides(index))
            bodies = {kind: index.of_cluster(cluster.key, kind) for kind in NAMED_BY}
            inventory = with_owners(inventory, cluster, bodies)
        packed = base64.b64encode(gzip.compress(inventory.model_dump_json().encode(), mtime=0)).decode()
        if len(packed) > _LARGEST:
            logger.warning("%s: its inventory has %d bytes, too many for a ConfigMap", cluster.key, len(packed))
            return {
                "data": {
                    ERROR_KEY: "the list of its topics, users and groups is too large for the ConfigMap in which the"
                    " operator returns it"
                }
            }
        return {"binaryData": {INVENTORY_KEY: packed}}


async def add_archives(context: Context, cluster: Key, facts: RetentionFacts) -> RetentionFacts:
    """Add a cluster's Archives to its retention facts.

    If several Archives contain a topic, only the one that keeps records longest extends the time until they are gone.
    """
    keys = map(key_of, context.index.of_cluster(cluster, "Archive"))
    archives: list[Archive] = [readable for key in sorted(keys) if (readable := get_readable(context, key))]
    already_archived: set[str] = set()
    for archive in sorted(archives, key=lambda archive: -milliseconds(find_longest_keep(archive))):
        keep = find_longest_keep(archive)
        try:
            names = {topic.name for topic in await (await context.archives.open(archive)).catalog.topics()}
        except NoArchiveError:
            continue
        except ArchiveError:
            facts = with_archive(facts, f"Archive {archive.name} can't be read", facts.topics, None)
            continue
        label = f"Archive {archive.name} {keep}"
        facts = with_archive(facts, label, names & already_archived, 0)
        facts = with_archive(facts, label, names - already_archived, milliseconds(keep) + SLACK_MS)
        already_archived |= names
    return facts
