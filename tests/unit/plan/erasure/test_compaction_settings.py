"""The settings that an erasure lowers, and the values that they get back."""

import pytest

from sluice.api.former_setting import FormerSetting
from sluice.api.objects import Key
from sluice.plan.erasure.compaction_settings import (
    DIRTY_RATIO,
    LOWERED,
    MAX_LAG,
    MIN_LAG,
    LoweredSettings,
    erasure_settings,
    has_erasure_settings,
    lowered_topics,
    settings_to_lower,
    settings_to_restore,
    undo_erasure_settings,
)
from sluice.plan.kafka_types import ConfigValue

PREVIOUS = [
    FormerSetting(name=DIRTY_RATIO, value="0.5", overridden=False),
    FormerSetting(name=MIN_LAG, value="1", overridden=True),
    FormerSetting(name=MAX_LAG, value="5001", overridden=True),
]
RESTORED = {DIRTY_RATIO: None, MIN_LAG: "1", MAX_LAG: "5001"}


def own(settings):
    return {name: ConfigValue(value, True) for name, value in settings.items()}


def test_the_ratio_is_always_lowered_and_a_lag_only_if_it_is_higher():
    config = {one.name: ConfigValue(one.value, one.overridden) for one in PREVIOUS}
    assert settings_to_lower(config) == PREVIOUS
    assert settings_to_lower(config | own({MIN_LAG: "0", MAX_LAG: "5000"})) == PREVIOUS[:1]
    assert settings_to_lower(own({DIRTY_RATIO: None})) == []


def test_the_odd_ratio_shows_that_an_erasure_has_lowered_the_settings():
    assert has_erasure_settings(own({DIRTY_RATIO: "1e-18"}))
    assert not has_erasure_settings(own(LOWERED | {DIRTY_RATIO: "0.0"}))


def test_only_the_settings_that_an_erasure_has_lowered_are_undone():
    previous = {DIRTY_RATIO: "0.9", MAX_LAG: "7", "segment.ms": "1"}
    assert undo_erasure_settings(LOWERED | {MAX_LAG: "8"}, previous) == {DIRTY_RATIO: "0.9", MAX_LAG: "8"}
    assert undo_erasure_settings({MIN_LAG: "0", MAX_LAG: "5000"}, previous) == {MIN_LAG: "0", MAX_LAG: "5000"}


@pytest.mark.parametrize(
    ("compacting", "rolling", "lowered"),
    [(False, False, []), (True, False, [DIRTY_RATIO, MIN_LAG]), (True, True, LOWERED)],
)
def test_a_setting_is_lowered_and_is_not_restored_while_an_erasure_needs_it(compacting, rolling, lowered):
    stage = {"compacting": compacting, "rolling": rolling}
    assert erasure_settings(PREVIOUS, **stage) == RESTORED | {name: LOWERED[name] for name in lowered}
    others = {name: value for name, value in RESTORED.items() if name not in lowered}
    assert settings_to_restore(PREVIOUS, own(LOWERED), **stage) == others


def test_a_setting_that_was_changed_later_is_left_alone_and_one_that_looks_restored_is_set_again():
    config = own({MIN_LAG: "1", MAX_LAG: "77"})
    assert settings_to_restore(PREVIOUS, config, compacting=False, rolling=False) == {DIRTY_RATIO: None, MIN_LAG: "1"}


def test_only_erasures_with_previous_settings_have_lowered_their_topics():
    def make_body(name, previous):
        status = {"plan": {"topicId": f"{name}-id"}, "formerSettings": [one.model_dump() for one in previous]}
        return {"kind": "Erasure", "metadata": {"namespace": "ns", "name": name}, "status": status}

    previous = {DIRTY_RATIO: ConfigValue("0.5", False), MIN_LAG: ConfigValue("1", True)}
    lowered = lowered_topics([make_body("finished", []), make_body("running", PREVIOUS[:2])])
    assert lowered == {"running-id": LoweredSettings(Key("Erasure", "ns", "running"), previous)}
