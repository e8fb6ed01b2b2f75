"""Builds an erasure's plan and result from the searches for its key. A result claims only what was proved."""

import hashlib
import json
from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Final

from sluice.api.erasure import ErasurePlan, ErasureResult, ErasureStatus, RecordPlace
from sluice.api.erasure_terms import ErasurePhase
from sluice.api.objects import Erasure
from sluice.plan.erasure.archives import list_hidden
from sluice.plan.erasure.compaction_settings import TOMBSTONES_KEPT
from sluice.plan.erasure.expiry import RecordExpiry, expiry_of
from sluice.plan.erasure.key_search import KeySearch, last_places, offsets_of, partitions_with_key, searched_until
from sluice.plan.erasure.refusal import ErasureTarget, describe_minimum_retention, explain_other_ids
from sluice.plan.erasure.steps import ERASURE_TIMEOUT, RecordAhead
from sluice.plan.text import format_count, name_items
from sluice.plan.times import describe_duration, format_time
from sluice.plan.topic.record_lifetime import DeletionDelays

FOLLOWED: Final = (ErasurePhase.VALUES_ERASED, ErasurePhase.EXPIRING)
"""Phases in which records are left for Kafka to remove. Sluice keeps checking their offsets, without the key."""
WITHOUT_VALUES: Final = (ErasurePhase.VALUES_ERASED, ErasurePhase.ERASED)
_HASH_DIGITS: Final = 10
_MOST_CEL: Final = 4096


def plan_erasure(
    erasure: Erasure,
    target: ErasureTarget,
    topic_id: str,
    key_hmac: str,
    readings: Sequence[KeySearch],
    now: datetime | None = None,
    *,
    any_id: bool = False,
) -> ErasurePlan:
    """Build an erasure's plan from the searches (``readings``) of all partitions.

    Approvals refer to the plan's hash. It omits offsets, so that new records don't invalidate an approval. ``any_id``
    means that the key is erased under every schema id. ``now`` is used only if there was nothing to search.
    """
    approved = json.dumps([erasure.uid, topic_id, key_hmac, target.method.value])
    approved += " under any schema id" if any_id else ""
    return ErasurePlan(
        hash=hashlib.sha256(approved.encode()).hexdigest()[:_HASH_DIGITS],
        cluster_id=target.kafka,
        topic_id=topic_id,
        key_hmac=key_hmac,
        method=target.method,
        searched_at=now if now and not readings else searched_until(readings),
        ends=[search.end for search in readings],
        partitions=partitions_with_key(readings),
    )


def describe_found_records(plan: ErasurePlan) -> str:
    """The records with the key, in words: ``3 records in partitions 0, 2``."""
    if not plan.partitions:
        return "records that exist only in archives"
    records = format_count(sum(part.records for part in plan.partitions), "record")
    return f"{records} in {name_items('partition', [str(part.partition) for part in plan.partitions])}"


def describe_for_approval(name: str, plan: ErasurePlan, target: ErasureTarget) -> str:
    """The text that tells approvers what the erasure would remove."""
    lag = target.compaction_lag if plan.partitions else None
    others = (
        f". The erasure also removes the superseded records of all other keys from the last {lag} "
        "(spec.allowEarlyCompaction)"
    )
    return f"topic {name} contains the key ({describe_found_records(plan)}){others if lag else ''}"


def not_found_result(name: str, key: bytes, now: datetime) -> ErasureResult:
    """The result for a topic that has no record with the key."""
    space = " The key begins or ends with a space or a line break." if key != key.strip() else ""
    message = (
        f"no record of topic {name} has this key, so nothing was erased.{space} Keys are compared byte for byte, so "
        "check the key's spelling and how producers encode it (for example with JSON quotes, as a binary number, in "
        "Avro or with a schema id). The key's records may also have been deleted already"
    )
    return ErasureResult(phase=ErasurePhase.KEY_NOT_FOUND, at=now, message=message)


def retention_result(
    name: str,
    plan: ErasurePlan,
    target: ErasureTarget,
    brokers: DeletionDelays,
    readings: Sequence[KeySearch],
    now: datetime,
) -> ErasureResult:
    """The result for a topic that isn't compacted: the date by which retention removes the key's records, if any."""
    # A segment stays until its latest record is due, whose timestamp may be in the future.
    latest = max(now.timestamp() * 1000, *(search.latest_ms for search in readings if search.records))
    expiry = expiry_of(target, brokers, latest)
    # A filter for copying the topic without the key. It isn't offered if a minimum retention forbids early removal.
    rewrite = None if target.minimum_retentions else _cel_excluding(offsets_of(readings))
    return ErasureResult(
        phase=ErasurePhase.EXPIRING if expiry.gone_by else ErasurePhase.NOT_ERASED,
        at=now,
        message=_describe_expiry(name, plan, target, expiry.gone_by, rewrite),
        left=last_places(readings),
        gone_by=expiry.gone_by,
        retention_from=expiry.retention_from if expiry.gone_by else None,
        rewrite=rewrite,
    )


