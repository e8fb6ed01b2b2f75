"""Which changes of the brokers' limits are tightenings."""

import pytest

from sluice.plan.cluster.config.client_limits import find_tightened
from sluice.plan.kafka_types import ConfigValue

SIZE, FUTURE = "message.max.bytes", "log.message.timestamp.after.max.ms"
PER_ADDRESS, OVERRIDES = "max.connections.per.ip", "max.connections.per.ip.overrides"


@pytest.mark.parametrize(
    ("present", "wanted", "tightened"),
    [
        ({}, {}, {}),
        ({}, {SIZE: "10", "log.segment.bytes": "10"}, {SIZE: "10"}),
        ({}, {SIZE: "2000000"}, {}),
        ({SIZE: "10"}, {SIZE: " 10"}, {}),
        ({SIZE: "10"}, {}, {}),
        ({FUTURE: "86400000"}, {}, {FUTURE: "3600000"}),
        ({}, {SIZE: "small", FUTURE: "-1", OVERRIDES: "10.0.0.1"}, {}),
        ({}, {"max.connection.creation.rate": "5"}, {"max.connection.creation.rate": "5"}),
        ({PER_ADDRESS: "100"}, {PER_ADDRESS: "100", OVERRIDES: "a:200, ::1:300"}, {}),
        ({PER_ADDRESS: "100"}, {PER_ADDRESS: "100", OVERRIDES: "a:200,b:5"}, {OVERRIDES: "a:200,b:5"}),
        ({PER_ADDRESS: "100", OVERRIDES: "a:200"}, {PER_ADDRESS: "100"}, {OVERRIDES: ""}),
        ({PER_ADDRESS: "100", OVERRIDES: "a:200"}, {PER_ADDRESS: "300"}, {}),
    ],
)
def test_a_limit_is_tightened_if_it_may_refuse_a_client_that_is_served_now(present, wanted, tightened):
    defaults = {key: ConfigValue(value, True) for key, value in present.items()}
    assert find_tightened(wanted, defaults) == tightened
