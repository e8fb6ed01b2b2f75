"""When a volume with ``growTo`` grows, by how much, and what is reported about it."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from sluice.api.reasons import Reason
from sluice.plan.cluster.storage.disk_forecast import DiskSample
from sluice.plan.cluster.storage.volume_growth import GrowingVolume, needs_new_pod, plan_growth, summarize_growth
from sluice.plan.cluster.storage.volumes import GrowVolume, KeepVolume, plan_resize, quantity_bytes

GIB = 2**30
NOW = datetime(2026, 11, 24, tzinfo=UTC)
CLASSES = [{"metadata": {"name": "cloud"}, "allowVolumeExpansion": True}]


def ago(minutes):
    return (NOW - timedelta(minutes=minutes)).isoformat()


def claim(capacity="500Gi", requested=None, *, grown_minutes_ago=None, **status):
    fields = {"f:spec": {"f:resources": {"f:requests": {"f:storage": {}}}}}
    meta = {"name": "data-a", "creationTimestamp": ago(10_000)}
    meta["managedFields"] = [{"manager": "sluice", "fieldsV1": fields}]
    if grown_minutes_ago is not None:
        marks = {"sluice.dev/grown-to": requested or capacity, "sluice.dev/grown-at": ago(grown_minutes_ago)}
        meta["annotations"] = marks
    spec = {"storageClassName": "cloud", "resources": {"requests": {"storage": requested or capacity}}}
    return {"metadata": meta, "spec": spec, "status": {"phase": "Bound", "capacity": {"storage": capacity}, **status}}


def condition(type_, message="", minutes_ago=0):
    return {"type": type_, "status": "True", "message": message, "lastTransitionTime": ago(minutes_ago)}


def measure(used, *, size=500, per_hour=0.0, minutes=360, copying=lambda _: False):
    """A measurement each minute of a disk that has ``used`` GiB now."""
    return [
        DiskSample(NOW - timedelta(minutes=n), size * GIB, int((size - used + per_hour * n / 60) * GIB), copying(n))
        for n in range(minutes, -1, -1)
    ]


def full_pod(gib, *, ready=False, minutes_old=1000):
    ended = {"terminated": {"message": f'disk full: no space\ndisk-values: {{"freeMiB":0,"sizeMiB":{gib * 1024}}}'}}
    status = {"containerStatuses": [{"name": "kafka", "ready": ready, "lastState": ended}]}
    status["conditions"] = [{"type": "Ready", "status": str(ready)}]
    return {"metadata": {"creationTimestamp": ago(minutes_old)}, "status": status}


def plan(samples=(), of=None, grow_to="2Ti", **more):
    return plan_growth(
        GrowingVolume(claim=of or claim(), grow_to=grow_to, samples=samples, **{"classes": CLASSES, **more}), NOW
    )


def test_a_disk_in_balance_grows_by_half_once_four_fifths_are_used():
    assert plan(measure(399)).sizes == ()
    grown = plan(measure(400))
    assert (grown.sizes, grown.why) == (["750Gi"], "the disk is 80 % full")


def test_a_disk_whose_growth_is_unknown_doubles():
    assert plan(measure(400, minutes=0)).sizes == ["1000Gi", "750Gi"]


@pytest.mark.parametrize("per_hour", [1, 10, 25, 50])
def test_a_step_lasts_a_day_and_the_next_is_not_due_within_twelve_hours(per_hour):
    size = plan(measure(400, per_hour=per_hour), grow_to="20Ti").sizes[0]
    gib = quantity_bytes(size) // GIB
    assert 400 + 24 * per_hour < gib
    later = measure(400 + 12 * per_hour, size=gib, per_hour=per_hour)
    assert plan(later, claim(size, grown_minutes_ago=720), "20Ti").sizes == ()


def test_a_disk_that_fills_quickly_grows_early_but_never_beyond_the_limit():
    early = plan(measure(260, per_hour=40), grow_to="1.2Ti")
    assert early.sizes == ["1.2Ti", "750Gi"]
    assert "within 12 hours" in early.why


def test_a_sudden_rise_is_not_hidden_by_quiet_hours():
    quiet = [replace(one, at=one.at - timedelta(minutes=46)) for one in measure(270, minutes=310)]
    assert plan([*quiet, *measure(300, per_hour=40, minutes=45)]).sizes


def test_a_new_cluster_that_fills_up_to_its_retention_does_not_grow():
    assert plan(measure(240, per_hour=40)).sizes == ()


def test_writes_between_two_deletions_of_segments_are_no_growth():
    sawtooth = [DiskSample(NOW - timedelta(minutes=n), 500 * GIB, (200 + n % 5) * GIB) for n in range(360, -1, -1)]
    assert [plan(sawtooth[-count:]).sizes for count in (5, 15, 31, 45, 361)] == [()] * 5


def test_replicas_that_are_copied_to_a_disk_are_no_growth():
    copied = measure(300, per_hour=300, minutes=50, copying=lambda _: True)
    quiet = [replace(one, at=one.at - timedelta(minutes=51)) for one in measure(50, minutes=300)]
    assert plan([*quiet, *copied]).sizes == ()
    assert plan([*quiet, *copied, DiskSample(NOW, 500 * GIB, 100 * GIB, is_copying=True)]).sizes == ["750Gi"]


@pytest.mark.parametrize(("short", "size"), [(1, "750Gi"), (200, "800Gi"), (5000, "1000Gi")])
def test_replicas_that_wait_for_room_get_it_in_limited_steps(short, size):
    assert quantity_bytes(plan(measure(300), short=short * GIB).sizes[0]) == pytest.approx(
        quantity_bytes(size), abs=GIB
    )


def test_old_measurements_and_those_of_a_previous_volume_count_for_nothing():
    assert plan([replace(one, at=one.at - timedelta(minutes=6)) for one in measure(450)]).sizes == ()
    new = claim()
    new["metadata"]["creationTimestamp"] = ago(-1)
    assert plan(measure(450), new).sizes == ()


@pytest.mark.parametrize("samples", [(), None], ids=["broker", "controller"])
def test_a_node_that_waits_on_a_full_disk_gets_twice_the_room(samples):
    assert plan(samples, pod=full_pod(490)).sizes == ["1000Gi", "750Gi"]
    assert plan(samples, pod=full_pod(490, ready=True)).sizes == ()


@pytest.mark.parametrize("evidence", [{"samples": measure(450)}, {"pod": full_pod(500)}], ids=["kafka", "pod"])
@pytest.mark.parametrize("capacity", ["500Gi", "750Gi"])
def test_no_second_step_follows_until_the_file_system_has_grown(evidence, capacity):
    young = plan(of=claim(capacity, "750Gi", grown_minutes_ago=29), **evidence)
    assert (young.sizes, young.is_growing, young.trouble) == ((), True, None)
    old = plan(of=claim(capacity, "750Gi", grown_minutes_ago=10_000), **evidence)
    assert (old.sizes, old.trouble.reason, old.left) == ((), Reason.VOLUME_EXPANSION_FAILED, 0)


@pytest.mark.parametrize(
    ("status", "words"),
    [
        ({"conditions": [condition("ControllerResizeError", "try again in 6 hours")]}, "try again in 6 hours"),
        ({"conditions": [condition("NodeResizeError", "no resize2fs")]}, "no resize2fs"),
        ({"allocatedResourceStatuses": {"storage": "ControllerResizeInfeasible"}}, "ControllerResizeInfeasible"),
        ({"allocatedResourceStatuses": {"storage": "NodeResizeFailed"}}, "NodeResizeFailed"),
    ],
)
def test_a_refusal_of_the_cloud_is_reported_at_once_and_a_lower_limit_lowers_the_request(status, words):
    refused = claim("500Gi", "750Gi", grown_minutes_ago=0, **status)
    assert words in plan(of=refused).trouble.message
    assert plan(of=refused, grow_to="600Gi").sizes == ["600Gi"]
    assert plan(of=refused, grow_to="500Gi").sizes == ()


def test_the_expansion_of_another_tool_is_left_alone_and_reported_only_if_the_disk_needs_room():
    assert plan(measure(100), claim("500Gi", "600Gi")).trouble is None
    needed = plan(measure(450), claim("500Gi", "600Gi"))
    assert (needed.sizes, needed.trouble.reason) == ((), Reason.VOLUME_EXPANSION_FAILED)


@pytest.mark.parametrize("classes", [[], [{"metadata": {"name": "cloud"}}]])
@pytest.mark.parametrize("used", [10, 450])
def test_a_class_that_cannot_grow_is_reported_from_the_first_day(classes, used):
    fixed = plan(measure(used), classes=classes)
    assert (fixed.sizes, fixed.trouble.reason, fixed.left) == ((), Reason.VOLUME_NOT_EXPANDABLE, 0)


def test_the_warning_comes_before_the_last_step_and_does_not_flap():
    def find_reason(samples, **more):
        trouble = plan(samples, grow_to="700Gi", **more).trouble
        return trouble and trouble.reason

    assert [find_reason(measure(used)) for used in (290, 300)] == [None, Reason.VOLUME_LIMIT_NEAR]
    assert [find_reason(measure(used), is_warned=True) for used in (290, 270)] == [Reason.VOLUME_LIMIT_NEAR, None]
    assert [find_reason(samples, is_warned=True) for samples in ((), None)] == [Reason.VOLUME_LIMIT_NEAR, None]


def test_the_warning_comes_days_ahead_if_the_disk_fills_quickly():
    assert plan(measure(200, per_hour=10)).trouble is None
    assert "within days" in plan(measure(200, per_hour=25)).trouble.message


@pytest.mark.parametrize("grow_to", ["500Gi", "100Gi"])
def test_a_volume_at_or_above_the_limit_stays_as_it_is(grow_to):
    reached = plan(measure(499), grow_to=grow_to)
    assert (reached.sizes, reached.trouble.reason, reached.left) == ((), Reason.VOLUME_LIMIT_REACHED, 0)


def test_a_pod_that_keeps_the_file_system_from_growing_is_replaced_once_and_only_if_kafka_is_down():
    def is_replaced(pod, minutes):
        pending = claim("500Gi", "750Gi", conditions=[condition("FileSystemResizePending", minutes_ago=minutes)])
        return needs_new_pod(GrowingVolume(claim=pending, grow_to="2Ti", pod=pod), NOW)

    assert is_replaced(full_pod(500), 10)
    assert not is_replaced(full_pod(500), 1)
    assert not is_replaced(full_pod(500, minutes_old=5), 10)
    assert not is_replaced(full_pod(500, ready=True), 10)


def test_the_condition_starts_with_the_worst_and_names_like_volumes_together():
    reached, failed = plan(grow_to="500Gi"), plan(of=claim("500Gi", "750Gi", grown_minutes_ago=60))
    is_well, reason, message = summarize_growth({"a": reached, "b": reached, "c": failed, "d": plan()})
    assert (is_well, reason) == (False, Reason.VOLUME_EXPANSION_FAILED)
    assert message.startswith("volume c: the expansion from 500Gi to 750Gi hasn't finished")
    assert "volumes a, b: the size has reached storage.growTo (500Gi)" in message


def test_the_size_in_the_spec_may_stay_below_a_grown_volume_and_be_raised_later():
    grown = claim("750Gi", grown_minutes_ago=100)
    assert [plan_resize(grown, size) for size in ("500Gi", "600Gi", "750Gi")] == [KeepVolume()] * 3
    assert plan_resize(grown, "800Gi") == GrowVolume("800Gi")
    grown["spec"]["resources"]["requests"]["storage"] = "800Gi"
    assert plan_resize(grown, "500Gi") == KeepVolume(), "a size that the volume didn't get can be taken back"
