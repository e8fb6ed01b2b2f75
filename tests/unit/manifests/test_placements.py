"""The record of what a broker had."""

import pytest

from sluice.manifests.lost_broker_replica_records import placements_record, recorded_broker, recorded_placements

TOPICS = {"orders": {0: (3, 1), 7: (2, 3)}}


def test_what_is_recorded_can_be_read() -> None:
    record = placements_record("demo", "here", 3, TOPICS, None)
    assert recorded_broker(record) == 3
    assert recorded_placements(record) == TOPICS


@pytest.mark.parametrize("text", ["", "[]", '{"orders": 1}', '{"orders": {"x": [3]}}', '{"orders": {"0": ["?", 3]}}'])
def test_a_record_that_somebody_has_damaged_gives_nothing_back(text: str) -> None:
    record = placements_record("demo", "here", 3, TOPICS, None) | {"data": {"placements": text}}
    assert recorded_placements(record) == {}


def test_a_broker_with_replicas_of_many_topics_fits_into_a_config_map() -> None:
    topics = {f"cdc.production.tenant-{n:05}.public.order_line_items_history": {0: (3, 117, 129)} for n in range(15000)}
    record = placements_record("demo", "here", 3, topics, None)
    assert sum(map(len, record["data"].values())) < 2**20
    assert recorded_placements(record) == topics
    cut = {key: value[:400] for key, value in record["data"].items()}
    assert recorded_placements(record | {"data": cut}) == {}


def test_partitions_that_the_broker_never_had_are_left_out() -> None:
    assert recorded_placements(placements_record("demo", "here", 4, TOPICS, None)) == {"orders": {}}


def test_other_config_maps_are_none() -> None:
    assert recorded_broker({"metadata": {"name": "demo-n-0-config-1", "labels": {"sluice.dev/part": "config"}}}) is None
