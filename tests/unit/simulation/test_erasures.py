"""Erasures that come back from a backup after compaction lags were changed, or whose Kafka loses a request."""

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.topics import CUSTOMERS
from sluice.api.objects import Key

DIRTY_RATIO, MIN_LAG, MAX_LAG = "min.cleanable.dirty.ratio", "min.compaction.lag.ms", "max.compaction.lag.ms"


@pytest.mark.parametrize("flags", [[], ["--allow-early-compaction"]])
@pytest.mark.parametrize("had_max_lag", [False, True])
def test_restored_ones_stop_and_leave_the_later_lags_to_the_topic(had_max_lag, flags):
    with story("erasures", 2) as simulation:
        topic, names = simulation.kafka.topics[CUSTOMERS], ["request-0", "request-1"]
        if had_max_lag:
            simulation.erasures.limit_compaction_lag()
        for key in ("text", "number 9"):
            simulation.erasures.erase(name=CUSTOMERS, key=key, given="hex", flags=flags, then=1)
        simulation.gitops.back_up()
        simulation.faults.skip(time="2h")
        deadline = simulation.now + 300
        while any(simulation.get_status(Key("Erasure", "shop", name))["phase"] != "ValuesErased" for name in names):
            assert simulation.now < deadline
            simulation.wait(5)
        simulation.retention.change_class(class_="standard", keep="21d", confirms=False)
        simulation.retention.choose_class(name=CUSTOMERS, class_="standard", policy="compact", then=35)
        assert topic.number(MIN_LAG) == 21 * 86_400_000

        simulation.gitops.restore(statuses=True, then=35)
        for name in names:
            ready = simulation.get_condition(Key("Erasure", "shop", name))
            assert ready["reason"] == "NotErased"
            assert f"{MIN_LAG} of topic customers was raised after the erasure had started" in ready["message"]
        assert not [one for one in simulation.notices if one.reason == "KafkaRefused" and one.key.kind == "Erasure"]
        assert DIRTY_RATIO not in topic.config
        assert topic.number(MAX_LAG) > 5000


def test_one_that_waits_for_a_broker_leaves_the_value_that_is_written_in_the_meantime():
    with story("erasures", 2) as simulation:
        follower = simulation.kafka.topics[CUSTOMERS].partitions[0].replicas[-1]
        simulation.kafka.stop_broker(follower)
        simulation.erasures.erase(name=CUSTOMERS, key="text", given="hex", then=10)
        simulation.erasures.produce(name=CUSTOMERS, age="now", then=70)
        simulation.kafka.start_broker(follower)

        watched = simulation.command("erasure", "watch", "request-0", "-n", "shop")

        assert watched.exit_code == 1
        assert "WrittenAgain: the key isn't erased" in watched.stdout


def test_one_that_has_begun_names_the_request_that_its_kafka_lacks_later():
    with story("erasures", 2) as simulation:
        simulation.erasures.erase(name=CUSTOMERS, key="text", given="hex")
        simulation.faults.take_away(feature="new fetches", then=35)
        ready = simulation.get_condition(Key("Erasure", "shop", "request-0"))
        assert ready["reason"] == "KafkaRefused"
        assert "Fetch only up to version 11" in ready["message"]


@pytest.mark.parametrize(("key_id", "phase"), [(7, "Refused"), (8, "Compacting")])
def test_a_key_with_several_schema_ids_is_erased_only_if_the_command_declares_them(key_id, phase):
    with story("contracts", 3) as simulation:
        simulation.customers.erase(customer="ann", key_id=key_id, then=3)

        assert simulation.get_status(Key("Erasure", "shop", "request-0"))["phase"] == phase
