"""``sluice group show`` waits for a measurement only if one can come, and sums it up."""

from contextlib import nullcontext
from datetime import UTC, datetime
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest

from sluice.api.group_lag import REPORT_ANNOTATION, LagReport, PartitionLag
from sluice.cli import group_show
from sluice.cli.browse.options import AccessFlags

FLAGS = AccessFlags(None, None, None, "ns", None)
THEN = "2026-12-01T00:00:00Z"
CAUSE = "MessagingCluster ns/demo isn't ready: none of its nodes is ready yet"


class Api:
    """An API server with one group that isn't ready, and a clock that only sleeping advances."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, reason: str, generation: int = 2) -> None:
        self.now, self.answer_at = 0.0, float("inf")
        self.patch = AsyncMock()
        self.measured: dict[str, Any] = {}
        self.ready = {"type": "Ready", "status": "False", "reason": reason, "message": CAUSE}
        self.ready |= {"observedGeneration": generation, "lastTransitionTime": THEN}
        monkeypatch.setattr("sluice.cli.kubernetes.open_kubernetes", lambda _: nullcontext(self))
        monkeypatch.setattr(group_show, "time", SimpleNamespace(monotonic=lambda: self.now))
        monkeypatch.setattr(group_show, "asyncio", SimpleNamespace(run=group_show.asyncio.run, sleep=self.sleep))

    async def sleep(self, seconds: float) -> None:
        self.now += seconds

    async def get(self, *_: str) -> dict[str, Any]:
        status: dict[str, Any] = {"conditions": [self.ready]}
        if self.now >= self.answer_at:
            status["lagReport"] = {"request": "r", "time": THEN, "count": 0, "records": 0}
            status |= self.measured
        metadata = {"namespace": "ns", "name": "g", "uid": "u", "generation": 2, "creationTimestamp": THEN}
        spec = {"clusterRef": {"name": "demo"}, "topics": ["orders"]}
        return {"kind": "ConsumerGroup", "metadata": metadata, "spec": spec, "status": status}


@pytest.mark.parametrize(
    "reason", ["ClusterNotReady", "ClusterNotFound", "ClusterRefusesNamespace", "KafkaUnreachable"]
)
def test_the_cause_comes_at_once_if_the_cluster_isnt_ready(
    reason: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    api = Api(monkeypatch, reason)
    assert group_show.run_show("g", FLAGS) == 1
    assert api.now < 1.5
    assert capsys.readouterr().err == f"couldn't get the lag for each partition: {CAUSE}\n"
    assert api.patch.call_args.args[-1] == {"metadata": {"annotations": {REPORT_ANNOTATION: None}}}


@pytest.mark.parametrize(
    ("reason", "generation", "answer_at"),
    [("ClusterNotReady", 2, 0.5), ("ClusterNotFound", 1, 10), ("Progressing", 2, 10)],
    ids=["the cluster has recovered", "the spec has changed", "another reason"],
)
def test_an_answer_that_can_come_is_awaited(
    reason: str, generation: int, answer_at: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    Api(monkeypatch, reason, generation).answer_at = answer_at
    assert group_show.run_show("g", FLAGS) == 0


@pytest.mark.parametrize(
    ("records", "partitions", "text"),
    [
        ([3, 4], 2, "7 offsets in 2 partitions"),
        ([None, None], 2, "unknown in 2 partitions"),
        ([None, 4], 2, "unknown in 1 of 2 partitions, and 4 offsets in the rest"),
        ([None, 4], 900, "unknown in at least 1 of 900 partitions (the 2 furthest behind are listed)"),
    ],
)
def test_the_lag_is_unknown_only_where_it_is(records: list[int | None], partitions: int, text: str) -> None:
    listed = [PartitionLag(topic="orders", partition=number, records=one) for number, one in enumerate(records)]
    total = None if None in records else sum(filter(None, records))
    report = LagReport(request="r", time=datetime.now(UTC), count=partitions, records=total, partitions=listed)
    assert group_show._describe_lag(report) == text


@pytest.mark.parametrize(("asked", "basis"), [("r", "its arrival time, if known"), ("", "its timestamp")])
def test_an_age_says_whether_the_operator_measured_it_or_it_comes_from_a_timestamp(asked: str, basis: str) -> None:
    listed = [PartitionLag(topic="orders", partition=0, records=1, seconds=36)]
    report = LagReport(request=asked, time=datetime.now(UTC), count=1, records=1, partitions=listed)
    assert group_show._describe_lag(report).endswith(f"the next record in orders-0 is 36s old (by {basis})")


@pytest.mark.parametrize(
    ("measured", "assigned", "has_note", "mentions_streams"),
    [
        (["orders"], ["orders"], False, False),
        (["orders"], ["orders", "refunds"], True, False),
        (["orders"], [], True, False),
        (["orders", "g-1-repartition"], ["orders", "g-1-repartition"], False, False),
        (["orders", "g-1-repartition"], [], True, True),
    ],
)
def test_the_note_on_other_topics_appears_only_if_the_group_may_read_some(
    measured, assigned, has_note, mentions_streams, monkeypatch, capsys
):
    api = Api(monkeypatch, "Progressing")
    api.answer_at = 0.1
    partitions = [{"topic": topic, "partition": 0, "end": 0, "records": 0} for topic in measured]
    members = [{"clientId": "c", "host": "h", "partitions": {topic: "0"}} for topic in assigned]
    api.measured = {
        "lagReport": {"request": "r", "time": THEN, "count": len(measured), "records": 0, "partitions": partitions},
        "membership": {"state": "Stable", "protocol": "classic", "members": members, "time": THEN},
    }
    assert group_show.run_show("g", FLAGS) == 0
    note = " ".join(capsys.readouterr().err.split())
    assert ("add --user" in note, "Kafka Streams" in note) == (has_note, mentions_streams)