def with_expiry(
    name: str, plan: ErasurePlan, result: ErasureResult, target: ErasureTarget, expiry: RecordExpiry, now: datetime
) -> ErasureResult:
    """A copy of an erasure's ``result`` with a corrected date by which retention deletes the key's records.

    Its message explains why the date has changed. ``name`` is the topic's name.
    """
    previous = (
        f"the date {format_time(result.gone_by)}" if result.gone_by else f"the result of {format_time(result.at)}"
    )
    # A RetentionHold, or the DeletedTopic of a deletion window.
    keeper = target.hold or target.window
    why = (
        f"{keeper} keeps the topic's records" if keeper and not expiry.gone_by else "the topic's retention has changed"
    )
    # A filter for copying the topic without the key. It isn't offered if a minimum retention forbids early removal.
    rewrite = None if target.minimum_retentions else result.rewrite
    message = (
        f"{_describe_expiry(name, plan, target, expiry.gone_by, rewrite)}. This replaces {previous}, because {why}"
    )
    return result.model_copy(update={"at": now, "message": message, "rewrite": rewrite, **expiry._asdict()})


def overdue_result(name: str, plan: ErasurePlan, result: ErasureResult, now: datetime) -> ErasureResult:
    """The result after its date has passed with the records still there."""
    message = (
        f"the key is still in topic {name} ({describe_found_records(plan)}), although its retention should have "
        f"removed these records by {format_time(result.gone_by or now)}"
    )
    return result.model_copy(update={"at": now, "message": message})


def _describe_expiry(
    name: str, plan: ErasurePlan, target: ErasureTarget, gone_by: datetime | None, rewrite: str | None
) -> str:
    """The message for a topic that isn't compacted: when retention deletes the key, and how to remove it earlier.

    ``rewrite`` is a CEL filter that selects all other records, or None if there is no such filter.
    """
    there = (
        f"the key is still in topic {name} ({describe_found_records(plan)}), because Kafka can remove individual keys "
        "only from compacted topics"
    )
    when = (
        f"The topic's retention removes these records by {format_time(gone_by)}"
        if gone_by
        else "The topic's settings don't guarantee a date by which these records are deleted"
    )
    if target.minimum_retentions:
        promise = describe_minimum_retention(name, target.minimum_retentions[0])
        return f"{there}. {when}. They can't be removed earlier, because {promise}"
    if target.hold or target.window:
        return f"{there}. {when}"
    expression = " (use status.result.rewrite as its select.value.cel)" if rewrite else ""
    window = (
        f". The topic's deletion window would keep the key for another {target.coming_window}, so also set "
        "spec.window of its DeletedTopic to 0s"
    )
    return (
        f"{there}. {when}. To remove them{' earlier' if gone_by else ''}, copy the other records to a new topic with "
        f"a ReplayJob{expression}, and delete this topic{window if target.coming_window else ''}"
    )


def _cel_excluding(offsets: Mapping[int, Sequence[int]] | None) -> str | None:
    """A CEL filter that selects all records but these; None if it would be too long for a ReplayJob."""
    if offsets is None:
        return None
    parts = [f"partition == {number} && offset in {list(of)}" for number, of in offsets.items()]
    text = f"!({' || '.join(parts)})"
    return text if len(text) <= _MOST_CEL else None


def proved_result(
    name: str,
    plan: ErasurePlan,
    target: ErasureTarget,
    before: Sequence[KeySearch],
    since: Sequence[KeySearch],
    now: datetime,
) -> ErasureResult:
    """The result of an erasure once Kafka has compacted away all of the key's values on every replica.

    ``before`` are the searches before the first tombstones, which found nothing. ``since`` are the searches from those
    tombstones on, which found at most tombstones.
    """
    brokers = sorted({search.span.broker for search in before if search.span.broker is not None})
    left = last_places(since)
    message = (
        f"Kafka has removed the key's {describe_found_records(plan)} of topic {name}, as verified on "
        f"{name_items('broker', [str(broker) for broker in brokers])} at {format_time(searched_until(since))}"
    )
    if left:
        kept = describe_duration(timedelta(milliseconds=min(int(target.values.get(TOMBSTONES_KEPT) or 0), 10**14)))
        message += (
            f". The values are gone. The key itself remains in tombstones for at least {kept} ({TOMBSTONES_KEPT}), "
            "and longer if a partition is idle. When the tombstones are gone, the phase becomes Erased"
        )
    phase = ErasurePhase.VALUES_ERASED if left else ErasurePhase.ERASED
    return ErasureResult(phase=phase, at=now, message=message, left=left, brokers=brokers)


