"""Settings that Sluice has changed for a while don't become a manifest's own."""

from collections.abc import Sequence
from typing import Any

from sluice.api.objects import Key
from sluice.plan.erasure.compaction_settings import DIRTY_RATIO, LOWERED, MAX_LAG, MIN_LAG
from sluice.plan.importing.conversion import Conversion
from sluice.plan.importing.from_kafka import Importer
from sluice.plan.importing.inventory import Inventory, TopicFacts, with_own_settings
from sluice.plan.settings.temporary_topic_overrides import Overrides
from sluice.plan.window.write_block_and_settings import deny_write_acl

Body = dict[str, Any]
CLUSTER = Key("MessagingCluster", "data", "shared")
THEN = "2026-12-01T00:00:00Z"
LIFTED = {"retention.ms": "-1", "retention.bytes": "-1"}


def imported(
    config: dict[str, str],
    erasures: Sequence[Body] = (),
    windows: Sequence[Body] = (),
    holds: Sequence[Body] = (),
    **more: Any,
) -> Conversion:
    """The import of topic orders, by way of the ConfigMap's format."""
    topics = {"orders": TopicFacts(partitions=1, replicas=(3,), config=config, id="id-1")}
    overrides = Overrides(holds, windows, erasures)
    inventory = with_own_settings(Inventory(cluster_id="id", topics=topics, **more), CLUSTER, overrides)
    return Importer(Inventory.model_validate_json(inventory.model_dump_json()), "shared", "data", []).run()


def config_of(made: Conversion) -> Any:
    return made.manifests[0]["spec"].get("config", {})


def previous(name: str, value: str, *, overridden: bool = True) -> Body:
    return {"name": name, "value": value, "overridden": overridden}


def erasure(topic_id: str = "id-1") -> Body:
    settings = [previous(DIRTY_RATIO, "0.5", overridden=False), previous(MIN_LAG, "60000")]
    status = {"plan": {"topicId": topic_id}, "formerSettings": settings}
    return {"kind": "Erasure", "metadata": {"namespace": "data", "name": "ann"}, "status": status}


def window(status: Body | None = None, **changes: Any) -> Body:
    spec = {
        "clusterRef": {"name": "shared"},
        "topicName": "orders",
        "topicId": "id-1",
        "deletedAt": THEN,
        "window": "7d",
        "former": {"namespace": "shop", "name": "orders", "spec": {}},
    }
    return {
        "kind": "DeletedTopic",
        "metadata": {"namespace": "data", "name": "orders-1", "uid": "u", "creationTimestamp": THEN},
        "spec": spec | changes,
        "status": {"settings": [previous("retention.ms", "1000")], **(status or {})},
    }


def test_a_topic_in_an_erasure_is_written_as_it_was_before() -> None:
    made = imported({DIRTY_RATIO: LOWERED[DIRTY_RATIO], MIN_LAG: "0", "segment.ms": "9"}, [erasure()])
    assert config_of(made) == {MIN_LAG: "60000", "segment.ms": "9"}
    assert len(made.notes) == 2
    assert all("before Erasure data/ann changed it" in note for note in made.notes)


def test_a_held_topic_is_written_with_its_own_policy() -> None:
    status = {"topics": [{"name": "orders", "topicId": "id-1", "cleanupPolicy": "compact", "overridden": True}]}
    hold = {"kind": "RetentionHold", "metadata": {"namespace": "data", "name": "case"}, "spec": {}, "status": status}
    made = imported({"cleanup.policy": ""}, holds=[hold])
    assert config_of(made) == {"cleanup.policy": "compact"}
    assert "before RetentionHold data/case changed it" in made.notes[0]


def test_lowered_settings_that_no_erasure_remembers_are_left_out() -> None:
    made = imported({**LOWERED, MAX_LAG: "86400000"}, [erasure("id-2")])
    assert config_of(made) == {MAX_LAG: "86400000"}
    assert len(made.notes) == 2
    assert all("an Erasure has lowered it" in note for note in made.notes)


def test_a_topic_in_its_window_gets_no_manifest() -> None:
    made = imported(LIFTED, windows=[window()])
    assert not made.manifests
    assert made.skipped == [
        "Topic orders: it is in its deletion window. To keep it, run kubectl sluice topic restore orders -n shop"
    ]


def test_a_restored_topic_is_written_with_its_own_retention() -> None:
    restored = {"name": "orders", "uid": "t", "at": THEN, "until": THEN, "retentionMs": 9000, "complete": True}
    made = imported({"retention.ms": "9000"}, windows=[window({"restored": restored})])
    assert config_of(made) == {"retention.ms": "1000"}
    assert "DeletedTopic data/orders-1" in made.notes[0]
    assert config_of(imported({"retention.ms": "5"}, windows=[window({"restored": restored})])) == {"retention.ms": "5"}


def test_own_settings_stay_however_like_temporary_ones_they_are() -> None:
    config = {**LIFTED, MIN_LAG: "0"}
    made = imported(config, windows=[window(topicId="id-2"), window(window=None)])
    assert (config_of(made), made.notes) == (config, [])


def test_a_topic_that_looks_as_in_an_unknown_window_has_a_note() -> None:
    made = imported(LIFTED, acls=(deny_write_acl("orders"),))
    assert config_of(made) == LIFTED
    assert "check config retention.ms, retention.bytes" in made.notes[0]
