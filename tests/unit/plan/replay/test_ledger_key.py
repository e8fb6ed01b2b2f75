"""Ledger keys tell a completed replay from a new one, so the key of a given spec never changes.

With another key, a replay that an earlier release completed would run again and duplicate its records.
"""

from collections.abc import Mapping
from typing import Any, Final

import pytest

from sluice.api.replay import ReplayJobSpec
from sluice.api.replay_plan import ReplayPlan
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.planning.frozen_plan import with_plan_hash

Spec = Mapping[str, Any]
_REF: Final = {"name": "demo"}
_FEBRUARY: Final = {"from": {"time": "2013-02-01T00:00:00Z"}, "to": {"time": "2013-03-01T00:00:00Z"}}


def copy(
    range_: Spec | None = None, source: Spec | None = None, target: Spec | None = None, **values: Any
) -> dict[str, Any]:
    return {
        "clusterRef": _REF,
        "source": {"topic": "orders", **({} if range_ is None else {"range": range_}), **(source or {})},
        "target": {"topic": "orders-copy", **(target or {})},
        **values,
    }


def redrive(changes: Spec | None = None, **values: Any) -> dict[str, Any]:
    return {
        "clusterRef": _REF,
        "mode": "Redrive",
        "source": {"topic": "orders-dlt"},
        "redrive": {"format": "Spring", "topics": [{"origin": "orders"}], **(changes or {})},
        "provenance": "Headers",
        **values,
    }


def rewind(to: Spec, **values: Any) -> dict[str, Any]:
    return {"clusterRef": _REF, "mode": "Rewind", "rewind": {"group": "billing", "to": to, **values}}


def several(**values: Any) -> dict[str, Any]:
    read = [{"topic": "payments", "from": {"offset": 5}, "partitions": [0]}, {"topic": "orders"}]
    written = [{"source": "orders", "topic": "orders-copy"}, {"source": "payments", "topic": "payments-copy"}]
    return {
        "clusterRef": _REF,
        "source": {"topics": read, "range": _FEBRUARY},
        "target": {"topics": written},
        **values,
    }


