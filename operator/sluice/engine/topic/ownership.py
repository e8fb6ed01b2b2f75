"""The steps that decide which Topic object owns a topic in Kafka, and take it from its previous owner."""

from collections.abc import Collection, Sequence
from typing import Final

from sluice.api.body import Body
from sluice.api.objects import Key, key_of
from sluice.api.reasons import Reason
from sluice.engine.runtime import conditions
from sluice.engine.runtime.bulk import call_each
from sluice.engine.runtime.errors import ChangedError, WaitingError
from sluice.engine.runtime.first_steps import find_name_conflicts
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.steps import Reports
from sluice.engine.runtime.tenants import split_by_tenant_rules
from sluice.engine.topic.creation import withdraw_creation
from sluice.engine.topic.deletion import pass_minimum_retentions_on
from sluice.engine.topic.deletion_window_minimum_retention import find_claiming_topics
from sluice.engine.topic.step_values import TopicScan
from sluice.kube.errors import ConflictError
from sluice.plan.ownership import find_owners, name_in_kafka, previous_owners
from sluice.plan.topic.changes import kafka_name

_FIELDS_OF_THE_TOPIC: Final = (
    *("topicName", "topicId", "origin", "partitions", "replicas", "retention", "configKeys", "ignoredConfig"),
    *("retentionGeneration", "shortening", "retentionWatch", "deletionWindow", "floors", "schema"),
)


async def check_tenant(scan: TopicScan) -> Reports:
    """Step: refuse Topics with names outside the prefixes of their namespace's tenant."""
    meanwhile = "Until then, Sluice doesn't change the topic in Kafka"
    return split_by_tenant_rules(scan.cluster, scan.resources, meanwhile)[1]


async def claim_names(scan: TopicScan) -> Reports:
    """Step: refuse Topics whose topic another object owns, and clear the status of a topic's previous owner.

    An object that is being deleted keeps its name until it is gone.
    """
    bodies = find_claiming_topics(scan.context, scan.cluster.key, map(kafka_name, scan.resources))
    errors = find_name_conflicts(scan, kafka_name, bodies)
    errors |= _wait_for_predecessors(scan, errors, bodies)
    new_owners = {
        kafka_name(topic): topic.key
        for topic in scan.resources
        if topic.key not in errors and topic.status.topic_name != kafka_name(topic)
    }
    if not new_owners:
        return errors

    previous = previous_owners(bodies, new_owners)
    failed = await pass_minimum_retentions_on(scan.context, scan.cluster, previous)
    failed |= await _forget_topics(scan.context, [key for key in previous if key not in failed])
    # A new owner has to wait for as long as the previous one can't be cleared.
    for body in bodies:
        if key_of(body) in failed:
            errors[new_owners[name_in_kafka(body)]] = failed[key_of(body)]
    return errors


def _wait_for_predecessors(scan: TopicScan, refused: Collection[Key], bodies: Sequence[Body]) -> dict[Key, Exception]:
    """End the grace period of the Topics that these Topics succeed. Argo CD would show a conflict as Degraded."""
    owners = find_owners(bodies, scan.cluster) if refused else {}
    errors: dict[Key, Exception] = {}
    for topic in scan.resources:
        if topic.key not in refused:
            continue
        owner = owners[kafka_name(topic)]
        if owner.namespace == topic.namespace and scan.context.graces.seconds_left(owner):
            scan.context.enqueue(owner)
            message = f"this Topic is taking over topic {kafka_name(topic)} from the deleted {owner}"
            errors[topic.key] = WaitingError(Reason.PROGRESSING, message)
    return errors


async def _forget_topics(context: Context, keys: Sequence[Key]) -> dict[Key, Exception]:
    """Clear the topic from its previous owners' statuses, so that they can't claim it later; returns the errors."""

    async def write(key: Key) -> None:
        body = context.index.get(key)
        if body is not None:
            await withdraw_creation(context, key, body["metadata"]["uid"])
            topic = conditions.parse_without_spec(body)
            await conditions.write_fields(context, topic, dict.fromkeys(_FIELDS_OF_THE_TOPIC))

    answers = zip(keys, await call_each(keys, write), strict=True)
    gone = (ChangedError, ConflictError)
    return {key: answer for key, answer in answers if isinstance(answer, Exception) and not isinstance(answer, gone)}
