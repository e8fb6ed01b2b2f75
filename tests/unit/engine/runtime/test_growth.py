"""What the operator remembers of objects that stay doesn't grow with time."""

import asyncio
import gc
import platform
import re
import subprocess
import sys
from datetime import timedelta
from pathlib import Path

import pytest

import sluice
from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import Key
from sluice.engine.runtime import audit
from sluice.engine.runtime.python_gc import freeze_heap
from sluice.engine.runtime.queue import Lane, WorkQueue
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.kafka.admin import requests


def test_frozen_objects_are_skipped_by_the_garbage_collector():
    stays = [[number] for number in range(100)]
    freeze_heap()
    try:
        known = {id(one) for one in gc.get_objects()}
        assert not any(id(one) in known for one in stays)
    finally:
        gc.unfreeze()


def test_the_operator_freezes_its_heap_only_once_since_frozen_cycles_are_never_freed():
    package = Path(sluice.__file__).parent
    sources = [path for path in package.rglob("*.py") if path.relative_to(package).parts[0] not in ("cli", "worker")]
    calls = [
        (path.name, call)
        for path in sorted(sources)
        for call in re.findall(r"gc\.freeze|gc\.callbacks|(?<!def )freeze_heap\(", path.read_text())
    ]
    assert calls == [("python_gc.py", "gc.freeze"), ("process.py", "freeze_heap(")]


FRAGMENTING = """
import time
from sluice import malloc_tuning

def count_resident_pages():
    return int(open("/proc/self/statm").read().split()[1])

buffers = [b"x" * 50_000 for _ in range(2000)]
in_use, before = buffers[::20] + buffers[-1:], count_resident_pages()
del buffers
assert count_resident_pages() > 0.9 * before, "glibc has returned the memory by itself"
malloc_tuning._TRIM_SECONDS = 0.01
malloc_tuning.keep_heap_small()
while count_resident_pages() > before / 2:
    time.sleep(0.01)
"""


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="the operator's image has glibc")
def test_memory_that_is_freed_between_buffers_in_use_goes_back_to_the_system():
    subprocess.run([sys.executable, "-c", FRAGMENTING], check=True, timeout=50)


RECEIVING = """
import sys
from sluice import malloc_tuning

def read_megabytes():
    return int(open("/proc/self/statm").read().split()[1]) * 4096 / 1e6

if sys.argv[1] == "tuned":
    malloc_tuning.return_large_buffers()
first = b"x" * 16_000_000
del first
before = read_megabytes()
responses = [b"x" * 8_000_000 for _ in range(3)]
del responses
print(read_megabytes() - before)
"""


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="the operator's image has glibc")
def test_the_memory_of_large_responses_goes_back_to_the_system_immediately():
    def measure_remaining_megabytes(mode):
        return float(subprocess.run([sys.executable, "-c", RECEIVING, mode], check=True, capture_output=True).stdout)

    assert measure_remaining_megabytes("default") > 10
    assert measure_remaining_megabytes("tuned") < 2


def test_an_object_that_is_due_in_months_leaves_no_timer_behind_at_each_reconciliation():
    queue, lane = WorkQueue(), Lane("User", "a")
    renewed, next_one = Key("User", "ns", "renewed"), Key("User", "ns", "next")
    queue.add(next_one, lane, 10_000, 0)
    for now in range(5000):
        queue.add(renewed, lane, now, now)
        assert queue.take(now).keys == (renewed,)
        queue.add(renewed, lane, 5_000_000, now)
        queue.done(lane)
    assert len(queue._timers) < 200
    for key, due in ((next_one, 10_000), (renewed, 5_000_000)):
        assert queue.take(due - 1) is None
        assert queue.take(due).keys == (key,)
        queue.done(lane)


def test_a_cluster_that_is_deleted_or_replaced_loses_its_cached_entries():
    world = World()
    index = world.context.index
    other = world.put("MessagingCluster", "other", {"external": {"bootstrapServers": ["b:1"]}})
    cache = index.make_cluster_cache()
    cache |= {CLUSTER: 1, other: 2, Key("MessagingCluster", "ns", "long-gone"): 3}
    world.merge(CLUSTER, {"spec": {"allowedNamespaces": ["more"]}})
    assert len(cache) == 3
    world.delete(other)
    assert cache == {CLUSTER: 1}
    body = index.get(CLUSTER)
    index.put({**body, "metadata": {**body["metadata"], "uid": "new", "resourceVersion": "999999"}})
    assert cache == {}


def test_a_new_object_does_not_inherit_an_entry_that_was_cached_after_its_predecessor_was_deleted():
    world = World()
    cache = world.context.index.make_cache("Topic")
    orders = world.put("Topic", "orders", {"clusterRef": {"name": CLUSTER.name}})
    cache[orders] = "in time"
    world.delete(orders)
    assert cache == {}
    cache[orders] = "late"
    world.put("Topic", "orders", {"clusterRef": {"name": CLUSTER.name}})
    assert cache == {}


async def test_audit_entries_are_forgotten_a_day_after_they_were_last_asked_for(monkeypatch):
    monkeypatch.setattr(audit, "FEW_ENTRIES", 10)
    world = World()
    service, cluster, admin = world.context.audit, world.resource(CLUSTER), await world.admin()
    in_status = AuditEntry(fact=AuditFact.ARCHIVE_CREATED, detail={"message": "asked for in each reconciliation"})
    for day in range(50):
        world.now += timedelta(days=1)
        daily = AuditEntry(fact=AuditFact.TIMELINE_BEGUN, detail={"message": "written once"}, distinct=str(day))
        await service.write(cluster, cluster, admin, [in_status, daily])
    assert len(service._written) <= 10
    assert len(world.read_audit()) == 51


async def test_coordinators_of_groups_that_are_no_longer_used_are_forgotten(monkeypatch):
    monkeypatch.setattr(requests, "COORDINATORS_KEPT_SECONDS", 0)
    world = World()
    admin = await world.admin()
    for number in range(20):
        await admin.coordinators(["stays", f"replay-{number}"])
        await asyncio.sleep(0)
    assert {name for _, name in admin._coordinators} == {"stays", "replay-18", "replay-19"}
