"""The erased keys that a topic may still contain when a standby opens, until their Erasures are repeated there.

The bucket may be lost by then, so the standby's record has a fingerprint of each key that it is removing. The record's
topic outlives the key, so a fingerprint depends on a Secret, without which nobody can test a guess.
"""

import hmac
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from sluice.api.restore import RestoreStatus
from sluice.api.standby import MOST_LISTED
from sluice.plan.archive.amendments import ErasedKey
from sluice.plan.standby.key_removal import list_erased_keys
from sluice.plan.standby.record import KeyFingerprint, StandbyTopic
from sluice.plan.standby.status import update_standby
from sluice.plan.text import join_some, name_items
from sluice.plan.times import format_time


@dataclass(frozen=True)
class RemainingKey:
    """An erased key that may be in the topic ``topic_id``. Without a ``fingerprint``, the key is unknown."""

    topic: str
    topic_id: str
    fingerprint: KeyFingerprint | None

    @property
    def name(self) -> str:
        """A name that differs for each key and topic."""
        return f"{self.topic_id}/{self.fingerprint.value if self.fingerprint else ''}"


def list_unnoted_keys(topic: StandbyTopic, erased: Sequence[ErasedKey]) -> list[ErasedKey]:
    """The erased keys that the topic may contain, and that are newer than its fingerprints."""
    noted = max((fingerprint.erasures for fingerprint in topic.erased_keys), default=0)
    return list_erased_keys(replace(topic, erasures=max(topic.erasures, noted)), erased)


def add_fingerprints(topic: StandbyTopic, erased: Sequence[ErasedKey], secret: bytes, now: datetime) -> StandbyTopic:
    """The topic with a fingerprint for each of the ``erased`` keys that it may contain."""
    by_value = {fingerprint.value: fingerprint for fingerprint in topic.erased_keys}
    for key in list_unnoted_keys(topic, erased):
        value = _hash(secret, key.digest)
        by_value[value] = KeyFingerprint(
            erasures=len(erased),
            plan_hash=key.erasure,
            noticed=format_time(now),
            salt=key.salt.hex(),
            secret_id=_hash(secret, b""),
            value=value,
        )
    return replace(topic, erased_keys=tuple(by_value.values()))


def _hash(secret: bytes, data: bytes) -> str:
    return hmac.digest(secret, data, "sha256")[:16].hex()


def list_remaining_keys(topics: Collection[StandbyTopic]) -> list[RemainingKey]:
    """The keys of ``topics`` that may each contain an erased key. Releases up to 0.5.0 store no fingerprints."""
    return [
        RemainingKey(topic.name, topic.target_id, fingerprint)
        for topic in topics
        for fingerprint in topic.erased_keys or [None]
    ]


def find_repeated_keys(
    remaining: Sequence[RemainingKey], forms: Collection[bytes], secret: bytes, *, any_id: bool
) -> list[RemainingKey]:
    """Those of a topic's ``remaining`` keys that an Erasure has covered, which erased a key in these ``forms``.

    An Erasure that has searched with ``any_id`` covers the key under all schema ids. A key that can't be recognized
    counts as covered, because otherwise only the deletion of the topic would end its condition.
    """
    secret_id = _hash(secret, b"")
    known = [key.fingerprint for key in remaining if key.fingerprint and key.fingerprint.secret_id == secret_id]
    salts = {bytes.fromhex(fingerprint.salt) for fingerprint in known}
    values = {_hash(secret, hmac.digest(salt, form, "sha256")) for salt in salts for form in forms}
    uncovered = {fingerprint for fingerprint in known if fingerprint.value not in values}
    if any_id:
        repeated = {fingerprint.plan_hash for fingerprint in known if fingerprint.value in values}
        uncovered = {fingerprint for fingerprint in uncovered if fingerprint.plan_hash not in repeated}
    return [key for key in remaining if key.fingerprint not in uncovered]


def describe_remaining_keys(remaining: Sequence[RemainingKey]) -> str:
    """The message that identifies the Erasures which have to be repeated."""
    names = sorted({key.topic for key in remaining})
    erasures = list(dict.fromkeys(map(_describe_erasure, remaining)))
    return (
        f"{name_items('topic', names)} may still contain an erased key, because this cluster opened before Sluice had"
        f" removed that key. Repeat these Erasures for this cluster: {join_some(erasures)}"
    )


def _describe_erasure(key: RemainingKey) -> str:
    if key.fingerprint is None:
        return f"all recent ones of {key.topic}"
    return f"plan {key.fingerprint.plan_hash} of {key.topic} (noticed at {key.fingerprint.noticed})"


def add_remaining_keys(
    result: RestoreStatus, remaining: Sequence[RemainingKey], warnings: Sequence[str]
) -> RestoreStatus:
    """The ``result`` of a standby that opens with these keys, whose topics count as incomplete, and more warnings."""
    message = describe_remaining_keys(remaining)
    incomplete = {key.topic for key in remaining}
    if result.standby is not None:
        incomplete.update(result.standby.incomplete or ())
    result = update_standby(result, incomplete=sorted(incomplete)[:MOST_LISTED])
    return result.model_copy(
        update={"message": f"{result.message}. Also, {message}", "warnings": [*result.warnings, message, *warnings]}
    )