def all_gone_result(
    name: str, plan: ErasurePlan, before: ErasureResult, now: datetime, *, topic_deleted: bool
) -> ErasureResult:
    """The final result, once the tombstones or expiring records that the result ``before`` had left are gone."""
    how = "the topic was deleted" if topic_deleted else "no replica contains these records or a tombstone for the key"
    message = (
        f"all records that had the key in topic {name} at {format_time(plan.searched_at)} are gone: {how}. Sluice "
        "hasn't searched later records, because it no longer stores the key"
    )
    if not topic_deleted and before.gone_by is not None and now < before.gone_by:
        message += (
            ". If they were removed with DeleteRecords, the brokers' files may contain them until "
            f"{format_time(before.gone_by)}"
        )
    return ErasureResult(phase=ErasurePhase.ERASED, at=now, message=message, brokers=before.brokers)


def find_early_result(
    erasure: Erasure, readings: Sequence[KeySearch], new_value: RecordPlace | None, now: datetime
) -> ErasureResult | None:
    """The result of an erasure that would destroy ``new_value`` or leave the key under another schema id; else None."""
    if new_value is not None:
        return _written_again_result(erasure, new_value, now)
    why = explain_other_ids(erasure, readings)
    return None if why is None else stopped_result(erasure.status, why, now)


def _written_again_result(erasure: Erasure, place: RecordPlace, now: datetime) -> ErasureResult:
    """The result when a producer has written the key again, at ``place``, after the erasure's request."""
    earlier = "Nothing was erased in Kafka"
    if erasure.status.compaction is not None:
        earlier = "The earlier records may still exist, and any tombstones that Sluice has written for them remain"
    message = (
        f"the key isn't erased, because a producer wrote it to topic {erasure.spec.topic} again (partition "
        f"{place.partition}, offset {place.offset}) after the request of {format_time(erasure.created)}. {earlier}. To "
        "erase all of the key's records, including the new one, stop the producer, and then erase the key again"
    )
    return ErasureResult(phase=ErasurePhase.WRITTEN_AGAIN, at=now, message=message, left=[place])


def stopped_result(status: ErasureStatus, why: str, now: datetime) -> ErasureResult:
    """The result of an erasure that is refused before it begins, or stopped midway, for the reason ``why``."""
    if status.compaction is None and list_hidden(status):
        return ErasureResult(phase=ErasurePhase.NOT_ERASED, at=now, message=f"nothing was erased in Kafka: {why}")
    if status.compaction is None:
        return ErasureResult(phase=ErasurePhase.REFUSED, at=now, message=f"nothing was erased: {why}")
    message = (
        f"the erasure stopped before Sluice had verified that the records are gone: {why}. Any tombstones that Sluice "
        "has written remain, so consumers treat the key as deleted, and a later compaction removes its records"
    )
    return ErasureResult(phase=ErasurePhase.NOT_ERASED, at=now, message=message)


def describe_compaction_wait(remaining: Sequence[KeySearch], ahead: RecordAhead | None) -> str:
    """The message of an erasure that waits for compaction."""
    brokers = [str(broker) for broker in sorted({reading.span.broker or 0 for reading in remaining})]
    why = "Sluice is waiting for Kafka's log cleaner"
    if ahead:
        why = f"{_describe_ahead(ahead)}. Sluice tries again after that time"
    return f"{name_items('broker', brokers, 'have')} records with the key that aren't compacted yet. {why}"


def _describe_ahead(ahead: RecordAhead) -> str:
    return (
        f"The record at offset {ahead.offset} of partition {ahead.partition} has a timestamp in the future "
        f"({format_time(ahead.at)}), and Kafka doesn't close a segment before the timestamp of its first record"
    )


def timed_out_result(status: ErasureStatus, now: datetime, ahead: RecordAhead | None = None) -> ErasureResult:
    """The result when Kafka hasn't removed the key's records within `ERASURE_TIMEOUT`."""
    check = (
        "Check that all brokers of the topic and their log cleaners are running, that no transaction stays open, and "
        "that no other tool resets the topic's settings"
    )
    why = (
        f"Sluice couldn't verify within {describe_duration(ERASURE_TIMEOUT)} that the key's records were removed from "
        f"all replicas. {f'{_describe_ahead(ahead)}. Wait for that time' if ahead else check}. Then erase the key "
        "again"
    )
    return stopped_result(status, why, now)
