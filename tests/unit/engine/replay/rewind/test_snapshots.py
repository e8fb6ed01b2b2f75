"""Rewinds to the scheduled snapshots of a group, by name and by time."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

import pytest

from sluice.api.reasons import Reason
from sluice.journal.snapshot_format import snapshot_key, snapshot_to
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.group.snapshot import Snapshot
from tests.unit.engine.group.snapshot_fakes import MemoryTopic
from tests.unit.engine.replay.rewind.rewind_fakes import GROUP, RewindStage, place, rewind_stage

NAME = "billing-20260101t135935z"
AT_TWO = {"snapshotAt": {"time": "2026-01-01T15:00:00+01:00"}}


def staged(monkeypatch: pytest.MonkeyPatch, offset: int = 40, topic_id: str = "id", space: str = "ns") -> RewindStage:
    snapshot = Snapshot(NAME, GROUP, "2026-01-01T13:59:35Z", {"orders": topic_id}, {place(n): offset for n in range(3)})
    MemoryTopic(monkeypatch).records.append((snapshot_key(space, NAME).encode(), snapshot_to(snapshot).encode()))
    return rewind_stage(monkeypatch)


async def test_by_time_it_says_which_snapshot_it_took_and_how_far_that_is(monkeypatch: pytest.MonkeyPatch) -> None:
    here = staged(monkeypatch)
    await here.completed(to=AT_TWO)
    assert here.at() == [40] * 3
    assert (
        f"{NAME} is used as the position of group billing at 2026-01-01T14:00:00Z: it was taken 25 seconds earlier"
        in here.message()
    )


@pytest.mark.parametrize("to", [AT_TWO, {"snapshot": NAME}])
@pytest.mark.parametrize(
    ("stored", "why"),
    [
        ({"offset": 4}, "Kafka has deleted records that follow snapshot"),
        ({"topic_id": "former"}, "was deleted and created again"),
        ({"space": "other"}, "in this namespace"),
    ],
)
async def test_a_snapshot_that_would_mislead_or_is_another_namespaces_moves_nothing(
    monkeypatch: pytest.MonkeyPatch, to: dict[str, Any], stored: dict[str, Any], why: str
) -> None:
    here = staged(monkeypatch, **stored)
    here.apply(to)
    await here.until("Refused")
    assert why in here.message()
    assert here.kafka.moves == 0


async def test_with_consent_it_goes_to_the_first_records_that_are_left(monkeypatch: pytest.MonkeyPatch) -> None:
    here = staged(monkeypatch, offset=4)
    here.stage.apply(mode="Rewind", rewind={"group": GROUP, "to": {"snapshot": NAME}, "onExpired": "Skip"})
    await here.until("Completed")
    assert here.at() == [10] * 3
    assert "the first record is used" in here.message()


async def test_a_time_after_a_rewind_leads_to_its_goal_and_not_to_where_the_group_was_before(monkeypatch):
    here = staged(monkeypatch)
    await here.completed(to={"offset": 20})
    time = here.stage.now + timedelta(minutes=20)
    here.stage.now += timedelta(hours=1)
    here.kafka.positions = dict.fromkeys(here.kafka.positions, 60)
    await here.completed(to={"snapshotAt": {"time": time.isoformat()}}, uid="2")
    assert here.at() == [20] * 3
    assert "their goals are used; the moved positions are in orders" in here.message()


async def test_nothing_moves_while_kafka_hides_a_topic_of_the_consumer_group(monkeypatch):
    here = rewind_stage(monkeypatch)
    describe = here.kafka.describe_topics

    async def hide_payments(names):
        if "payments" in names:
            raise KafkaRefusedError(Reason.KAFKA_REFUSED, "payments", code="TOPIC_AUTHORIZATION_FAILED")
        return await describe(names)

    here.kafka.describe_topics = hide_payments
    metadata = {"namespace": "ns", "name": GROUP, "uid": "g", "creationTimestamp": "2026-01-01T00:00:00Z"}
    spec = {"clusterRef": {"name": "demo", "namespace": "kafka"}, "topics": ["orders", "payments"]}
    group = {"apiVersion": "sluice.dev/v1alpha1", "kind": "ConsumerGroup", "metadata": metadata, "spec": spec}
    here.stage.context.index.put(here.stage.kube.put(group))
    here.apply()
    assert isinstance(await here.stage.error(), KafkaRefusedError)
    assert here.at() == [100] * 3
