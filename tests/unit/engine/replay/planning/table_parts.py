"""A topic with an early and a late part, and the ReplayJobs that copy one part each."""

from datetime import timedelta

from harness.simulated_engine.world import NOW
from sluice.plan.times import format_time
from tests.unit.engine.replay.replays import JOB, JobHandle, write_records

HOURS = {"early": (9, 6), "late": (6, 3)}


def hours_ago(hours):
    return NOW - timedelta(hours=hours)


def add_table(world, **config):
    """Topic ``table`` has an early and a late part of ten records each, and ``copy`` is empty."""
    world.kafka.create_topic("table", 1)
    world.kafka.create_topic("copy", 1, config)
    for hours in (8, 5):
        write_records(world, 10, hours_ago(hours), "table", [0])


def apply_part(world, part, name=None, read_to_end=None, **spec):
    """Create the ReplayJob for a part of the table, and return its handle."""
    job = JobHandle(world)
    job.key = JOB._replace(name=name or part)
    start, end = ({"time": format_time(hours_ago(hours))} for hours in HOURS[part])
    source = {"topic": "table", "range": {"from": start, "to": end} | ({"readToEnd": True} if read_to_end else {})}
    job.apply(uid=part, source=source, target={"topic": "copy"}, **spec)
    return job
