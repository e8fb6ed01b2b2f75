"""A topic setting in a cluster's spec.config, from ``kubectl apply`` to the cluster's condition."""

from unittest.mock import patch

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER

ADVICE = "retention.ms in spec.config is a topic setting, which brokers ignore: set log.retention.ms instead"


def test_a_topic_setting_is_rejected_and_a_cluster_that_already_has_it_reports_it():
    with story("production", 37) as simulation:
        assert not simulation.edit(CLUSTER, {"config": {"retention.ms": "2592000000"}})
        assert any(ADVICE in notice.text for notice in simulation.find_notices(CLUSTER))

        # Earlier releases accepted these settings.
        with patch("sluice.plan.admission.spec_mistakes.find_misplaced_settings", return_value={}):
            simulation.cluster.config["retention.ms"] = "2592000000"
            simulation.changes.change_static_setting(restarted=0)
        simulation.cluster.settle()
        assert simulation.is_ready(CLUSTER)
        assert ADVICE in simulation.get_condition(CLUSTER)["message"]

        simulation.changes.tune(key="num.replica.fetchers", factor=2)
        assert not simulation.edit(CLUSTER, {"config": {"retention.ms": "1000"}})
