"""Warnings on log levels, and the loggers that can't be changed."""

import pytest

from harness.builds.cache import ROOT
from sluice.api.logging import SUPERVISOR_LOGGERS
from sluice.plan.admission.rules import ClusterView, find_warnings
from tests.unit.engine.cluster.clusters import make_cluster_body


def warn(levels):
    return " ".join(find_warnings(make_cluster_body(logging={"levels": levels}), None, ClusterView()))


def test_the_protected_loggers_are_those_that_the_supervisor_reads_and_they_inherit_no_level():
    lines = (ROOT / "broker_image" / "log4j2.properties").read_text().splitlines()
    image = dict(line.split(" = ", 1) for line in lines if line.startswith("logger."))
    read = {key.partition(".appenderRef")[0] for key in image if ".appenderRef." in key}
    assert {image[f"{key}.name"] for key in read} == set(SUPERVISOR_LOGGERS)
    assert all(f"{key}.level" in image for key in read)


def test_classes_packages_and_kafka_s_named_loggers_get_no_warning():
    names = ["kafka.server.ReplicaFetcherThread", "org.apache.kafka.controller", "kafka.authorizer.logger"]
    assert warn(dict.fromkeys(names, "DEBUG") | {"root": "WARN", "kafka.server.ReplicaManager$": "INFO"}) == ""


@pytest.mark.parametrize(
    ("name", "meant"),
    [
        ("ReplicaManager", "kafka.server.ReplicaManager"),
        ("kafka.log.LogLoader", "org.apache.kafka.storage.internals.log.LogLoader"),
        ("kafka.authoriser.logger", "kafka.authorizer.logger"),
        ("ROOT", "root"),
    ],
)
def test_a_logger_that_does_not_exist_gets_a_warning_with_the_right_name(name, meant):
    assert f"has no logger {name}, " in warn({name: "INFO"})
    assert warn({name: "INFO"}).endswith(f"You may have meant {meant}")


@pytest.mark.parametrize(
    ("levels", "named"),
    [
        ({"root": "DEBUG"}, "root"),
        ({"kafka.request.logger": "TRACE"}, "kafka.request.logger"),
        ({"root": "WARN", "kafka.server": "TRACE"}, "kafka.server"),
        ({"org.apache.kafka.common.security.oauthbearer": "DEBUG"}, "org.apache.kafka.common.security.oauthbearer"),
    ],
)
def test_levels_that_may_print_credentials_get_a_warning(levels, named):
    assert f"with the level of {named} in spec.logging.levels" in warn(levels)


def test_a_verbose_parent_gets_no_warning_if_its_sensitive_children_are_quiet():
    assert (
        warn({"kafka.server": "DEBUG", "kafka.server.KafkaApis": "INFO", "kafka.server.ControllerApis": "INFO"}) == ""
    )
