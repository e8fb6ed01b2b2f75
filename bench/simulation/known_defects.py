"""Known defects of releases 0.3.0 and 0.5.0, and the failed checks that show them. No check uses these tables."""

from typing import Final

from bench.simulation.rediscovery import Symptom

SYMPTOMS: Final = {
    "untilConsumedBy deletes records without a timestamp": Symptom(
        "positions", "Sluice deletes no record that is younger than keep: .*timestamp -1"
    ),
    "a Rewind to a time skips live records among backfilled ones": Symptom(
        "starts", "misses no record of that time or later: .*dated ahead"
    ),
    "a Rewind to a time whose records are deleted says nothing": Symptom(
        "starts", "a start at a time whose records are deleted says so"
    ),
    "a Redrive to another topic puts keys into the wrong partitions": Symptom(
        "letters", "a Redrive puts each record into the partition that the manual names"
    ),
    "backpressure slows a producer for a replay's lag": Symptom(
        "pace", "nobody is slowed for lag that a replay causes"
    ),
    "maxOverlap ends a login without a warning": Symptom(
        "access", r"an alert and a Warning come in good time.*are \(False, False\)"
    ),
    "a topic in its deletion window has no policy": Symptom(
        "policies", "^(nothing begins without the approvals|records stay within the regions).*deletion window"
    ),
    "a finished Rewind runs again when its cluster has another name": Symptom(
        "recoveries", "a finished Rewind doesn't run again"
    ),
    "a restore drops the floors of former classes": Symptom("recoveries", "a floor outlasts a restore and a new name"),
    "after a restore, a Redrive of pointers sends other records": Symptom(
        "recoveries", "a Redrive sends only records that have failed"
    ),
    "Sluice has a group repeat an AtMostOnce topic": Symptom(
        "policies", "Sluice by itself never has a group repeat records of an AtMostOnce topic"
    ),
}
"""Eleven defects of release 0.3.0."""

_SENT_AGAIN: Final = r"^a Redrive of the waiting dead letters sends none that was sent or given up: [^\]]*"
DEAD_LETTER_SYMPTOMS: Final = {
    "dead letters that a filtered Redrive has sent are still counted": Symptom(
        "triage", r"^a group counts exactly the dead letters .* settled: [^\]]*\(sent by a filter\)"
    ),
    "dead letters that a filtered Redrive has sent are sent again": Symptom(
        "triage", rf"{_SENT_AGAIN}\(sent by a filter\)"
    ),
    "a dismissal reports dead letters as given up that were sent": Symptom(
        "triage", r"^a dismissal reports how many .* settled: [^\]]*\(sent by a filter\)"
    ),
    "sent dead letters are sent again after a switchover": Symptom("triage", rf"{_SENT_AGAIN}\(sent, switchover\)"),
    "given-up dead letters are sent after a recovery": Symptom(
        "triage", rf"{_SENT_AGAIN}\(given up, (switchover|failover|restore)\)"
    ),
}
"""Five defects of release 0.5.0."""
