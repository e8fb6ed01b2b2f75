"""Redrives in the ledger entries of releases up to 0.4.0, which don't say whether a plan started at ``Waiting``.

An entry has a hash of its spec, and the plan has the routes. So the usual specs can be hashed again, and compared.
"""

from functools import lru_cache

from sluice.api.choices import DeadLetterFormat
from sluice.api.replay_spec import ReplayJobSpec
from sluice.plan.replay.planning.earlier_replays import EarlierReplay, ReplayHashes
from sluice.plan.replay.planning.redrive_start_offsets import RedriveSource


def has_waiting_spec(redrive: EarlierReplay, topic: RedriveSource) -> bool:
    """Whether a Redrive was asked for all waiting dead letters, without a selection or changes to headers."""
    routes = tuple((route.origin, route.target) for route in redrive.plan.destinations or ())
    if redrive.likeness is None or not routes:
        return False
    return redrive.likeness.asked in _hash_waiting_specs(topic, routes)


@lru_cache(maxsize=256)
def _hash_waiting_specs(topic: RedriveSource, routes: tuple[tuple[str, str], ...]) -> frozenset[str]:
    """The hash of such a Redrive in each format. It depends neither on the ReplayJob's name nor on its namespace."""
    hashes = set()
    for format_ in DeadLetterFormat:
        fields = {
            "clusterRef": {"namespace": topic.cluster.namespace, "name": topic.cluster.name},
            "mode": "Redrive",
            "source": {"topic": topic.name, "range": {"from": {"at": "Waiting"}}},
            "redrive": {"format": format_, "topics": [{"origin": origin, "target": to} for origin, to in routes]},
            "provenance": "Headers",
        }
        hashes.add(ReplayHashes.of("", "", ReplayJobSpec.model_validate(fields)).asked)
    return frozenset(hashes)
