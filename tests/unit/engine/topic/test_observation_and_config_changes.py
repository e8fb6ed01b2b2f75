"""Reading and changing the settings of several topics, of which some are held, refused or unreadable."""

import pytest

from harness.simulated_engine.world import CLUSTER, World, before_next_write, once_at, refuse_writes
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.holds import own_settings_in, read_held_topics
from sluice.engine.runtime.reconciler import Outcome
from sluice.engine.topic.config_changes import ConfigRefusedError, apply_config_changes
from sluice.engine.topic.observation import add_defaults, find_ever_written
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.journal import audit
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.kube.errors import KubeError
from sluice.plan.hold.deny_acls import topic_deny_acls
from sluice.plan.kafka_types import ConfigValue, TopicDescription

POLICY, AGE = "cleanup.policy", "retention.ms"
SEGMENTS = {"segment.ms": "60000"}


@pytest.fixture
def world():
    made = World(TopicReconciler)
    for name in "abcd":
        made.kafka.create_topic(name, replicas=1)
    return made


def read_configs(world):
    return [world.kafka.topics[name].config for name in "abcd"]


async def test_each_topic_gets_the_parts_of_its_changes_that_kafka_accepts(world):
    wrong = {"compression.type": "rar"}
    changes = {"a": wrong, "b": wrong | SEGMENTS, "c": SEGMENTS | {"flush.ms": "x", AGE: "5"} | wrong, "d": SEGMENTS}
    errors = await apply_config_changes(await world.admin(), changes | {"missing": SEGMENTS | {AGE: "5"}})
    assert read_configs(world) == [{}, SEGMENTS, SEGMENTS | {AGE: "5"}, SEGMENTS]
    assert errors.pop("missing").code == "UNKNOWN_TOPIC_OR_PARTITION"
    assert {name: set(error.refused) for name, error in errors.items()} == {
        "a": {*wrong},
        "b": {*wrong},
        "c": {*wrong, "flush.ms"},
    }


@pytest.mark.parametrize("changes", [{"a": {"compression.type": "rar"}}, {"missing": SEGMENTS | {AGE: "5"}}])
async def test_a_request_is_not_repeated_if_smaller_parts_cannot_help(world, changes):
    assert (await apply_config_changes(await world.admin(), changes)).keys() == changes.keys()
    assert world.asked["IncrementalAlterConfigs"] == 1


async def test_no_key_counts_as_refused_if_kafka_accepts_each_part_on_its_own(world):
    def accept_one_key_at_a_time(call):
        has_several = call.writes and any(len(resource.configs) > 1 for resource in call.request.resources)
        world.kafka.refuses = {call.api: "POLICY_VIOLATION"} if has_several else {}

    admin = await world.admin()
    world.kafka.before_request = accept_one_key_at_a_time
    errors = await apply_config_changes(admin, {"a": SEGMENTS | {AGE: "5"}})
    assert not isinstance(errors.get("a"), ConfigRefusedError)
    assert (read_configs(world)[0], world.asked["IncrementalAlterConfigs"]) == (SEGMENTS | {AGE: "5"}, 3)


async def test_a_hold_that_begins_after_the_plan_stops_only_the_changes_that_it_locks(world):
    configs = {"a": {POLICY: "compact", **SEGMENTS}, "b": SEGMENTS, "c": {POLICY: "compact"}, "d": {}}
    keys = [world.put("Topic", name, {"config": config}) for name, config in configs.items()]
    hold = {"topics": ["a", "b", "d"], "reason": "case 4711"}
    before_next_write(world.kubernetes, lambda: world.put("RetentionHold", "case", hold))
    results = await world.reconcile(*keys)
    assert read_configs(world) == [{}, SEGMENTS, {POLICY: "compact"}, {}]
    assert [type(results[key]) for key in keys] == [ChangedError, Outcome, Outcome, Outcome]


async def test_kafka_changes_only_after_the_finalizer_and_the_keys_are_stored(world):
    spec = {"config": SEGMENTS, "deletionPolicy": "Delete"}
    keys = [world.put("Topic", "a", spec), world.put("Topic", "b", spec), world.put("Topic", "c", {"config": SEGMENTS})]
    refuse_writes(world.kubernetes, keys[0], 403, "Forbidden", "no")
    seen = []
    once_at(world.kafka, "before_request", "IncrementalAlterConfigs", lambda: seen.extend(map(world.get, keys[1:])))
    assert isinstance((await world.reconcile(*keys))[keys[0]], KubeError)
    assert read_configs(world) == [{}, SEGMENTS, SEGMENTS, {}]
    stored = [(bool(body["metadata"].get("finalizers")), body["status"]["configKeys"]) for body in seen]
    assert stored == [(True, [*SEGMENTS]), (False, [*SEGMENTS])]


