"""Upgraded nodes by their own metrics: busy request handlers, long garbage collections, lost disks."""

from sluice.api.upgrade_analysis import LoadLimits
from sluice.plan.cluster.upgrade.load_analysis import LoadCounters, NodeLoad, NodeLoads, assess_loads, measure_load
from sluice.plan.cluster.upgrade.verdicts import AnalysisResult, AnalysisVerdict

WELL = NodeLoad(idle=0.95, collecting=0.01, offline=0)


def of(canary: NodeLoad, other: NodeLoad | None = WELL) -> AnalysisVerdict:
    known = {1: canary} | ({} if other is None else {0: other, 2: other})
    return assess_loads({1: {0, 2}}, NodeLoads(known), LoadLimits())


def test_what_a_node_did_lies_between_two_readings() -> None:
    first = LoadCounters(at=100, started=7, idle=50, collecting=1, offline=0)
    latest = LoadCounters(at=110, started=7, idle=58, collecting=1.5, offline=1)
    assert measure_load(first, latest) == NodeLoad(idle=0.8, collecting=0.05, offline=1)


def test_readings_too_close_together_say_nothing() -> None:
    first = LoadCounters(at=100, started=7, idle=50, collecting=1, offline=0)
    assert measure_load(first, first) is None
    assert measure_load(first, LoadCounters(at=102, started=7, idle=51, collecting=1, offline=0)) is None


def test_a_node_that_is_as_busy_as_the_others_passes() -> None:
    assert of(WELL).result is AnalysisResult.PASSED
    assert of(NodeLoad(0.3, 0.1, 0), NodeLoad(0.4, 0.08, 0)).result is AnalysisResult.PASSED, "all are busy just now"


def test_a_node_beyond_an_absolute_limit_passes_if_its_peers_are_or_were_as_busy() -> None:
    canary, others = NodeLoad(0.08, 0.25, 0), NodeLoad(0.05, 0.22, 0)
    assert of(canary, others).result is AnalysisResult.PASSED
    alone = NodeLoads({1: canary})
    assert assess_loads({1: ()}, alone, LoadLimits(), before={1: others}).result is AnalysisResult.PASSED
    assert assess_loads({1: ()}, alone, LoadLimits(), before={1: WELL}).result is AnalysisResult.FAILED
    assert assess_loads({1: ()}, alone, LoadLimits()).result is AnalysisResult.FAILED


def test_request_handlers_are_too_busy_beyond_the_limit_or_far_beyond_the_others() -> None:
    assert of(NodeLoad(0.05, 0.01, 0), NodeLoad(0.2, 0.01, 0)).why == [
        (
            "request handlers of node 1 were busy 95 % of the time; the limit is 90 %, and the value on nodes that "
            "aren't upgraded was 80 %"
        )
    ]
    assert of(NodeLoad(0.3, 0.01, 0), NodeLoad(0.8, 0.01, 0)).why == [
        ("request handlers of node 1 were busy 70 % of the time; the limit is 300 % of the value on other nodes (20 %)")
    ]
    assert of(NodeLoad(0.6, 0.01, 0), NodeLoad(0.99, 0.01, 0)).result is AnalysisResult.PASSED, (
        "idle for half of the time is well"
    )


def test_garbage_collections_are_too_long_beyond_the_limit_or_far_beyond_the_others() -> None:
    assert of(NodeLoad(0.9, 0.25, 0), NodeLoad(0.9, 0.15, 0)).why == [
        "garbage collection on node 1 took 25 % of the time; the limit is 20 %, and the value on nodes that aren't "
        "upgraded was 15 %"
    ]
    assert of(NodeLoad(0.9, 0.1, 0)).why == [
        ("garbage collection on node 1 took 10 % of the time; the limit is 300 % of the value on other nodes (1 %)")
    ]
    assert of(NodeLoad(0.9, 0.04, 0)).result is AnalysisResult.PASSED, "a few milliseconds more are noise"


def test_who_has_just_started_may_be_busy_for_a_while_but_not_without_its_disk() -> None:
    def cold(canary: NodeLoad) -> AnalysisVerdict:
        return assess_loads({1: {0}}, NodeLoads({0: WELL, 1: canary}), LoadLimits(), warm=False)

    assert cold(NodeLoad(0.9, 0.1, 0)) == AnalysisVerdict(
        AnalysisResult.UNSETTLED,
        [("garbage collection on node 1 took 10 % of the time; the limit is 300 % of the value on other nodes (1 %)")],
    )
    assert cold(NodeLoad(0.9, 0.01, 1)) == AnalysisVerdict(
        AnalysisResult.UNKNOWN, ["node 1 has offline log directories: 1"]
    )
    assert cold(WELL).result is AnalysisResult.PASSED


def test_without_nodes_like_it_only_the_limits_count() -> None:
    assert assess_loads({1: ()}, NodeLoads({1: NodeLoad(0.2, 0.15, 0)}), LoadLimits()).result is AnalysisResult.PASSED


def test_nodes_like_it_whose_metrics_are_missing_are_no_success_unless_one_of_them_has_some() -> None:
    canary = NodeLoad(0.2, 0.15, 0)
    assert of(canary, None) == AnalysisVerdict(
        AnalysisResult.UNKNOWN, ["Sluice hasn't collected metrics from nodes 0, 2 for long enough yet"]
    )
    other = NodeLoads({1: canary, 2: canary}, {0: "no answer within 3 s"})
    assert assess_loads({1: {0, 2}}, other, LoadLimits()).result is AnalysisResult.PASSED


def test_a_log_directory_that_is_offline_pauses_the_upgrade() -> None:
    failed = of(NodeLoad(0.95, 0.01, 1))
    assert (failed.result, failed.why) == (AnalysisResult.UNKNOWN, ["node 1 has offline log directories: 1"])


def test_metrics_that_are_missing_are_no_success() -> None:
    unread = assess_loads({1: {0}, 2: {0}}, NodeLoads({0: WELL}), LoadLimits())
    assert unread.result is AnalysisResult.UNKNOWN
    assert unread.why == ["Sluice hasn't collected metrics from nodes 1, 2 for long enough yet"]
    away = assess_loads({1: {0}}, NodeLoads({0: WELL}, {1: "no answer within 3 s"}), LoadLimits())
    assert away.result is AnalysisResult.UNKNOWN
    assert "node 1: no answer within 3 s" in away.why[0]


def test_who_asks_not_to_judge_nodes_by_their_metrics_gets_no_judgement() -> None:
    assert assess_loads({1: {0}}, None, LoadLimits(enabled=False)).result is AnalysisResult.PASSED
