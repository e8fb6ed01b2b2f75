"""A refused replay says how it is looked at again: its manifest alone, applied again, changes nothing."""

from sluice.api.base import DRY_RUN_OF
from sluice.api.objects import parse
from sluice.api.reasons import Reason
from sluice.plan.replay.status_messages import explain_no_retry, report_failed, report_refused


def make_dry_run(annotations):
    metadata = {"name": "a", "namespace": "shop", "uid": "u", "creationTimestamp": "2026-01-01T00:00:00Z"}
    spec = {"clusterRef": {"name": "demo"}, "source": {"topic": "orders"}, "target": {"topic": "again"}, "dryRun": True}
    return parse({"kind": "ReplayJob", "metadata": metadata | {"annotations": annotations}, "spec": spec})


def test_every_refusal_says_that_the_replay_has_to_be_deleted_first() -> None:
    report = explain_no_retry(make_dry_run({}), report_refused("stop the producers"))
    assert report.message == (
        "stop the producers. A refused ReplayJob isn't retried unless you delete it and apply it again"
    )


def test_the_dry_run_of_a_command_leaves_nothing_to_delete() -> None:
    report = report_refused("stop the producers")
    assert explain_no_retry(make_dry_run({DRY_RUN_OF: "real"}), report) == report


def test_a_failure_is_no_refusal() -> None:
    report = report_failed(Reason.WORKER_FAILED, "no broker answers", None)
    assert explain_no_retry(make_dry_run({}), report) == report