@pytest.mark.parametrize("api", ["DescribeConfigs", "IncrementalAlterConfigs"])
async def test_a_kafka_without_requests_for_settings_refuses_only_the_topics_that_have_some(world, api):
    world.kafka.unsupported.add(api)
    with_settings, new = world.put("Topic", "a", {"config": SEGMENTS}), world.put("Topic", "new", {"replicas": 1})
    results = await world.reconcile(with_settings, new)
    assert isinstance(results[with_settings], KafkaRefusedError)
    assert (results[new], "new" in world.kafka.topics, read_configs(world)[0]) == (Outcome(), True, {})


async def test_a_topic_whose_settings_cannot_be_read_is_not_changed_and_stops_no_other(world):
    keys = [world.put("Topic", name, {"config": {AGE: "5"}}) for name in "ab"]
    world.deny("DescribeConfigs", "Topic", "a")
    assert isinstance((await world.reconcile(*keys))[keys[0]], KafkaRefusedError)
    assert read_configs(world)[:2] == [{}, {AGE: "5"}]


async def test_a_topic_without_settings_needs_no_permission_to_read_them(world):
    key = world.put("Topic", "a", {})
    world.deny("DescribeConfigs", "Topic", "a")
    assert await world.try_reconcile(key) == Outcome()


async def test_an_empty_topic_gets_a_shorter_retention_although_its_confirmation_is_used_up(world):
    key = world.put("Topic", "a", {"config": {AGE: "5"}, "allowShorterRetention": {AGE: "5"}})
    await world.settle(key)
    world.kafka.set_config("a", {AGE: "9"})
    world.restart()
    await world.settle(key)
    assert read_configs(world)[0] == {AGE: "5"}


async def test_a_topic_without_changes_costs_no_request_for_offsets_moves_defaults_or_acls(world):
    world.kafka.set_config("a", {AGE: "5"})
    key = world.put("Topic", "a", {"config": {AGE: "5"}})
    await world.settle(key)
    world.restart()
    world.asked.clear()
    await world.settle(key)
    assert world.asked.keys().isdisjoint({"ListOffsets", "ListPartitionReassignments", "DescribeAcls"})


async def test_only_the_topic_with_the_acl_of_an_unknown_hold_keeps_its_empty_policy(world):
    for name in "ab":
        world.kafka.topics[name].config[POLICY] = ""
    world.add_acls(topic_deny_acls("a", ["Delete"]) | topic_deny_acls("c", ["Delete"]))
    keys = [world.put("Topic", name, {"config": {POLICY: "compact"}}) for name in "abc"]
    assert (await world.reconcile(*keys))[keys[0]].reason is Reason.HELD
    assert [config.get(POLICY) for config in read_configs(world)] == ["", "compact", "compact", None]


async def test_the_acls_that_always_protect_sluices_own_topics_are_no_hold(world):
    world.add_acls(topic_deny_acls("a") | topic_deny_acls(audit.TOPIC))
    assert await read_held_topics(await world.admin()) == {"a"}
    world.kafka.authorizer = False
    assert await read_held_topics(await world.admin()) == set()


@pytest.mark.parametrize(
    ("in_kafka", "spec", "own"),
    [
        ("", {"config": {POLICY: "compact"}}, "compact"),
        ("", {}, ""),
        ("delete", {"config": {POLICY: "compact"}}, "delete"),
    ],
)
def test_the_policy_of_the_topic_object_replaces_only_an_empty_policy_that_no_hold_explains(world, in_kafka, spec, own):
    world.put("Topic", "a", spec)
    find_own = own_settings_in(world.context.index, CLUSTER)
    assert find_own(TopicDescription("a", "id", ()), {POLICY: ConfigValue(in_kafka, True)}) == {
        POLICY: ConfigValue(own, True)
    }


@pytest.mark.parametrize(("silent", "default"), [({0, 1}, "604800000"), ({0, 1, 2}, None)])
async def test_the_defaults_come_from_any_broker_that_responds(world, monkeypatch, silent, default):
    admin = await world.admin()
    describe = admin.describe_broker_configs

    async def describe_unless_silent(brokers):
        if silent.intersection(brokers):
            raise KafkaUnreachableError("no response")
        return await describe(brokers)

    monkeypatch.setattr(admin, "describe_broker_configs", describe_unless_silent)
    config = {AGE: ConfigValue("5", True), "segment.ms": ConfigValue("5", True)}
    await add_defaults(admin, await admin.describe_cluster(), [config])
    assert config == {AGE: ConfigValue("5", True, default=default), "segment.ms": ConfigValue("5", True)}


async def test_a_topic_was_written_to_if_any_partition_was_and_is_empty_only_if_all_respond(world):
    for name in "ab":
        world.kafka.add_partitions(name, 2)
        world.kafka.offline.add((name, 0))
    world.kafka.produce("a", 1, "record")
    admin = await world.admin()
    topics = await admin.describe_topics(["a", "b", "c"])
    assert await find_ever_written(admin, list(topics.values())) == {"a": True, "b": None, "c": False}
