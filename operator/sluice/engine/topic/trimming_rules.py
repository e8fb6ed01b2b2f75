"""The steps by which a new Topic object continues the ``untilConsumedBy`` of an earlier one, as after a rename.

The new Topic is compared with the recorded rule as if it had been edited, so a rule that deletes more still needs a
confirmation. If the ledger can't be used, every new Topic needs one, and nothing else depends on the ledger.
"""

import asyncio
import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.objects import Key, Topic
from sluice.api.retention import AppliedRetention
from sluice.engine.runtime.reconciler import Context
from sluice.engine.topic.step_values import TopicScan
from sluice.journal.internal_topic import protect_internal_topics
from sluice.journal.ledger import TOPIC as LEDGER
from sluice.journal.ledger import Ledger
from sluice.journal.trimming_rules import TrimmingRule, read_trimming_rules, write_trimming_rule
from sluice.kafka.errors import KafkaError
from sluice.plan.read_only import is_read_only
from sluice.plan.topic.applied_retention_tracking import (
    applied_retention,
    may_continue_trimming,
    with_spent_confirmation,
)

logger = logging.getLogger(__name__)

_SECONDS: Final = 10.0
"""Longest time for which the ledger may delay a cluster's Topics."""
_PAUSE: Final = timedelta(minutes=5)
"""Time after a failure in which only a new Topic tries the ledger again."""


class TrimmingRules:
    """Records each applied ``untilConsumedBy`` in the ledger, and gives it to a Topic whose status doesn't have it."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._recorded: dict[Key, dict[str, TrimmingRule]] = context.index.make_cluster_cache()
        self._failed_at: dict[Key, datetime] = context.index.make_cluster_cache()

    async def recall(self, scan: TopicScan) -> None:
        """Step: put the recorded retention into the statuses of Topics that continue an earlier object's rule."""
        continuing = {}
        for topic in scan.resources:
            description = scan.observed[topic.key].topic
            if description is not None and may_continue_trimming(topic):
                continuing[topic.key] = description
        if not continuing:
            return

        # Another MessagingCluster for the same Kafka cluster may have written since the ledger was read.
        has_new_topic = any(topic.key in continuing and topic.status.topic_name is None for topic in scan.resources)
        if has_new_topic or (scan.cluster.key not in self._recorded and not self._is_pausing(scan)):
            async with self._try_ledger(scan) as ledger:
                self._recorded[scan.cluster.key] = await read_trimming_rules(ledger)
        rules = self._recorded.get(scan.cluster.key, {})

        def with_rule(topic: Topic) -> Topic:
            found = continuing.get(topic.key)
            if found is None:
                return topic
            rule = rules.get(found.name)
            if rule is None or rule.topic_id != found.id:
                return topic
            retention = with_spent_confirmation(rule.retention, scan.cluster.spec)
            return replace(topic, status=topic.status.model_copy(update={"retention": retention}))

        scan.resources = [with_rule(topic) for topic in scan.resources]

    async def record(self, scan: TopicScan) -> None:
        """Step: write the rules that the ledger doesn't have yet, and remove those that Topics have given up."""
        wanted = _list_applied_rules(scan)
        if not wanted or is_read_only(scan.cluster) or self._is_pausing(scan):
            return
        async with self._try_ledger(scan) as ledger:
            if scan.cluster.key not in self._recorded:
                self._recorded[scan.cluster.key] = await read_trimming_rules(ledger)
            recorded = self._recorded[scan.cluster.key]
            changed = {name: rule for name, rule in wanted.items() if recorded.get(name) != rule}
            if changed and scan.cluster.spec.external is None:
                await protect_internal_topics(scan.admin, [LEDGER])
            for name, rule in changed.items():
                await write_trimming_rule(ledger, name, rule)
                if rule is None:
                    del recorded[name]
                else:
                    recorded[name] = rule
            self._failed_at.pop(scan.cluster.key, None)

    def _is_pausing(self, scan: TopicScan) -> bool:
        failed_at = self._failed_at.get(scan.cluster.key)
        return failed_at is not None and self._context.clock() - failed_at < _PAUSE

    @asynccontextmanager
    async def _try_ledger(self, scan: TopicScan) -> AsyncIterator[Ledger]:
        try:
            async with asyncio.timeout(_SECONDS):
                yield Ledger(scan.admin, self._context.fence)
        except (KafkaError, TimeoutError) as error:
            self._recorded.pop(scan.cluster.key, None)  # a write may have arrived all the same
            self._report_failure(scan, str(error) or f"no answer within {_SECONDS:g} s")
            self._failed_at[scan.cluster.key] = self._context.clock()

    def _report_failure(self, scan: TopicScan, why: str) -> None:
        message = (
            "a Topic with untilConsumedBy will need a confirmation if it is renamed or recreated, because Sluice "
            f"can't use topic {LEDGER}: {why}"
        )
        logger.warning("%s: %s", scan.cluster.key, message)
        if scan.cluster.key not in self._failed_at and any(map(_wants_rule, scan.resources)):
            self._context.events.publish(scan.cluster, "Warning", "LedgerUnavailable", message)


def _list_applied_rules(scan: TopicScan) -> dict[str, TrimmingRule | None]:
    """The rule of each topic that has one now, and None for each that may have had one until now."""
    rules: dict[str, TrimmingRule | None] = {}
    for topic in scan.resources:
        found = scan.described.get(topic.key)
        if found is None or not found.id:
            continue
        plan = scan.applied[topic.key]
        retention = applied_retention(topic, plan.retention, plan.refused)
        is_adopted = topic.status.topic_name is None and plan.create is None
        if retention is not None and _has_rule(retention):
            rules[found.name] = TrimmingRule(topic_id=found.id, retention=retention)
        elif _has_rule(topic.status.retention):
            rules[found.name] = None
        elif is_adopted and scan.cluster.spec.retention is not None and not _wants_rule(topic):
            rules[found.name] = None  # an earlier object may have had one
    return rules


def _wants_rule(topic: Topic) -> bool:
    return topic.spec.retention is not None and topic.spec.retention.until_consumed_by is not None


def _has_rule(retention: AppliedRetention | None) -> bool:
    return retention is not None and retention.until_consumed_by is not None