KEYS: Final[Mapping[str, tuple[Spec, str]]] = {
    "all of a topic": (copy(), "v1/f5b75fd65d"),
    "an empty range is all of it": (copy({}), "v1/f5b75fd65d"),
    "a range of offsets": (copy({"from": {"offset": 100}, "to": {"offset": 200}}), "v1/b8ed5f7762"),
    "a range of times": (copy(_FEBRUARY), "v1/532e13bae4"),
    "times in another zone": (
        copy({"from": {"time": "2013-02-01T01:00:00+01:00"}, "to": {"time": "2013-03-01T01:00:00+01:00"}}),
        "v1/532e13bae4",
    ),
    "from a time to the end": (
        copy({"from": {"time": "2013-02-01T00:00:00.5Z"}, "to": {"at": "Latest"}}),
        "v1/f0a36328fb",
    ),
    "a duration": (copy({"from": {"ago": "168h"}, "to": {"ago": "1h30m"}}), "v1/793ba08b68"),
    "a duration in parts of an hour": (copy({"from": {"ago": "1.5h"}, "to": {"ago": "250ms"}}), "v1/5cdcfe63a2"),
    "between snapshots": (
        copy({"from": {"snapshot": "back-20261224t072600z-ab12"}, "to": {"snapshot": "on-20261224t082600z-cd34"}}),
        "v1/e4e82482f9",
    ),
    "some partitions": (copy({"partitions": [2, 0]}), "v1/b529a34e08"),
    "overrides": (
        copy(
            {
                **_FEBRUARY,
                "overrides": [{"partition": 1, "from": {"offset": 7}}, {"partition": 0, "to": {"ago": "24h"}}],
            }
        ),
        "v1/b611a7c2b3",
    ),
    "lateness": (copy({**_FEBRUARY, "latenessSeconds": 60}), "v1/c2d1f17319"),
    "no lateness": (copy({**_FEBRUARY, "latenessSeconds": 0}), "v1/e6a3e5d327"),
    "records that are gone are skipped": (copy(_FEBRUARY, source={"onExpired": "Skip"}), "v1/532e13bae4"),
    "another run": (copy(_FEBRUARY, runId="again"), "v1/532e13bae4/again"),
    "by key": (copy(target={"partitioning": "ByKey"}), "v1/e1c3756318"),
    "into one partition": (copy(target={"partitioning": "Explicit", "partition": 3}), "v1/c34694513c"),
    "partition by partition": (
        copy(
            target={"partitioning": "Explicit", "partitions": [{"source": 1, "target": 0}, {"source": 0, "target": 1}]}
        ),
        "v1/a21ee9e29c",
    ),
    "into another cluster": (copy(target={"clusterRef": {"name": "other", "namespace": "far"}}), "v1/0165d0d437"),
    "from a cluster of another namespace": (
        copy() | {"clusterRef": {"name": "demo", "namespace": "kafka"}},
        "v1/4aca8d8098",
    ),
    "some keys": (copy(select={"key": {"prefix": ["b", "a"]}}), "v1/be72691534"),
    "some headers": (
        copy(select={"headers": [{"name": "tenant", "exact": ["a"]}, {"name": "test", "absent": True}]}),
        "v1/1f811edd38",
    ),
    "some values": (copy(select={"value": {"cel": "value.amount > 100", "onError": "Exclude"}}), "v1/716c50d11a"),
    "the last of each key": (copy(select={"latestPerKey": True}), "v1/02f6a3ebba"),
    "without what was replayed": (copy(excludeReplayed=True, provenance="Headers"), "v1/1fa41b07c7"),
    "without what is there": (copy(skipPresent={"by": "Header", "header": "id"}), "v1/49fe0ecaa5"),
    "other headers": (copy(headers={"drop": ["trace"], "rename": {"a": "b"}}), "v1/ea6be3984a"),
    "valid ones only": (copy(validation={"onInvalid": "Skip", "samples": "Full"}), "v1/b18c97c8bd"),
    "dead letters of its own": (
        copy(validation={"onInvalid": "DeadLetter", "deadLetterTopic": "orders-wrong"}),
        "v1/ff822ea68f",
    ),
    "another order accepted": (copy(ordering="AcceptReordering"), "v1/f5b75fd65d"),
    "without superseded ones": (copy(ordering="SkipSuperseded"), "v1/8f3822198a"),
    "with pace and workers": (
        copy(
            pace={"recordsPerSecond": 10},
            parallelism=4,
            backoffLimit=1,
            dryRun=True,
            activeDeadlineSeconds=60,
            ttlSecondsAfterFinished=60,
        ),
        "v1/f5b75fd65d",
    ),
    "several topics": (several(), "v1/c88f430661"),
    "several topics, another run": (several(runId="again"), "v1/c88f430661/again"),
    "dead letters": (redrive(), "v1/a7f42fbfd7"),
    "dead letters, elsewhere": (
        redrive(
            {
                "topics": [{"origin": "orders", "target": "orders-again"}, {"origin": "bills"}],
                "maxReplays": 2,
                "onUnroutable": "Skip",
            }
        ),
        "v1/8e76f1322f",
    ),
    "dead letters of a time": (redrive() | {"source": {"topic": "orders-dlt", "range": _FEBRUARY}}, "v1/ce6b4a2da2"),
    "a group to a time": (rewind({"time": "2013-02-01T01:00:00+01:00"}), "v1/2288fccc9a"),
    "a group to an offset": (rewind({"offset": 5}), "v1/971552e846"),
    "a group to the beginning": (
        rewind({"at": "Earliest"}, topics=[{"topic": "orders", "partitions": [1, 0]}], waitForInactiveSeconds=60),
        "v1/6da8c595c3",
    ),
    "a group back": (rewind({"shift": -100}), "v1/c64ab63ceb"),
    "a group to a snapshot": (rewind({"snapshot": "back-20261224t072600z-ab12"}), "v1/2b34db9a03"),
}


@pytest.mark.parametrize("name", KEYS)
def test_a_completed_replay_is_found_in_the_ledger_by_every_release(name: str) -> None:
    said, key = KEYS[name]
    assert ledger_key("shop", "february", ReplayJobSpec.model_validate(said)) == f"shop/february/{key}"


_PLAN: Final = {
    "hash": "2dac973261",
    "plannedAt": "2026-11-24T12:00:00Z",
    "sourceTopicId": "id-orders",
    "targetTopicId": "id-copy",
    "fromTime": "2013-02-01T00:00:00Z",
    "toTime": "2013-03-01T00:00:00Z",
    "offsets": 400,
    "partitions": [{"partition": 0, "start": 300, "end": 700, "shard": 0}],
}
_PLAN_OF_SEVERAL: Final = {
    "hash": "cf9c2c839d",
    "plannedAt": "2026-11-24T12:00:00Z",
    "sourceTopicId": "",
    "targetTopicId": "",
    "topics": [
        {"source": "orders", "sourceId": "id-orders", "target": "orders-copy", "targetId": "id-copy", "offsets": 10}
    ],
    "offsets": 10,
    "partitions": [
        {"topic": "orders", "partition": 0, "start": 0, "end": 10, "shard": 0, "toTime": "2013-03-01T00:00:00Z"}
    ],
}


@pytest.mark.parametrize(("said", "stored"), [(copy(_FEBRUARY), _PLAN), (several(), _PLAN_OF_SEVERAL)])
def test_a_stored_plan_keeps_the_hash_that_was_approved(said: Spec, stored: Spec) -> None:
    plan = ReplayPlan.model_validate(stored)
    assert with_plan_hash(ReplayJobSpec.model_validate(said), plan) == plan
    known = plan.partitions[0].model_copy(update={"unread_from": plan.partitions[0].end})
    assert (
        with_plan_hash(ReplayJobSpec.model_validate(said), plan.model_copy(update={"partitions": [known]})).hash
        == plan.hash
    )
