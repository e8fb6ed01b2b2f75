"""What a dismissal leaves in a simulation: the number of waiting dead letters, and entries in the audit log."""

import json

from harness.simulation.subjects.contracts.model import list_records
from sluice.api.objects import Key

JOB = Key("ReplayJob", "shop", "hopeless")


def count_waiting(simulation):
    simulation.wait(20)
    families = simulation.operator.parts.metrics.registry.collect()
    samples = [sample for family in families for sample in family.samples]
    (count,) = (sample.value for sample in samples if sample.name == "sluice_consumer_group_dead_letters")
    return count


def list_facts(simulation):
    entries = [json.loads(record.value) for _, record in list_records(simulation.kafka, "sluice-replay-audit")]
    return list({entry["id"]: entry for entry in entries if entry["job"] == "shop/hopeless"}.values())
