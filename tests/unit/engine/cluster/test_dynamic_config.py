"""The dynamic configuration of a cluster is brought to its spec, and removes no records without a word."""

import random
from contextlib import suppress
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError, World, edit_replies
from sluice.engine.cluster import dynamic_config
from sluice.engine.cluster.dynamic_config import ConfigResult, apply_dynamic_config
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.plan.cluster.config.settings_in_effect import is_same_value
from sluice.plan.kafka_types import ConfigValue

WEEK, DAY = "604800000", "86400000"
POOL = {"name": "n", "roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}}
OURS = {"min.insync.replicas": "2", "unclean.leader.election.enable": "false"}


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> World:
    """A cluster with one topic, which was written to and says nothing of what it keeps."""
    monkeypatch.setattr(dynamic_config, "_PAUSE_SECONDS", 0)
    made = World(TopicReconciler)
    made.kafka.create_topic("orders", replicas=1)
    made.kafka.produce("orders", 0, *"abcde")
    return made


async def apply_config(world: World, config: dict[str, str], **spec: Any) -> ConfigResult:
    """Give the cluster these settings, and apply the dynamic ones."""
    full = {"nodePools": [POOL], "config": config, **spec}
    world.put("MessagingCluster", CLUSTER.name, full, namespace=CLUSTER.namespace)
    world.start_nodes()
    cluster: Any = world.context.index.resource(CLUSTER)
    return await apply_dynamic_config(world.context, cluster, await world.admin(), 3, list(world.kafka.brokers))


async def test_the_result_names_the_settings_that_were_changed_just_now(world: World) -> None:
    await apply_config(world, {"message.max.bytes": "500000"})
    config = {"compression.type": "zstd", "num.io.threads": "12"}
    assert (await apply_config(world, config)).changed == {"message.max.bytes", *config}
    assert not (await apply_config(world, config)).changed


async def test_a_tightened_limit_waits_for_its_trial_and_holds_up_no_other_setting(world: World) -> None:
    await apply_config(world, {})
    result = await apply_config(world, {"max.connections": "50", "message.max.bytes": "2000000"})
    assert result.tightened == {"max.connections": "50"}
    assert world.kafka.default_config == {**OURS, "message.max.bytes": "2000000"}


async def test_a_new_cluster_gets_its_limits_without_a_trial(world: World) -> None:
    await apply_config(world, {"max.connections": "50"})
    assert world.kafka.default_config["max.connections"] == "50"


@pytest.mark.parametrize("upgrade", [{"canary": {"soakSeconds": 0}}, {"analysis": {"clients": {"enabled": False}}}])
async def test_a_limit_gets_no_trial_if_clients_would_not_judge_it(world: World, upgrade: dict[str, Any]) -> None:
    await apply_config(world, {})
    await apply_config(world, {"max.connections": "50"}, upgrade=upgrade)
    assert world.kafka.default_config["max.connections"] == "50"


async def test_the_limit_of_a_trial_is_not_taken_for_a_setting_that_somebody_made(world: World) -> None:
    await apply_config(world, {"max.connections": "50"})
    world.kafka.set_broker_config({"max.connections": "5", "sluice.trial.max.connections": "true"}, 1)
    result = await apply_config(world, {"max.connections": "5"})
    assert (result.problems, result.warnings) == ([], [])


async def test_a_shorter_default_waits_for_its_confirmation_and_nothing_else_waits_for_it(world: World) -> None:
    config = {"log.retention.hours": "24", "message.max.bytes": "2000000"}
    for _ in range(2):
        (problem,) = (await apply_config(world, config)).problems
        assert 'log.retention.hours: "24" in spec.allowShorterRetention' in problem.message
        assert world.kafka.default_config == {**OURS, "message.max.bytes": "2000000", "log.retention.ms": WEEK}
    assert world.asked["IncrementalAlterConfigs"] == 4, "it isn't written again and again"
    assert not world.events
    allowed = {"log.retention.hours": "24"}
    assert not (await apply_config(world, config, allowShorterRetention=allowed)).problems
    assert world.kafka.default_config["log.retention.ms"] == DAY
    ((_, reason, message),) = world.events
    assert (reason, "log.retention.hours 168 → 24" in message) == ("RetentionShortened", True)
    await apply_config(world, config, allowShorterRetention=allowed)
    assert len(world.events) == 1
    assert [entry["changes"] for entry in world.read_audit()] == [["log.retention.hours 168 → 24"]]
    (problem,) = (await apply_config(world, {"log.retention.hours": "1"}, allowShorterRetention=allowed)).problems
    assert world.kafka.default_config["log.retention.ms"] == DAY


async def test_a_shorter_default_that_kafka_refuses_is_not_in_the_audit_log(world: World) -> None:
    shorter = {"log.retention.hours": "24"}
    config = {**shorter, "log.cleanup.policy": "delete,forget"}
    (problem,) = (await apply_config(world, config, allowShorterRetention=config)).problems
    assert problem.message.startswith("Kafka rejected spec.config")
    assert (world.kafka.default_config.get("log.retention.ms"), world.read_audit(), world.events) == (None, [], [])


async def test_a_shorter_default_is_in_the_audit_log_before_it_takes_effect(world: World) -> None:
    def die_once_shortened(_: Any) -> None:
        if world.kafka.default_config.get("log.retention.ms") == DAY:
            raise KilledError

    shorter, world.kafka.after_write = {"log.retention.ms": DAY}, die_once_shortened
    with pytest.raises(KilledError):
        await apply_config(world, shorter, allowShorterRetention=shorter)
    assert [entry["fact"] for entry in world.read_audit()] == ["RetentionShortened"]


async def test_a_new_cluster_and_a_longer_default_need_no_confirmation(world: World) -> None:
    assert not (await apply_config(world, {"log.retention.hours": "200"})).problems
    assert world.kafka.default_config["log.retention.ms"] == "720000000"
    (problem,) = (await apply_config(world, {})).problems
    assert 'set log.retention.ms: "720000000" in spec.config' in problem.message
    assert world.kafka.default_config["log.retention.ms"] == "720000000"
    world.kafka.delete_topic("orders")
    assert not (await apply_config(world, {"log.retention.hours": "1"})).problems
    assert world.kafka.default_config["log.retention.ms"] == "3600000"


async def test_topics_are_asked_for_only_when_what_they_keep_is_to_change(world: World) -> None:
    await apply_config(world, {"log.retention.hours": "200"})
    world.asked.clear()
    await apply_config(world, {"log.retention.hours": "200", "message.max.bytes": "2000000"})
    assert world.asked == {"DescribeConfigs": 2 * (1 + 3), "IncrementalAlterConfigs": 1}, "before and after"


async def test_a_new_default_reads_only_the_retention_settings_of_each_topic(world: World) -> None:
    reported = set()

    def note_keys(reply: Any, _: int) -> None:
        reported.update(one.name for of in reply.results if of.resource_name == "orders" for one in of.configs)

    edit_replies(world.kafka, "DescribeConfigs", note_keys)
    await apply_config(world, {"log.retention.hours": "200"})
    assert reported == {"cleanup.policy", "retention.bytes", "retention.ms"}


async def test_a_value_that_kafka_refuses_is_told_and_holds_up_no_other(world: World) -> None:
    (problem,) = (await apply_config(world, {"log.retention.hours": "a day", "message.max.bytes": "2000000"})).problems
    assert "Kafka rejected spec.config" in problem.message
    assert world.kafka.default_config == {**OURS, "message.max.bytes": "2000000"}


async def test_a_refused_value_holds_up_none_of_the_users_other_values(world: World) -> None:
    config = {"compression.type": "rar", "message.max.bytes": "2000000", "min.insync.replicas": "3"}
    (problem,) = (await apply_config(world, config)).problems
    assert "compression.type" in problem.message
    assert [world.kafka.setting(key, 0) for key in config] == ["producer", "2000000", "3"]


TUNED = {"log.retention.ms": "2592000000", "num.replica.fetchers": "4", "num.io.threads": "2"}


def read_in_effect(world: World, keys: Any = TUNED) -> list[dict[str, str]]:
    return [{key: world.kafka.setting(key, node) for key in keys} for node in world.kafka.brokers]


async def test_thread_counts_far_from_kafkas_defaults_are_reached_and_left_again(world: World) -> None:
    assert not (await apply_config(world, TUNED)).problems
    assert read_in_effect(world) == [TUNED] * 3
    world.kafka.boot_broker_settings(1, {"num.replica.fetchers": "4", "num.io.threads": "2"})
    assert not (await apply_config(world, {"log.retention.ms": "2592000000"})).problems
    assert read_in_effect(world) == [{**TUNED, "num.replica.fetchers": "1", "num.io.threads": "8"}] * 3
    assert not any(broker.config for broker in world.kafka.brokers.values())
    assert not world.events


async def test_a_broker_keeps_its_own_thread_counts_until_it_has_heard_of_the_new_defaults(world: World) -> None:
    late = world.kafka.brokers[2]
    late.earlier_defaults = {}
    counts = {"num.replica.fetchers": "4"}
    result = await apply_config(world, counts)
    assert world.kafka.default_config["num.replica.fetchers"] == "4"
    assert [problem.message for problem in result.problems if problem.reason == "KafkaRefused"] == []
    assert [broker.config for broker in world.kafka.brokers.values()] == [{}, {}, counts]

    late.earlier_defaults = None
    assert not (await apply_config(world, counts)).problems
    assert read_in_effect(world, counts) == [counts] * 3
    assert late.config == {}


async def test_a_broker_that_has_dropped_the_defaults_is_repaired_and_the_others_are_left_alone(world: World) -> None:
    await apply_config(world, TUNED)
    world.kafka.boot_broker_settings(2, {}, new_disk=True)
    assert world.kafka.find_topic_default("retention.ms", 2)[0] == WEEK
    world.kafka.journal.clear()
    result = await apply_config(world, TUNED)
    assert (result.problems, result.unverified) == ([], set())
    assert read_in_effect(world) == [TUNED] * 3
    assert {change.subject for change in world.kafka.journal} == {2}
    ((_, reason, message),) = world.events
    assert reason == "SettingsNotInEffect"
    assert "broker 2 ignored the cluster's settings" in message
    assert "log.retention.ms is not set instead of 2592000000" in message


async def test_a_broker_that_cannot_be_repaired_is_reported_and_is_to_get_no_replicas(world: World) -> None:
    await apply_config(world, TUNED)
    world.kafka.boot_broker_settings(2, {})
    world.kafka.refuses["IncrementalAlterConfigs"] = "POLICY_VIOLATION"
    result = await apply_config(world, TUNED)
    assert result.unverified == {2}
    assert result.problems[-1].reason == "SettingsNotInEffect"
    assert result.problems[-1].message.startswith("broker 2 is not using the settings in spec.config")


@pytest.mark.parametrize("seed", range(12))
async def test_thread_counts_arrive_wherever_the_operator_dies_and_whenever_brokers_restart(
    world: World, seed: int
) -> None:
    chance, kafka = random.Random(seed), world.kafka  # noqa: S311 - it has to be repeatable

    def die_at_times(*_: Any) -> None:
        if chance.random() < 0.2:
            raise KilledError

    def draw() -> dict[str, str]:
        return {key: str(chance.choice((1, 2, 3, 7, 40))) for key in ("num.io.threads", "num.replica.fetchers")}

    admin = await world.admin()
    alter = admin.alter_broker_configs

    async def alter_and_die(*arguments: Any, **options: Any) -> None:
        await alter(*arguments, **options)
        die_at_times()

    admin.alter_broker_configs = alter_and_die
    for _ in range(5):
        with suppress(KilledError):
            await apply_config(world, draw())
        kafka.boot_broker_settings(chance.randrange(3), draw())
    admin.alter_broker_configs = alter
    config = {**draw(), "message.max.bytes": "2000000"}
    assert not (await apply_config(world, config)).problems
    assert read_in_effect(world, config) == [config] * 3
    assert not any(broker.config or broker.stuck_with for broker in kafka.brokers.values())


@pytest.mark.parametrize("count", ["0", "many", "2.5", "5000", ""])
async def test_an_invalid_thread_count_is_reported_and_the_present_one_stays(world: World, count: str) -> None:
    await apply_config(world, TUNED)
    (problem,) = (await apply_config(world, {**TUNED, "num.replica.fetchers": count})).problems
    assert "set a whole number from 1 to 1024" in problem.message
    assert read_in_effect(world) == [TUNED] * 3


async def test_a_setting_that_somebody_made_for_one_broker_stays_and_is_warned_of(world: World) -> None:
    world.kafka.set_broker_config({"log.retention.ms": "-1", "background.threads": "20"}, 1)
    result = await apply_config(world, TUNED)
    assert (result.problems, result.unverified) == ([], set())
    retention, threads = result.warnings
    assert "On broker 1, log.retention.ms is -1 instead of 2592000000" in retention
    assert "background.threads is 20 on broker 1" in threads
    assert world.kafka.brokers[1].config == {"log.retention.ms": "-1", "background.threads": "20"}


async def test_a_thread_count_that_leaves_the_spec_halfway_is_warned_of_and_the_advice_removes_it(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patched:
        patched.setattr(dynamic_config, "_MOST_LOOKS", 2)
        await apply_config(world, {"num.replica.fetchers": "16"})
    (warning,) = (await apply_config(world, {})).warnings
    assert "num.replica.fetchers is 4 on broker 0" in warning
    result = await apply_config(world, {"num.replica.fetchers": "1"})
    assert (result.problems, result.warnings) == ([], [])
    assert not any(broker.config for broker in world.kafka.brokers.values())


@pytest.mark.parametrize(
    ("stored", "in_effect", "same"),
    [
        ("5000000", "5000000.0", True),
        ("1e8", "1.0E8", True),
        (" TRUE", "true", True),
        ("delete, compact", "delete,compact", True),
        ("+12", "12", True),
        ("9223372036854775807", "9223372036854775806", False),
        ("2592000000", None, False),
    ],
)
def test_values_are_compared_by_what_they_mean(stored: str, in_effect: str | None, same: bool) -> None:
    assert is_same_value(ConfigValue(stored, True), ConfigValue(in_effect, False)) is same


async def test_the_result_has_the_throttle_rates_and_the_cordons_that_kafka_has(world: World) -> None:
    rate = {"leader.replication.throttled.rate": "1000"}
    world.kafka.set_broker_config(rate)
    world.kafka.set_broker_config({"cordoned.log.dirs": "*"}, 1)
    result = await apply_config(world, {})
    assert result.rates == rate
    assert result.cordons != ConfigResult(rates={}, problems=[]).cordons


async def test_the_defaults_of_retention_are_changed_together_or_not_at_all(world: World) -> None:
    config = {"log.retention.ms": "-1", "log.retention.bytes": "much"}
    assert len((await apply_config(world, config)).problems) == 1
    assert world.kafka.default_config == OURS
    assert (world.events, world.read_audit()) == ([], [])


async def test_a_longer_default_is_neither_audited_nor_announced(world: World) -> None:
    assert "log.retention.ms" in (await apply_config(world, {"log.retention.ms": "-1"})).changed
    assert (world.events, world.read_audit()) == ([], [])


@pytest.mark.parametrize("topic", ["never written", "own retention"])
async def test_a_shorter_default_that_costs_no_topic_a_record_needs_no_confirmation(world: World, topic: str) -> None:
    if topic == "never written":
        world.kafka.delete_topic("orders")
        world.kafka.create_topic("orders", replicas=1)
    else:
        world.kafka.set_config("orders", {"retention.ms": WEEK})
    assert not (await apply_config(world, {"log.retention.ms": DAY})).problems
    assert world.kafka.default_config["log.retention.ms"] == DAY


async def test_a_shorter_default_is_announced_once_although_other_settings_change_with_it(world: World) -> None:
    shorter = {"log.retention.ms": DAY}
    config = {**shorter, "message.max.bytes": "2000000", "compression.type": "rar"}
    result = await apply_config(world, config, allowShorterRetention=shorter)
    assert (len(result.problems), len(world.events), len(world.read_audit())) == (1, 1, 1)
    assert result.changed == {*OURS, *shorter, "message.max.bytes"}


@pytest.mark.parametrize(("stale_answers", "unverified"), [(1, set()), (99, {2})])
async def test_a_broker_gets_a_moment_to_hear_of_new_defaults(
    world: World, stale_answers: int, unverified: set[int]
) -> None:
    await apply_config(world, {})
    late = world.kafka.brokers[2]
    late.earlier_defaults = dict(world.kafka.default_config)
    world.asked.clear()

    def catch_up(_: Any) -> None:
        if world.asked["DescribeConfigs"] > (1 + stale_answers) * (1 + 3):
            late.earlier_defaults = None

    world.kafka.before_request = catch_up
    result = await apply_config(world, {"message.max.bytes": "2000000"})
    assert (result.unverified, len(result.problems)) == (unverified, len(unverified))
